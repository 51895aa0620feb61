//! What a run with locks keeps beside its nodes: the open turns, and what each machine knows of the others.

use crate::increments::{Increments, Observation};
use numax_crdt::NodeId;
use numax_locks::Planted;
use numax_replica::LocalBatch;
use std::collections::{BTreeMap, BTreeSet};

/// What a machine has stored about the other nodes.
#[derive(Default)]
pub(crate) struct Member {
    /// The nodes that membership has ever reported, as in `known-nodes.json`.
    pub(crate) known: BTreeSet<NodeId>,
    /// The same in its snapshot.
    pub(crate) known_in_snapshot: BTreeSet<NodeId>,
    /// The retirements that it has heard of. They outlast the loss of its disk.
    pub(crate) retired: BTreeSet<usize>,
}

/// What a guest does once it has its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guest {
    /// It increments the counter of each name.
    Increment,
    /// It only reads them.
    Read,
    /// It increments them and rolls back. Its response rests on what it has read.
    Rollback,
    /// It traps, and gets no confirmation.
    Trap,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Locking,
    Running,
    Committing,
    Confirming,
}

/// A turn that has not ended.
pub(crate) struct Turn {
    pub(crate) node: usize,
    pub(crate) life: u64,
    /// In the order in which it takes them.
    pub(crate) names: Vec<u64>,
    pub(crate) guest: Guest,
    /// How long the guest runs between its read and its commit.
    pub(crate) work_ms: u64,
    pub(crate) deadline: u64,
    pub(crate) stage: Stage,
    /// How many of its names it has asked for.
    pub(crate) asked: usize,
    /// How many of its names have confirmed it.
    pub(crate) confirmations: usize,
    pub(crate) observation: Observation,
    pub(crate) batch: Option<LocalBatch>,
}

/// How often each thing has happened in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Turns that wrote, and were confirmed.
    pub writes: u64,
    /// Turns that only read or rolled back, and were confirmed.
    pub reads: u64,
    /// Names that a turn did not get.
    pub refused: u64,
    /// Turns that ended, and that no majority confirmed.
    pub unconfirmed: u64,
    /// Locks of retired nodes or earlier lineages that a node has freed.
    pub recovered: u64,
    /// Retirements.
    pub retired: u64,
    /// Unconfirmed increments that a restored snapshot has brought back.
    pub revived: u64,
}

/// Empty in a run without locks.
#[derive(Default)]
pub(crate) struct Holders {
    pub(crate) machines: Vec<Member>,
    pub(crate) planted: Option<Planted>,
    /// The nodes that an operator has retired. They may still run.
    pub(crate) retired: BTreeSet<usize>,
    pub(crate) turns: BTreeMap<u64, Turn>,
    pub(crate) confirmed: BTreeSet<u64>,
    pub(crate) increments: Increments,
    pub(crate) counts: Counts,
    /// Why a turn was last refused or not confirmed.
    pub(crate) last_error: String,
}

impl Holders {
    /// Whether `node` has heard that `other` is retired.
    pub(crate) fn knows_retired(&self, node: usize, other: usize) -> bool {
        self.machines.get(node).is_some_and(|machine| machine.retired.contains(&other))
    }

    /// Whether the handshake between two nodes fails because of a retirement.
    pub(crate) fn refuse_link(&self, a: usize, b: usize) -> bool {
        self.knows_retired(a, b) || self.knows_retired(b, a)
    }
}
