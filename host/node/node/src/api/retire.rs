//! `numax retire`, on the node that receives the request.
//!
//! A running node retires itself, after [handing over](numax_peer_reports) its writes. This node applies the retirement on
//! behalf of another only if that node is revoked already, or is not a live member and does not respond.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use numax_api_types::format::now_ms;
use numax_api_types::problem::{blocking, unavailable};
use numax_api_types::{
    AuthorityKind, FoundNode, KnownNode, Problem, RetireOutcome, RetireRequest, RetiredNode,
};
use numax_crdt::NodeId;
use numax_locks_driver::VoteLoss;
use numax_net::NetHandle;
use numax_peer_reports::{Inspector, KnownNodes, Sighting, sightings};
use numax_runtime::{Backend, PeerState};
use tokio::sync::MutexGuard;
use tokio::time::{sleep, timeout};

use crate::Node;

/// A node that has just started does not know yet who is running. Within this time, members that only dial have found it.
const SETTLE_MS: u64 = 5_000;

/// How long a node that has retired itself waits for a peer to close its link, which shows that the peer knows.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(10);

/// The nodes that a datastore has recorded, including its own. Their states are unknown, so all are `absent`.
#[must_use]
pub fn nodes_recorded_in(datastore: &Path) -> Vec<FoundNode> {
    let node = |(id, seen): (NodeId, Sighting)| {
        let name = seen.name.clone();
        let state = "absent".to_owned();
        found(KnownNode { id: id.to_string(), name, state, authority: None }, &seen)
    };
    sightings(&KnownNodes::load(datastore)).into_iter().map(node).collect()
}

fn found(node: KnownNode, seen: &Sighting) -> FoundNode {
    let last_seen_ms = Some(seen.seen_ms).filter(|ms| *ms > 0 && node.state != "alive");
    FoundNode { address: seen.addresses.first().cloned(), last_seen_ms, ..node.into() }
}

impl Node {
    /// See [`FoundNode::find`].
    pub(crate) async fn find_node(&self, text: &str) -> Result<FoundNode, Problem> {
        let mut former = match self.inspector() {
            Some(inspector) => inspector.remembered_by_peers(text).await,
            None => BTreeMap::new(),
        };
        for (id, seen) in self.known_nodes().into_iter().flat_map(|known| sightings(known)) {
            // Only a peer can say when it last saw a node that this one has never seen.
            if seen.seen_ms > 0 || !former.contains_key(&id) {
                former.insert(id, seen);
            }
        }
        let mut nodes: BTreeMap<_, _> =
            former.iter().map(|(id, seen)| (*id, (seen.name.clone(), "absent"))).collect();
        nodes.extend(self.peers().into_iter().map(|peer| {
            let state = match peer.state {
                PeerState::Alive => "alive",
                PeerState::Suspect => "suspect",
                PeerState::Dead => "dead",
                PeerState::Left => "left",
            };
            (peer.id, (peer.name, state))
        }));
        let own_name = self.settings().borrow().node_name.value.clone().unwrap_or_default();
        nodes.extend(self.opened_replica().map(|replica| (replica.node(), (own_name, "alive"))));
        let describe = |(id, (name, state))| {
            found(self.describe(id, name, state), &former.remove(&id).unwrap_or_default())
        };
        let found = FoundNode::find(nodes.into_iter().map(describe), text)?;
        let vote_warning = self.vote_loss(&found.node).map(|loss| loss.warning);
        Ok(FoundNode { vote_warning, vote_checked: self.net().is_some(), ..found })
    }

    fn vote_loss(&self, node: &KnownNode) -> Option<VoteLoss> {
        let mut voters = self.voters();
        let net = self.net()?;
        // The last beacon of a node that was just removed is still valid for some seconds.
        voters.heard.retain(|heard| !net.is_revoked(heard.id) && !net.is_retired(heard.id));
        VoteLoss::of(&voters, node.id.parse().ok()?, &node.name)
    }

