//! What a node knows about the jobs of the whole cluster.

use std::sync::Arc;

use crate::config::QueueConfig;
use crate::names::QueueName;

/// The jobs as one node sees them. The default is that of a node without any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// Whether the node starts no job, because its datastore was restored.
    pub is_restored: bool,
    /// Whether it starts only its new jobs, because it is catching up or lacks a majority of the voters.
    pub is_behind: bool,
    /// Whether it cannot reach a majority of the voters.
    pub lacks_majority: bool,
    /// Whether it still reads the stored jobs after its start. The counts are too low until then.
    pub is_loading: bool,
    /// The queues that are declared here, are paused, or have jobs. They are sorted by name.
    pub queues: Vec<QueueStatus>,
}

/// One queue. The counts cover all homes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueStatus {
    /// Its name.
    pub name: QueueName,
    /// Its settings, if a module that runs on this node declares it.
    pub config: Option<Arc<QueueConfig>>,
    /// Whether this node or a live peer announces that it runs the queue.
    pub has_runner: bool,
    /// Whether the operator has paused it.
    pub is_paused: bool,
    /// The jobs that are due, delayed, or between two attempts.
    pub waiting: u64,
    /// The jobs whose attempt has begun and has no stored end.
    pub running: u64,
    /// The jobs that have failed.
    pub failed: u64,
    /// The earliest due time of the waiting jobs, in Unix milliseconds. It can be in the future.
    pub oldest_due_ms: Option<u64>,
    /// The attempts of this process.
    pub counters: Counters,
}

/// How many attempts have ended in each way. Interrupted ones are left out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// The job is finished.
    pub done: u64,
    /// The handler asked to run later.
    pub later: u64,
    /// The attempt failed, and another follows.
    pub retried: u64,
    /// The attempt failed, and none follows.
    pub gave_up: u64,
}
