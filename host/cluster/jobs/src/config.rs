//! The settings of the scheduler and of a queue.

use numax_crdt::{CopyCount, NodeId, VersionVector};
use numax_cron::Schedule;

/// The settings of a node's scheduler.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node.
    pub node: NodeId,
    /// A random number, drawn anew by each process.
    pub seed: u64,
    /// The batches that are durable here at the start. [`Changes`](crate::Changes) report the later ones.
    pub durable: VersionVector,
    /// How long stored jobs wait at the start while the node [is behind](crate::Facts::is_behind).
    pub catch_up_ms: u64,
    /// How long a home must be missing before its jobs move. A job can arrive sooner than its home's announcement.
    pub takeover_delay_ms: u64,
    /// Whether the pauses between attempts are shortened at random, so that jobs which failed together do not return together.
    pub has_jitter: bool,
}

impl Config {
    /// The defaults.
    #[must_use]
    pub fn new(node: NodeId, seed: u64, durable: VersionVector) -> Self {
        Self { node, seed, durable, catch_up_ms: 10_000, takeover_delay_ms: 2000, has_jitter: true }
    }
}

/// What a module's policy says about a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueConfig {
    /// The attempts after which a job has failed.
    pub attempts: u32,
    /// The attempts that run at once on this node.
    pub concurrency: u32,
    /// How long a finished key refuses a new job.
    pub remember_ms: u64,
    /// How long a failed job stays.
    pub keep_failed_ms: u64,
    /// The nodes that must store a job before it starts.
    pub copies: CopyCount,
    /// When the queue gets a job by itself.
    pub schedule: Option<Schedule>,
}

impl Default for QueueConfig {
    fn default() -> Self {
        const DAY_MS: u64 = 24 * 3_600_000;
        Self {
            attempts: 15,
            concurrency: 4,
            remember_ms: DAY_MS,
            keep_failed_ms: 14 * DAY_MS,
            copies: CopyCount::ONE,
            schedule: None,
        }
    }
}

/// Where a job's batch must be before the job starts. It must always be durable on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Need {
    /// The nodes that must store it.
    pub copies: CopyCount,
    /// Whether a majority of the voters must have synced it.
    pub majority: bool,
}

impl Need {
    /// Only this node must store it.
    pub const DURABLE: Self = Self { copies: CopyCount::ONE, majority: false };
}
