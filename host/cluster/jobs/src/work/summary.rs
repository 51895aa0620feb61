//! What the scheduler keeps in memory of a job.

use numax_crdt::NodeId;

use super::occurrence;
use crate::rows::{State, Stored};

/// How a job's time is to be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// It waits, and was enqueued without a delay. It is due whatever this node's clock says.
    Ready,
    /// It waits for its time.
    Delayed,
    /// An attempt has begun. The job is due if that attempt is lost.
    Running,
    Failed,
}

impl Class {
    pub(crate) fn state(self) -> State {
        match self {
            Self::Ready | Self::Delayed => State::Waiting,
            Self::Running => State::Running,
            Self::Failed => State::Failed,
        }
    }

    pub(crate) fn is_due(self, time_ms: u64, now_ms: u64) -> bool {
        match self {
            Self::Ready | Self::Running => true,
            Self::Delayed => time_ms <= now_ms,
            Self::Failed => false,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    pub home: NodeId,
    pub class: Class,
    pub time_ms: u64,
    /// The text of its schedule, if it is an occurrence that has not begun.
    pub schedule: Option<String>,
}

impl Summary {
    pub(super) fn of(stored: &Stored) -> Self {
        let Stored { job, home, progress, .. } = stored;
        let class = match progress.state {
            State::Waiting if progress.time_ms == job.enqueued_ms => Class::Ready,
            State::Waiting => Class::Delayed,
            State::Running => Class::Running,
            State::Failed => Class::Failed,
        };
        let is_untouched = class == Class::Delayed && progress.attempt == 0 && progress.time_ms == job.due_ms;
        let schedule = occurrence::schedule_of(job).filter(|_| is_untouched).map(str::to_owned);
        Self { home: *home, class, time_ms: progress.time_ms, schedule }
    }
}
