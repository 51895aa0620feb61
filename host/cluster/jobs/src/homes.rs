//! Which node gets a job: rendezvous hashing over the live nodes that run its queue.
//!
//! Nodes that see the same members choose the same one. Nodes of different releases must too, so do not change the hash.

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::NodeId;

use crate::announcement::Announcement;
use crate::names::{JobId, QueueName};

/// The live nodes that run one queue, including this one if it does.
#[derive(Clone, Debug, Default)]
pub(crate) struct Homes {
    keepers: BTreeSet<NodeId>,
    takers: Vec<NodeId>,
}

impl Homes {
    pub(crate) fn new(
        queue: &QueueName,
        own: (&NodeId, &Announcement),
        peers: &BTreeMap<NodeId, Announcement>,
    ) -> Self {
        let those = |test: fn(&Announcement, &QueueName) -> bool| {
            peers.iter().chain([own]).filter(move |(_, says)| test(says, queue)).map(|(node, _)| *node)
        };
        Self { keepers: those(Announcement::keeps).collect(), takers: those(Announcement::takes).collect() }
    }

    /// Whether a home is among them.
    pub(crate) fn contains(&self, home: NodeId) -> bool {
        self.keepers.contains(&home)
    }

    /// Whether no live node runs the queue.
    pub(crate) fn is_empty(&self) -> bool {
        self.keepers.is_empty()
    }

    /// The first home of a job with a key.
    pub(crate) fn first(&self, id: JobId) -> Option<NodeId> {
        self.choose(&id.0, &[])
    }

    /// The node that takes over the queue's jobs of a missing home. One node gets them all, so that nobody scans them for its share.
    pub(crate) fn heir(&self, queue: &QueueName, home: NodeId) -> Option<NodeId> {
        self.choose(&home.0, queue.queue.as_bytes())
    }

    fn choose(&self, subject: &[u8], more: &[u8]) -> Option<NodeId> {
        let weight = |node: &NodeId| {
            *blake3::Hasher::new().update(&node.0).update(subject).update(more).finalize().as_bytes()
        };
        self.takers.iter().copied().max_by_key(weight)
    }
}
