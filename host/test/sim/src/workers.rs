//! What a run with jobs keeps beside its nodes: the schedulers, what handlers will do, and the history.

use crate::job_history::{History, Number};
use numax_crdt::VersionVector;
use numax_jobs::{Attempt, Event, Facts, Findings, Need, Outcome, QueueConfig, Scheduler};
use std::collections::{BTreeMap, VecDeque};

/// A bug in how a node drives its jobs, by which the simulator shows that it finds bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// Each attempt writes the field `job` again, as it would to count attempts there.
    RewriteJob,
    /// The job's removal is a batch of its own, after the handler's last turn.
    FinishSeparately,
    /// A node runs its stored jobs as soon as it starts.
    StartBeforeCatchUp,
}

/// How often each thing has happened in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Calls of `enqueue` that returned an id.
    pub enqueued: u64,
    /// Calls of `enqueue` whose key was stored or remembered.
    pub refused: u64,
    /// Calls of `cancel` that found a job.
    pub cancelled: u64,
    /// Successful runs, including those of occurrences.
    pub done: u64,
    /// Runs that asked for a retry.
    pub retried: u64,
    /// Runs that asked to run later.
    pub postponed: u64,
    /// Jobs that have failed.
    pub failed: u64,
    /// Runs of a schedule's occurrences.
    pub occurrences: u64,
    /// Times that a node began to take over another's jobs.
    pub takeovers: u64,
    /// Runs after a successful or an unfinished run of the same job or key.
    pub repeats: u64,
}

/// How a handler ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Done,
    Later(u64),
    Retry,
    Fail,
}

/// What the handler of a job does.
#[derive(Clone, Debug, Default)]
pub(crate) struct Handler {
    pub(crate) work_ms: u64,
    /// How its next runs end. The runs after those succeed.
    pub(crate) endings: VecDeque<Ending>,
    /// The attempts that have counted so far, if no fault has added any.
    pub(crate) attempts: u32,
}

/// What waits for a commit.
pub(crate) enum Commit {
    /// A guest's request, or an operator's.
    Request,
    /// The scheduler's work.
    Work(Findings),
    /// The last turn of this run.
    LastTurn(u64, Attempt, Outcome),
}

/// A step of a node's jobs.
pub enum JobWork {
    /// The scheduler gets this event.
    Event(Event),
    /// The time that the scheduler has asked for, or that for new facts.
    Wake,
    /// The scheduler's work runs in a draft.
    Work(numax_jobs::Work),
    /// The batches of a confirmation go through its next stage.
    Confirm(Need, VersionVector),
    /// The node looks whether it has these batches of its peers. It gives up at this time.
    AwaitPeers(VersionVector, u64),
    /// The handler of this run returns.
    Return(u64),
    /// With [`Planted::FinishSeparately`], the second batch is written.
    Finish(u64, Attempt),
}

/// What waits for receipts or for the voters.
pub(crate) enum Wait {
    Copies(Need, VersionVector),
    Majority(Need),
    CatchUp,
}

/// The jobs of one process.
pub(crate) struct Worker {
    pub(crate) scheduler: Scheduler,
    pub(crate) facts: Facts,
    pub(crate) timer: u64,
    /// The attempts whose handler runs, by the number of their run.
    pub(crate) runs: BTreeMap<u64, Attempt>,
    /// By the number of their turn.
    pub(crate) commits: BTreeMap<u64, Commit>,
    pub(crate) waits: BTreeMap<u64, Wait>,
    /// Whether the process began without any batch, and has not joined the others yet.
    pub(crate) is_joining: bool,
    /// When it had fetched the data of its first peer.
    pub(crate) joined_at: Option<u64>,
    /// When the facts are read next.
    pub(crate) refresh_at: u64,
    /// How often the rows have changed without a notice.
    pub(crate) replacements: u64,
    /// What a restored node must have before its pause ends.
    pub(crate) witnessed: Option<VersionVector>,
}

#[derive(Default)]
pub(crate) struct Machine {
    /// Whether its disk has the mark of a restore.
    pub(crate) is_restored: bool,
    pub(crate) worker: Option<Worker>,
}

/// Empty in a run without jobs.
#[derive(Default)]
pub(crate) struct Workers {
    pub(crate) machines: Vec<Machine>,
    pub(crate) planted: Option<Planted>,
    /// What the module declares.
    pub(crate) queues: BTreeMap<String, QueueConfig>,
    pub(crate) handlers: BTreeMap<Number, Handler>,
    pub(crate) history: History,
    /// Whether no fault has happened, so that the number of each attempt is known.
    pub(crate) is_calm: bool,
    /// The times of the occurrences that have run.
    pub(crate) occurrences: Vec<u64>,
    pub(crate) counts: Counts,
}

impl Workers {
    pub(crate) fn crashed(&mut self, node: usize, now: u64) {
        if let Some(machine) = self.machines.get_mut(node) {
            machine.worker = None;
            self.history.note_change(now);
        }
    }
}
