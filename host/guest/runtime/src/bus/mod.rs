//! Where the modules of a node meet each other and the cluster, for all that is not stored: members and messages.
//!
//! The node fills it from its cluster and empties it there. A node that is alone does neither, and its modules still hear
//! each other.

mod batch_names;
mod copies;
mod election;
mod flow;
mod inbox;
mod peer;
mod topics;
mod traced;

pub use copies::{Copies, CopiesConfig, CopyWait};
pub(crate) use election::Candidacy;
pub use flow::Flow;
pub(crate) use flow::{CROWDED_BYTES_PER_SECOND, Pace};
pub(crate) use inbox::{HOST_TOPICS, INBOX_BYTES, Inbox};
pub use peer::{PeerState, PeerView};
pub(crate) use topics::MAX_TOPIC;
pub use traced::TracedWrites;

use bytes::Bytes;
use numax_crdt::NodeId;
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// Messages that may wait for the cluster's task, 16 MiB at most. Beyond that publishers wait.
const OUTGOING: usize = 256;

/// Something that a module has published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// On which node.
    pub node: NodeId,
    /// A hash of the module's name, by which links are shared. Too long for anybody to find a name with a neighbour's.
    pub module: u64,
    /// Segments between dots.
    pub topic: String,
    /// What it says.
    pub payload: Bytes,
}

impl Message {
    /// Bytes that it takes beside its topic and payload.
    pub(crate) const OVERHEAD: usize = 128;

    pub(crate) fn new(node: NodeId, module: &str, topic: String, payload: Bytes) -> Self {
        let hash = blake3::hash(module.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default();
        Self { node, module: u64::from_be_bytes(hash), topic, payload }
    }

    /// Bytes that it takes in memory and on a link.
    pub(crate) fn cost(&self) -> usize {
        Self::OVERHEAD + self.topic.len() + self.payload.len()
    }
}

/// The other members, by id.
pub(crate) type Members = BTreeMap<NodeId, PeerView>;

/// Members and messages of one node. Clones are the same bus.
#[derive(Clone, Debug, Default)]
pub struct Bus(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// Receivers are woken by changes of state only.
    members: watch::Sender<Members>,
    inboxes: RwLock<Vec<Weak<Inbox>>>,
    outgoing: OnceLock<mpsc::Sender<Message>>,
    candidates: Mutex<election::Candidates>,
    facts: watch::Sender<Bytes>,
    is_lagging: AtomicBool,
    backed_up: Mutex<BTreeSet<u64>>,
    flow: Arc<Flow>,
    copies: Copies,
    name_key: batch_names::NameKey,
    traced: TracedWrites,
}

impl Bus {
    /// The members that this node knows, itself left out.
    pub fn peers(&self) -> Vec<PeerView> {
        self.0.members.borrow().values().cloned().collect()
    }

    /// Notes what is known of a member now. Its round trip stays, unless a new one is given.
    pub fn set_peer(&self, peer: PeerView) {
        self.0.members.send_if_modified(|members| {
            let before = members.get(&peer.id);
            let changed = before.is_none_or(|before| before.state != peer.state);
            let rtt = peer.rtt.or(before.and_then(|before| before.rtt));
            members.insert(peer.id, PeerView { rtt, ..peer });
            changed
        });
    }

    /// Forgets a member.
    pub fn remove_peer(&self, id: NodeId) {
        self.0.members.send_if_modified(|members| members.remove(&id).is_some());
    }

    /// Notes the round trip to a member; none when there is no link with it.
    pub fn set_round_trip(&self, id: NodeId, rtt: Option<Duration>) {
        self.0.members.send_if_modified(|members| {
            members.entry(id).and_modify(|peer| peer.rtt = rtt);
            false
        });
    }

    /// Notes whether a link is full, or a peer catches up. Modules that write or publish much are slowed then.
    pub fn set_lagging(&self, is_lagging: bool) {
        self.0.is_lagging.store(is_lagging, Ordering::Relaxed);
    }

    /// Notes the [modules](Message::module) of whose messages too many wait for a link. They publish slowly then.
    pub fn set_backed_up(&self, modules: BTreeSet<u64>) {
        *self.0.backed_up.lock() = modules;
    }

    /// Whether a module has to publish slowly.
    pub(crate) fn holds_back(&self, module: u64) -> bool {
        self.is_lagging() || self.0.backed_up.lock().contains(&module)
    }

    /// How far modules are ahead of the peers.
    pub fn flow(&self) -> &Arc<Flow> {
        &self.0.flow
    }

    /// Waits for writes to reach other nodes.
    pub fn copies(&self) -> &Copies {
        &self.0.copies
    }

    /// The writes of sampled requests, whose traces continue on other nodes.
    pub fn traced_writes(&self) -> &TracedWrites {
        &self.0.traced
    }

    pub(crate) fn is_lagging(&self) -> bool {
        self.0.is_lagging.load(Ordering::Relaxed)
    }

    pub(crate) fn members(&self) -> watch::Receiver<Members> {
        self.0.members.subscribe()
    }

    /// What all members are to know of this node's modules: 512 bytes at most.
    pub fn facts(&self) -> watch::Receiver<Bytes> {
        self.0.facts.subscribe()
    }

    /// What modules publish from now on, for the other nodes. Only the first caller gets any.
    pub fn outgoing(&self) -> mpsc::Receiver<Message> {
        let (sender, receiver) = mpsc::channel(OUTGOING);
        self.0.outgoing.get_or_init(|| sender);
        receiver
    }

    /// Gives a message to the modules here that have subscribed to it. Never waits for one.
    pub fn deliver(&self, message: &Message) {
        let inboxes = self.0.inboxes.read();
        inboxes.iter().filter_map(Weak::upgrade).for_each(|inbox| inbox.offer(message));
    }

    /// Whether messages go to other nodes.
    pub(crate) fn is_clustered(&self) -> bool {
        self.0.outgoing.get().is_some()
    }

    /// Delivers a message here, and sends it to the other nodes.
    pub(crate) async fn publish(&self, message: Message) {
        self.deliver(&message);
        if let Some(outgoing) = self.0.outgoing.get() {
            // Without a cluster's task nobody else is reachable.
            let _ = outgoing.send(message).await;
        }
    }

    /// A new inbox, which is offered messages for as long as it lives.
    pub(crate) fn inbox(&self) -> Arc<Inbox> {
        let inbox = Arc::default();
        let mut inboxes = self.0.inboxes.write();
        inboxes.retain(|other| other.strong_count() > 0);
        inboxes.push(Arc::downgrade(&inbox));
        inbox
    }
}
