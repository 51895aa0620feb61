//! The hand-over of a node that is being retired while it runs.
//!
//! The node stops taking writes, waits until a peer has synced everything that it has, and then applies its own
//! retirement. Because the node itself takes the last step, a crash cannot make it accept writes between the hand-over and
//! its revocation.
//!
//! The receipts of `copies` are not enough here. Two nodes that retire at once could rely on each other's old receipts, and
//! no third node would have their writes. So each peer is asked anew, and a peer that is retiring refuses.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

use futures_util::future::{FutureExt, join_all, select_ok};
use numax_api_types::RetireRequest;
use numax_api_types::problem::blocking;
use numax_crdt::names::{dot, parse_dot};
use numax_crdt::{Dot, NodeId, Read, Told, VersionVector};
use numax_net::{PeerAddr, Retirement};
use numax_replica::Replica;
use tokio::time::{sleep, timeout};

use crate::calls::Request;
use crate::{Inspector, RetirementHook};

/// The pause between two questions to a peer that is still fetching the writes.
const ASK_AGAIN: Duration = Duration::from_millis(100);
/// How long a reply is awaited. The peer may have to sync its log first.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a node without a link is dialled before it counts as unreachable.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns a flag. While it is set, the replica refuses this node's replicated writes.
pub(crate) fn write_barrier(replica: &Replica) -> Arc<AtomicBool> {
    let flag = Arc::<AtomicBool>::default();
    let is_retiring = flag.clone();
    replica.guard_replicated_writes(move || {
        is_retiring.load(SeqCst).then_some("this node is being retired; send the write to another node")
    });
    flag
}

fn time_limit(request: &RetireRequest) -> Duration {
    Duration::from_millis(request.timeout_ms).min(RetireRequest::MAX_TIMEOUT)
}

/// On the node that received the operator's request.
impl Inspector {
    /// Whether a node replies to a request. Dials it first if there is no link, as with most members of a large cluster.
    pub async fn responds(&self, node: NodeId, addresses: &[String]) -> bool {
        if !self.linked().contains(&node) {
            let addresses = addresses.iter().filter_map(|address| address.parse::<PeerAddr>().ok());
            let addresses: Vec<_> =
                addresses.map(|address| PeerAddr { node: Some(node), ..address }).collect();
            let dials = join_all(addresses.iter().map(|address| self.node.net.dial(address)));
            let _ = timeout(DIAL_TIMEOUT, dials).await;
        }
        let began = Instant::now();
        loop {
            let has_replied = self.poll(node).await.is_ok();
            // A new link carries requests only after the protocol's greeting.
            if has_replied || !self.linked().contains(&node) || began.elapsed() > DIAL_TIMEOUT {
                return has_replied;
            }
            sleep(ASK_AGAIN).await;
        }
    }

    /// Has a linked node hand over its writes and retire itself.
    pub async fn ask_to_retire(&self, node: NodeId, request: RetireRequest) -> Result<(), String> {
        let limit = time_limit(&request) + 2 * REPLY_TIMEOUT;
        let reply = self.calls.call::<Result<(), String>>(node, Request::Retire(request), limit).await;
        match reply {
            // The retirement ends the link, usually before the reply arrives.
            _ if self.node.net.is_retired(node) => Ok(()),
            Ok(result) => result,
            Err(_) => Err(
                "it stopped responding during the hand-over. It may still retire itself, but only after a peer has its \
                 writes. Run the command again"
                    .to_owned(),
            ),
        }
    }
}

/// On the node that retires.
impl Inspector {
    /// Whether this process is handing over its writes, or has done so and is retired.
    pub fn is_retiring(&self) -> bool {
        self.is_retiring.load(SeqCst)
    }

    /// See [`RetirementHook`].
    pub fn set_retirement_hook(&self, hook: RetirementHook) {
        self.state.lock().retirement_hook = Some(hook);
    }

    async fn call_retirement_hook(&self, is_retiring: bool) {
        let hook = self.state.lock().retirement_hook.clone();
        if let Some(hook) = hook {
            hook(is_retiring).await;
        }
    }

