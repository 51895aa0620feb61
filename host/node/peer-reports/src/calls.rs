//! Requests to linked peers and their replies. Both are JSON, inside optional messages.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use numax_api_types::RetireRequest;
use numax_crdt::NodeId;
use numax_runtime::{Bus, PeerState};
use numax_wire::Message;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use crate::snapshot::Step;

/// Messages that may wait for the cluster's task.
const QUEUE: usize = 64;

/// The round trips that a reply may take beyond its timeout. A lost packet or a full congestion window costs one each.
pub(crate) const EXTRA_ROUND_TRIPS: u32 = 4;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    /// Returns the peer's report on itself.
    Report,
    /// Returns the peer's version of numax. Unlike a report, it does not make the peer measure its lag.
    Version,
    /// One step of the comparison with this number.
    Compare(u64, Step),
    /// Ends that comparison.
    Close(u64),
    /// Has the peer hand over its writes and retire itself.
    Retire(RetireRequest),
    /// Returns whether the peer has synced these batches to its disk.
    Stores(Vec<String>),
    /// Returns the batches that cover all others on the peer.
    Heads,
    /// Returns for each of these uploads whether the peer has removed it.
    RemovedUploads(Vec<crate::wire_upload::Upload>),
    /// Returns the current and former members that have this name, or an id that starts with it.
    Named(String),
    /// Returns what the peer has recorded about the nodes with these ids.
    Recorded(Vec<String>),
    /// Tells the peer that the sender is a server, although it has no listener.
    IsServer,
    /// Returns what the peer has recorded about the servers that are not retired.
    Servers,
    /// Succeeds if the peer reads the files of releases from pieces.
    ReadsPieces,
}

/// The messages that the cluster's task has to send.
pub type Outgoing = mpsc::Receiver<(NodeId, Message)>;

pub(crate) struct Calls {
    bus: Bus,
    outgoing: mpsc::Sender<(NodeId, Message)>,
    pending: Mutex<BTreeMap<(NodeId, u64), oneshot::Sender<Bytes>>>,
}

impl Calls {
    pub(crate) fn new(bus: Bus) -> (Self, Outgoing) {
        let (outgoing, receiver) = mpsc::channel(QUEUE);
        (Self { bus, outgoing, pending: Mutex::default() }, receiver)
    }

    /// The measured round trip to a peer. It is zero unless the peer is alive, so that nobody waits longer for a dead one.
    pub(crate) fn round_trip(&self, peer: NodeId) -> Duration {
        let alive = self.bus.peers().into_iter().find(|it| it.id == peer && it.state == PeerState::Alive);
        alive.and_then(|it| it.rtt).unwrap_or_default()
    }

    /// The `timeout` need not allow for a long link.
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        peer: NodeId,
        request: Request,
        timeout: Duration,
    ) -> Result<T, String> {
        let id = rand::random();
        let (sender, mut receiver) = oneshot::channel();
        {
            let mut pending = self.pending.lock();
            pending.retain(|_, caller| !caller.is_closed());
            pending.insert((peer, id), sender);
        }
        self.send(peer, Message::Inspect { id, body: json!(request).to_string().into() }).await;
        let mut reply = tokio::time::timeout(timeout, &mut receiver).await;
        if reply.is_err() {
            reply = tokio::time::timeout(self.round_trip(peer) * EXTRA_ROUND_TRIPS, receiver).await;
        }
        let reply = reply.map_err(|_| "it did not reply")?;
        let body = reply.map_err(|_| "it has no link with this node")?;
        serde_json::from_slice(&body).map_err(|error| format!("its reply is not valid: {error}"))?
    }

    /// Sends a request and ignores the reply.
    pub(crate) async fn notify(&self, peer: NodeId, request: Request) {
        self.send(peer, Message::Inspect { id: 0, body: json!(request).to_string().into() }).await;
    }

    pub(crate) async fn reply(&self, peer: NodeId, id: u64, result: Result<Value, String>) {
        self.send(peer, Message::Inspected { id, body: json!(result).to_string().into() }).await;
    }

    async fn send(&self, peer: NodeId, message: Message) {
        if self.outgoing.send((peer, message)).await.is_err() {
            self.fail(|_| true);
        }
    }

    pub(crate) fn complete(&self, peer: NodeId, id: u64, body: Bytes) {
        if let Some(caller) = self.pending.lock().remove(&(peer, id)) {
            // The caller may have given up.
            let _ = caller.send(body);
        }
    }

    /// Fails the calls to the selected peers.
    pub(crate) fn fail(&self, selected: impl Fn(NodeId) -> bool) {
        self.pending.lock().retain(|(peer, _), _| !selected(*peer));
    }
}

#[cfg(test)]
mod tests {
    use numax_runtime::PeerView;

    use super::*;

    #[tokio::test]
    async fn a_late_reply_is_awaited_only_from_a_live_peer_on_a_long_link() {
        let peer = NodeId([1; 32]);
        let long = Some(Duration::from_secs(60));
        for (state, rtt, is_awaited) in [
            (PeerState::Alive, long, true),
            (PeerState::Suspect, long, false),
            (PeerState::Alive, None, false),
        ] {
            let bus = Bus::default();
            bus.set_peer(PeerView {
                id: peer,
                name: String::new(),
                addresses: Vec::new(),
                facts: Bytes::new(),
                state,
                rtt,
            });
            let (calls, mut outgoing) = Calls::new(bus);
            let reply_late = async {
                let Some((_, Message::Inspect { id, .. })) = outgoing.recv().await else {
                    panic!("no request")
                };
                for _ in 0..10 {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                calls.complete(peer, id, Bytes::from_static(br#"{"Ok":7}"#));
            };
            let (reply, ()) =
                tokio::join!(calls.call::<u32>(peer, Request::Version, Duration::ZERO), reply_late);
            assert_eq!(reply.ok(), is_awaited.then_some(7), "{state:?} {rtt:?}");
        }
    }
}
