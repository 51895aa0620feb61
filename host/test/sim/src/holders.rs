//! What a run with locks keeps beside its nodes: the open turns, the sessions, and what each machine knows of retirements.

use crate::families::Call;
use crate::increments::Increments;
use numax_crdt::Origin;
use numax_replica::{LocalBatch, UploadGuard, UploadId};
use std::collections::{BTreeMap, BTreeSet};

/// A bug by which the simulator shows that it finds bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// In the protocol.
    Locks(numax_locks::Planted),
    /// In the datastore.
    Core(numax_replica::Planted),
    /// In the simulator's imitation of the runtime.
    Runtime(RuntimeBug),
}

/// A bug in how a node runs the turns that lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuntimeBug {
    /// A turn's batch is committed as an ordinary one.
    AppliesAtOnce,
    /// A turn goes on with names of two sessions.
    MixesSessions,
    /// A turn reads without its session's undecided batches.
    ReadsWithoutLayer,
    /// An unlocked reader sees those batches.
    UnlockedReadsLayer,
    /// A turn that only read responds without a confirmation.
    ReaderRespondsAtOnce,
    /// So does one that has rolled back.
    RollbackRespondsAtOnce,
    /// A sweep removes the upload of another turn that is undecided.
    SweepsUndecided,
    /// Clean-up removes the upload of an earlier process's undecided turn.
    CleansUpUndecided,
}

/// What a machine has stored about the other nodes.
#[derive(Default)]
pub(crate) struct Member {
    /// The retirements that it has heard of. They outlast the loss of its disk.
    pub(crate) retired: BTreeSet<usize>,
}

/// What a guest does once it has its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guest {
    /// It increments the record of each name.
    Increment,
    /// It only reads them.
    Read,
    /// It increments them and rolls back. Its response rests on what it has read.
    Rollback,
    /// It traps, and gets no confirmation.
    Trap,
}

/// What a request asks for.
#[derive(Clone, Debug)]
pub(crate) struct Work {
    /// In the order in which the turn takes them.
    pub(crate) names: Vec<u64>,
    pub(crate) guest: Guest,
    /// How long the guest runs between its read and its commit.
    pub(crate) work_ms: u64,
    /// Whether it also writes a node-local value.
    pub(crate) writes_local: bool,
    /// How many values it also writes that nearly fill a part of a proposal.
    pub(crate) large_values: usize,
    /// What it also does to values that unlocked turns write too.
    pub(crate) calls: Vec<Call>,
}

impl Work {
    pub(crate) fn new(guest: Guest, names: &[u64], work_ms: u64) -> Self {
        Self {
            names: names.to_vec(),
            guest,
            work_ms,
            writes_local: false,
            large_values: 0,
            calls: Vec::new(),
        }
    }

    pub(crate) fn increment(names: &[u64], work_ms: u64) -> Self {
        Self::new(Guest::Increment, names, work_ms)
    }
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
    pub(crate) work: Work,
    pub(crate) began: u64,
    pub(crate) stage: Stage,
    pub(crate) shares: Shares,
    pub(crate) batch: Option<LocalBatch>,
    pub(crate) upload: Option<UploadGuard>,
    /// The versions of the file that its sweep examines. The first is its own upload.
    pub(crate) versions: Vec<UploadId>,
}

/// A turn's requests for names.
#[derive(Default)]
pub(crate) struct Shares {
    /// The numbers of those that are waiting, granted or not yet confirmed.
    pub(crate) open: Vec<u64>,
    /// How many it has made.
    pub(crate) made: u64,
    /// The session that has granted them.
    pub(crate) session: Option<Origin>,
    /// The name of the last request.
    pub(crate) name: u64,
    /// Whether the turn has met a holder that is down, and so may wait for longer.
    pub(crate) has_met_takeover: bool,
}

/// How often each thing has happened in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Turns that wrote, and were confirmed.
    pub writes: u64,
    /// Turns that only read or rolled back, and were confirmed.
    pub reads: u64,
    /// Turns that did not get their names.
    pub refused: u64,
    /// Turns whose client did not learn the result.
    pub unconfirmed: u64,
    /// Turns whose client was told that they never take effect.
    pub void: u64,
    /// Takeovers that a node has reported. Several nodes can report the same one.
    pub takeovers: u64,
    /// Retirements.
    pub retired: u64,
    /// The longest time for which a failed node kept its names in [`Story::Failover`](crate::locks::Story::Failover), in milliseconds.
    pub longest_failover_ms: u64,
}

/// Empty in a run without locks.
#[derive(Default)]
pub(crate) struct Holders {
    pub(crate) machines: Vec<Member>,
    pub(crate) planted: Option<Planted>,
    /// The nodes that an operator has retired. They may still run.
    pub(crate) retired: BTreeSet<usize>,
    /// All sessions that were ever opened.
    pub(crate) sessions: BTreeSet<Origin>,
    /// Those that a node has begun to take over.
    pub(crate) sealed: BTreeSet<Origin>,
    pub(crate) turns: BTreeMap<u64, Turn>,
    pub(crate) confirmed: BTreeSet<u64>,
    /// The turns with a node-local write, each with its node, unless that has lost its disk since.
    pub(crate) local_writers: BTreeMap<u64, usize>,
    pub(crate) increments: Increments,
    pub(crate) counts: Counts,
    /// Why a turn was last refused or not confirmed.
    pub(crate) last_error: String,
}

impl Holders {
    pub(crate) fn has_bug(&self, bug: RuntimeBug) -> bool {
        self.planted == Some(Planted::Runtime(bug))
    }

    /// Whether `node` has heard that `other` is retired.
    pub(crate) fn knows_retired(&self, node: usize, other: usize) -> bool {
        self.machines.get(node).is_some_and(|machine| machine.retired.contains(&other))
    }

    /// Whether the handshake between two nodes fails because of a retirement.
    pub(crate) fn refuse_link(&self, a: usize, b: usize) -> bool {
        self.knows_retired(a, b) || self.knows_retired(b, a)
    }
}