    /// Retires this node, and returns the peer that stores its writes. After an error the node takes writes again.
    /// The future must not be dropped.
    pub async fn hand_over_and_retire(&self, request: RetireRequest) -> Result<NodeId, String> {
        let retirement = self.node.net.verify_retirement(self.node.replica.node(), &request.signed);
        let retirement = retirement.ok_or("the request is not signed by the cluster's authority")?;
        if self.linked().is_empty() {
            return Err(
                "it is the last node, or none of its peers is connected, so no peer can take over its writes. To shut \
                 down a whole cluster, create a snapshot and stop the nodes"
                    .to_owned(),
            );
        }
        self.call_retirement_hook(true).await;
        if self.is_retiring.swap(true, SeqCst) {
            return Err("another `numax retire` is handing over its writes; wait for that one".to_owned());
        }
        tracing::info!("this node is being retired; it refuses writes while it hands them to a peer");
        let result = self.retire_after_hand_over(retirement, time_limit(&request)).await;
        match &result {
            Ok(peer) => {
                tracing::info!(peer = %peer.short(), "this node is retired, and a peer has all its writes; stop it")
            }
            Err(reason) => {
                self.is_retiring.store(false, SeqCst);
                self.call_retirement_hook(false).await;
                tracing::warn!("this node was not retired, and takes writes again: {reason}");
            }
        }
        result.map_err(|reason| format!("{reason}. Nothing was revoked, and it takes writes again"))
    }

    async fn retire_after_hand_over(
        &self,
        retirement: Retirement,
        limit: Duration,
    ) -> Result<NodeId, String> {
        // The flag is set, so the heads cover every write that this node will ever acknowledge.
        let heads = self.node.replica.heads().await.ok_or("it is shutting down")?;
        let heads: Vec<_> = heads.iter().map(|(origin, seq)| dot(&Dot { origin: *origin, seq })).collect();
        let waits: Vec<_> =
            self.linked().into_iter().map(|peer| self.wait_until_stored(peer, &heads).boxed()).collect();
        if waits.is_empty() {
            return Err("none of its peers is connected".to_owned());
        }
        let confirmed = timeout(limit, select_ok(waits)).await.map_err(|_| {
            format!("no peer confirmed its writes within {limit:?}; check the peers, or raise --timeout")
        })?;
        let (peer, _) = confirmed.map_err(|reason| format!("no peer can take over its writes ({reason})"))?;
        let net = self.node.net.clone();
        blocking(move || net.retire(retirement)).await.map_err(|problem| problem.detail)?;
        Ok(peer)
    }

    async fn wait_until_stored(&self, peer: NodeId, heads: &[String]) -> Result<NodeId, String> {
        loop {
            match self.calls.call(peer, Request::Stores(heads.to_vec()), REPLY_TIMEOUT).await {
                Ok(true) => return Ok(peer),
                Ok(false) => sleep(ASK_AGAIN).await,
                Err(reason) => return Err(format!("{}: {reason}", self.names().of(peer))),
            }
        }
    }
}

/// On a peer of the node that retires.
impl Inspector {
    /// Whether these batches, and so all batches before them, are synced to this node's disk.
    pub(crate) async fn stores(&self, batches: &[String]) -> Result<bool, String> {
        let batches = batches.iter().map(|text| parse_dot(text).map(|Dot { origin, seq }| (origin, seq)));
        let wanted: VersionVector = batches.collect::<Option<_>>().ok_or("a batch id is not valid")?;
        let replica = self.node.replica.clone();
        let read = Read::Stored { origins: wanted.clone(), synced: true };
        let told = blocking(move || replica.read(read)).await.map_err(|problem| problem.detail)?;
        // Checked after the read: a hand-over of this node that begins later includes these batches.
        if self.is_retiring() || self.node.net.is_revoked(self.node.replica.node()) {
            return Err("it is being retired too".to_owned());
        }
        match told {
            Told::Stored(Some(stored)) => Ok(stored.covers_vector(&wanted)),
            _ => Err("it cannot store writes".to_owned()),
        }
    }
}
