//! The members of the cluster as an operator counts them: every node that is not retired, whether it runs or not.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use numax_crdt::NodeId;
use numax_runtime::{PeerState, PeerView};
use serde::de::DeserializeOwned;

use crate::Inspector;
use crate::calls::Request;
use crate::known_nodes::Entry;

/// How long each attempt of an introduction waits for its reply. The request can overtake the link's hello, and is then dropped.
const INTRODUCTION_TIMEOUTS_MS: [u64; 4] = [100, 500, 2_000, 10_000];

impl Inspector {
    /// The other members, by id. Unlike the member list, this has those that have been down since this node started or for more
    /// than a day, and no finished commands.
    pub fn members(&self) -> Vec<PeerView> {
        let mut members: BTreeMap<_, _> =
            self.node.bus.peers().into_iter().map(|peer| (peer.id, peer)).collect();
        for (id, entry) in self.node.known_nodes.all() {
            if id == self.node.replica.node() || !entry.serves() || self.is_retired(id) {
                members.remove(&id);
                continue;
            }
            let member = members.entry(id).or_insert_with(|| PeerView {
                id,
                name: String::new(),
                addresses: Vec::new(),
                facts: Bytes::new(),
                state: if entry.is_present { PeerState::Dead } else { PeerState::Left },
                rtt: None,
            });
            // The last process on its datastore may have been a command, with neither a name nor a listener.
            if is_down(member) {
                member.name = entry.name;
                member.addresses = entry.addresses;
            }
        }
        members.into_values().collect()
    }

    /// Asks a newly linked peer for its members, because membership does not report those that stopped before this node came.
    /// Also tells the peer that this node is a server, if its lack of an address would make it look like a command.
    /// It measures the peer's clock too.
    pub fn introduce(self: &Arc<Self>, peer: NodeId) {
        self.measure_clock(&mut self.clocks.lock(), peer);
        self.ask_about_pieces(peer);
        let this = self.clone();
        numax_tasks::spawn(async move {
            if this.node.is_server && this.node.net.local_addr().is_none() {
                this.call_new_peer::<()>(peer, || Request::IsServer).await;
            }
            let servers: Option<BTreeMap<String, Entry>> =
                this.call_new_peer(peer, || Request::Servers).await;
            for (id, entry) in servers.unwrap_or_default() {
                if let Ok(id) = id.parse()
                    && id != this.node.replica.node()
                    && !this.is_retired(id)
                {
                    this.node.known_nodes.note_reported(id, entry);
                }
            }
        });
    }

    async fn call_new_peer<T: DeserializeOwned>(&self, peer: NodeId, request: fn() -> Request) -> Option<T> {
        for timeout in INTRODUCTION_TIMEOUTS_MS.map(Duration::from_millis) {
            if let Ok(reply) = self.calls.call(peer, request(), timeout).await {
                return Some(reply);
            }
        }
        None
    }

    /// The reply to [`Request::Servers`].
    pub(crate) fn servers(&self) -> BTreeMap<String, Entry> {
        let known = self.node.known_nodes.all().into_iter();
        let servers = known.filter(|(id, entry)| entry.was_server() && !self.is_retired(*id));
        servers.map(|(id, entry)| (id.to_string(), entry)).collect()
    }
}

/// Whether a member has stopped, or does not respond. A suspect one may only be slow.
pub fn is_down(member: &PeerView) -> bool {
    matches!(member.state, PeerState::Dead | PeerState::Left)
}

/// What an operator should do about a member that is down. Another node may have its name by now, so the command has the id.
pub fn advice_for_down(member: NodeId) -> String {
    format!("start it; if it is lost, run `numax retire {}`", member.short())
}
