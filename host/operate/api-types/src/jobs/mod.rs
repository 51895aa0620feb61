//! Job queues and their jobs, as one node knows them. The rows are replicated, so any node knows the jobs of all nodes.

mod text;
mod troubles;
mod warnings;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::views::Severity;

/// A waiting job is overdue this long after its time. The alert `NumaxJobsOverdue` has the same limit.
const OVERDUE_MS: u64 = 5 * 60_000;

/// The queues that a loaded module declares, and those that have jobs.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct QueueList {
    /// Whether this node runs no jobs because its datastore was restored. False without queues.
    pub paused_after_restore: bool,
    /// Whether this node starts only newly enqueued jobs because it cannot reach a majority of the voters. False without queues.
    pub held_without_majority: bool,
    /// The queues, ordered by module and name.
    pub queues: Vec<QueueFacts>,
}

/// One queue. The numbers of jobs cover the whole cluster.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct QueueFacts {
    /// The module. Each module has its own queues.
    pub module: String,
    /// The name of the queue.
    pub queue: String,
    /// Whether its jobs can start.
    pub state: QueueState,
    /// Whether an operator has paused it.
    pub paused: bool,
    /// Jobs that are due, delayed, or between two attempts.
    pub waiting: u64,
    /// Jobs with an attempt that has started and not ended.
    pub running: u64,
    /// Jobs that will not run again unless an operator retries them.
    pub failed: u64,
    /// The earliest due time of the waiting jobs, in Unix milliseconds. It can be in the future. Null if none is waiting.
    pub oldest_due_ms: Option<u64>,
    /// The attempts on this node since it started.
    pub attempts: AttemptCounts,
}

/// Whether the jobs of a queue can start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum QueueState {
    /// This node or a live peer runs its jobs when they are due.
    #[default]
    Active,
    /// An operator has paused the queue on all nodes.
    Paused,
    /// The module no longer declares the queue.
    Dropped,
    /// No live node runs the module.
    NotLoaded,
}

/// Attempts by their result.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct AttemptCounts {
    /// The job finished.
    pub done: u64,
    /// The handler postponed the job.
    pub later: u64,
    /// The attempt failed, and another one follows.
    pub retried: u64,
    /// The job failed: the handler gave up, or the last attempt failed.
    pub failed: u64,
}

/// The state of a job. A finished or cancelled job is not stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum JobState {
    /// It is due, delayed, or between two attempts.
    #[default]
    Waiting,
    /// An attempt has started and not ended.
    Running,
    /// It will not run again unless an operator retries it.
    Failed,
}

/// Selects a page of one queue's jobs.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct JobQuery {
    /// Only jobs in this state.
    #[param(inline)]
    pub state: Option<JobState>,
    /// The `next` field of the previous page.
    pub cursor: Option<String>,
    /// The most jobs on the page, from 1 to 1000. The default is 100.
    pub limit: Option<usize>,
}

/// A page of jobs, ordered by id.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct JobPage {
    /// The jobs.
    pub jobs: Vec<JobFacts>,
    /// The cursor of the next page. Null on the last page.
    pub next: Option<String>,
}

/// One job, without its payload.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct JobFacts {
    /// The id, which its handler also gets.
    pub id: String,
    /// The module.
    pub module: String,
    /// The queue.
    pub queue: String,
    /// The key that it was enqueued with. The text comes from the module.
    pub key: Option<String>,
    /// Its state.
    pub state: JobState,
    /// The attempts that have started.
    pub attempts: u32,
    /// When it is due, when its attempt started, or when it failed, in Unix milliseconds.
    pub time_ms: u64,
    /// The name of the node that runs it, or the first eight digits of that node's id.
    pub node: String,
    /// The id of that node.
    pub node_id: String,
    /// Why the last attempt failed. The text comes from the module.
    pub error: Option<String>,
}

/// One job with its payload.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct JobDetail {
    /// The job.
    #[serde(flatten)]
    pub job: JobFacts,
    /// The payload. The SDKs write JSON.
    pub payload: String,
    /// True if the payload is not UTF-8. Its invalid bytes and control characters are then written `\xNN`, and a backslash is
    /// doubled.
    pub payload_escaped: bool,
}

/// The jobs that an action applies to. Give exactly one field.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct JobSelection {
    /// One job.
    pub id: Option<String>,
    /// All jobs of the queue that are `failed`, or all that are `waiting`.
    pub state: Option<JobState>,
}

/// What an operator does with jobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobAction {
    /// Makes them due now. A failed job gets all its attempts again.
    Retry,
    /// Removes them.
    Cancel,
}

/// The result of an action.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct JobsChanged {
    /// The number of jobs that it changed, which is at least 1.
    pub jobs: u64,
}

impl QueueFacts {
    /// How long the oldest due job has waited. Zero if no job is due.
    pub fn lateness_ms(&self, now_ms: u64) -> u64 {
        self.oldest_due_ms.map_or(0, |due_ms| now_ms.saturating_sub(due_ms))
    }

    /// Whether a job has waited for too long.
    pub fn is_overdue(&self, now_ms: u64) -> bool {
        self.lateness_ms(now_ms) > OVERDUE_MS
    }

    /// The number of its jobs in a state.
    pub fn count(&self, state: JobState) -> u64 {
        match state {
            JobState::Waiting => self.waiting,
            JobState::Running => self.running,
            JobState::Failed => self.failed,
        }
    }

    /// The number of all its jobs.
    pub fn stored(&self) -> u64 {
        self.waiting + self.running + self.failed
    }
}

impl QueueState {
    /// The word for it, as in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Paused => "paused",
            Self::Dropped => "dropped",
            Self::NotLoaded => "not-loaded",
        }
    }

    /// How much attention it needs.
    pub fn severity(self) -> Severity {
        if self == Self::Active { Severity::Ok } else { Severity::Warning }
    }
}

impl JobState {
    /// All states, in the order of a job's life.
    pub const ALL: [Self; 3] = [Self::Waiting, Self::Running, Self::Failed];

    /// The word for it, as in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Running => "running",
            Self::Failed => "failed",
        }
    }
}

impl JobFacts {
    /// How much attention it needs.
    pub fn severity(&self) -> Severity {
        match self.state {
            JobState::Failed => Severity::Error,
            JobState::Waiting if self.error.is_some() => Severity::Warning,
            JobState::Waiting | JobState::Running => Severity::Ok,
        }
    }
}

impl JobAction {
    /// The verb, as in the command and the route.
    pub fn name(self) -> &'static str {
        match self {
            Self::Retry => "retry",
            Self::Cancel => "cancel",
        }
    }

    /// The verb's past participle.
    pub fn done(self) -> &'static str {
        match self {
            Self::Retry => "retried",
            Self::Cancel => "cancelled",
        }
    }
}