    /// Refuses to retire a running node that claims need. The caller holds the returned lock until the node is retired, so that two
    /// requests cannot each count on the other's voter.
    async fn guard_vote(
        &self,
        target: &KnownNode,
        request: &RetireRequest,
    ) -> Result<Option<MutexGuard<'_, ()>>, Problem> {
        if request.ignore_voters || self.vote_loss(target).is_none() {
            return Ok(None);
        }
        let only_voter = self.retire_lock.lock().await;
        match self.vote_loss(target).and_then(|loss| loss.refusal) {
            Some(why) => {
                Err(not_retired(target, &format!("{why}\nTo retire it anyway, add --ignore-voters")))
            }
            None => Ok(Some(only_voter)),
        }
    }

    fn describe(&self, id: NodeId, name: String, state: &str) -> KnownNode {
        let state = match self.net() {
            Some(net) if net.is_retired(id) => "retired",
            Some(net) if net.is_revoked(id) => "revoked",
            _ => state,
        };
        let authority = self.net().map(|net| match net.has_development_authority() {
            true => AuthorityKind::Development,
            false => AuthorityKind::Operator,
        });
        KnownNode { id: id.to_string(), name, state: state.to_owned(), authority }
    }

    pub(crate) async fn retire(&self, text: &str, request: RetireRequest) -> Result<RetiredNode, Problem> {
        let (Some(net), Some(inspector)) = (self.net(), self.inspector()) else {
            return Err(Problem::conflict("this node runs without a cluster, so there is no node to retire"));
        };
        let target = match (self.find_node(text).await, text.parse()) {
            (Err(_), Ok(id)) => self.describe(id, String::new(), "absent"),
            (found, _) => found?.node,
        };
        let id: NodeId = target.id.parse().map_err(|_| unavailable("a node id is not valid"))?;
        let retirement = net.verify_retirement(id, &request.signed).ok_or_else(|| {
            Problem::invalid(format!(
                "the retirement of {target} is not signed by this cluster's authority; pass that authority's folder with --ca"
            ))
        })?;
        // A node that has retired itself no longer hears the voters.
        let vote_warning = self.vote_loss(&target).map(|loss| loss.warning);
        let outcome = if net.is_retired(id) {
            RetireOutcome::AlreadyRetired
        } else if self.is_revoked() {
            return Err(Problem::conflict(
                "this node is revoked, so no peer listens to it; run the command on a member of the cluster",
            ));
        } else if id == net.node_id() {
            let _only_voter = self.guard_vote(&target, &request).await?;
            retire_self(net, inspector, &target, request).await?;
            RetireOutcome::HandedOver
        } else {
            let (outcome, _only_voter) = self.hand_over_if_running(inspector, id, &target, request).await?;
            let net = net.clone();
            blocking(move || net.retire(retirement)).await?;
            tracing::info!(node = %id.short(), name = target.name, ?outcome, "retired a node");
            outcome
        };
        Ok(RetiredNode { id: target.id, name: target.name, outcome, vote_warning })
    }

    async fn hand_over_if_running(
        &self,
        inspector: &Inspector,
        id: NodeId,
        target: &KnownNode,
        request: RetireRequest,
    ) -> Result<(RetireOutcome, Option<MutexGuard<'_, ()>>), Problem> {
        if target.state == "revoked" {
            return Ok((RetireOutcome::Lost, None));
        }
        if target.state == "absent" {
            let uptime_ms = now_ms().saturating_sub(self.throughput.started_ms);
            sleep(Duration::from_millis(SETTLE_MS.saturating_sub(uptime_ms))).await;
        }
        let known = self.known_nodes().and_then(|known| known.all().remove(&id)).unwrap_or_default();
        if inspector.responds(id, &known.addresses).await {
            let only_voter = self.guard_vote(target, &request).await?;
            inspector.ask_to_retire(id, request).await.map_err(|why| not_retired(target, &why))?;
            return Ok((RetireOutcome::HandedOver, only_voter));
        }
        let is_live = |state| matches!(state, PeerState::Alive | PeerState::Suspect);
        if self.peers().iter().any(|peer| peer.id == id && is_live(peer.state)) {
            let why = "it does not respond to this node, so it cannot hand over its writes. If it is running, run the \
                       command on it. If it is lost, run the command again when \
                       `numax peers` shows it as dead";
            return Err(not_retired(target, why));
        }
        Ok((RetireOutcome::Lost, None))
    }
}

async fn retire_self(
    net: &NetHandle,
    inspector: &Inspector,
    own: &KnownNode,
    request: RetireRequest,
) -> Result<(), Problem> {
    let heir = inspector.hand_over_and_retire(request).await.map_err(|why| not_retired(own, &why))?;
    let closed = async {
        while net.links().iter().any(|link| link.peer == heir) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(ANNOUNCE_TIMEOUT, closed).await.map_err(|_| {
        unavailable(format!(
            "{own} has handed over its writes and is retired, but no peer has confirmed that; run the command again \
             on another node"
        ))
    })
}

fn not_retired(node: &KnownNode, reason: &str) -> Problem {
    Problem::conflict(format!("{node} was not retired: {reason}"))
}
