//! What the simulator records of receipts and messages, for the checks in `copies` and `flow`.

use crate::plan::Crash;
use bytes::Bytes;
use numax_cluster::LinkId;
use numax_crdt::{NodeId, VersionVector};
use numax_replica::Durability;
use std::collections::{BTreeMap, BTreeSet};

/// What the simulator knows about receipts and confirmations.
#[derive(Default)]
pub(crate) struct Ledger {
    /// By id: all batches that the wait stands for, and the copies that it needs.
    pub(crate) waits: BTreeMap<u64, (VersionVector, usize)>,
    pub(crate) last_wait: u64,
    /// By link and receiver.
    pub(crate) receipts: BTreeMap<(LinkId, usize), Receipts>,
    /// By node and process: what a crashed copy of its disk contained when it was last opened.
    pub(crate) disks: BTreeMap<(usize, u64), VersionVector>,
    pub(crate) confirmed: Vec<Confirmed>,
    /// Nodes that had a wait confirmed after the faults.
    pub(crate) recovered: BTreeSet<usize>,
}

pub(crate) struct Receipts {
    pub(crate) sender: usize,
    pub(crate) life: u64,
    /// What the sender's disk contained at its last receipt.
    pub(crate) stored: VersionVector,
}

pub(crate) struct Confirmed {
    pub(crate) batches: VersionVector,
    /// The nodes that must still have them, each with the durability of its copy.
    pub(crate) holders: BTreeMap<usize, Durability>,
}

impl Ledger {
    /// A node's disk was replaced, or the node has left.
    pub(crate) fn disk_lost(&mut self, node: usize) {
        self.confirmed.iter_mut().for_each(|confirmed| confirmed.holders.retain(|holder, _| *holder != node));
    }

    pub(crate) fn crashed(&mut self, node: usize, how: Crash) {
        let survives = |durability: Durability| match durability {
            Durability::Fsync => true,
            Durability::Interval(_) => how == Crash::Process,
            Durability::None => false,
        };
        for confirmed in &mut self.confirmed {
            confirmed.holders.retain(|holder, durability| *holder != node || survives(*durability));
        }
    }
}

/// A node and one of its processes.
pub(crate) type Process = (usize, u64);

/// Everything that was published and delivered.
#[derive(Default)]
pub(crate) struct Messages {
    /// The topic of a message is its index here.
    pub(crate) published: Vec<Published>,
    /// The last delivered message, by receiver, publisher and module.
    pub(crate) delivered: BTreeMap<(Process, Process, u64), usize>,
    /// Publishers and receivers of messages that were published after the faults.
    pub(crate) recovered: BTreeSet<(usize, usize)>,
}

pub(crate) struct Published {
    pub(crate) by: Process,
    pub(crate) node: NodeId,
    pub(crate) module: u64,
    pub(crate) payload: Bytes,
    pub(crate) after_faults: bool,
}
