//! What comes into the scheduler and what goes out.

use std::collections::BTreeMap;

use numax_crdt::{NodeId, VersionVector};

use crate::announcement::Announcement;
use crate::attempt::{Attempt, Outcome};
use crate::changes::Changes;
use crate::config::{Need, QueueConfig};
use crate::names::{JobId, JobName, QueueName};
use crate::work::{Findings, Work};

/// The two clocks of a node, in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// A clock that never goes back. All of the scheduler's own waits use it.
    pub steady_ms: u64,
    /// Unix time. Only due times use it.
    pub wall_ms: u64,
}

/// What the node knows about itself and the cluster. The default describes a healthy node that is alone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The other members that are alive or suspect, and have announced something.
    pub peers: BTreeMap<NodeId, Announcement>,
    /// Whether the node still fetches what its peers wrote before it started.
    pub is_behind: bool,
    /// Whether it reaches a majority of the voters. `None` without voters.
    pub majority: Option<bool>,
    /// Whether its datastore refuses writes.
    pub cannot_write: bool,
    /// Whether it is paused after a restore.
    pub is_restored: bool,
    /// Whether it is new to jobs: it has never enqueued or run one, nor met a node that has. All its jobs may then be restored ones.
    pub is_new: bool,
}

impl Facts {
    /// The peers that can end the pause after a restore: it ends when this node has caught up with one of them.
    /// A peer that is new cannot know which jobs have run since the backup, so it counts only if no job is stored.
    pub fn witnesses(&self, has_jobs: bool) -> impl Iterator<Item = NodeId> {
        self.peers
            .iter()
            .filter(|(_, says)| !says.is_restored && !says.is_behind && !says.cannot_write)
            .filter(move |(_, says)| !(says.is_new && has_jobs))
            .map(|(node, _)| *node)
    }

    /// Whether a node that began empty or is new has got restored data. It must then pause too, or it would run the restored jobs.
    #[must_use]
    pub fn has_only_restored_peers(&self) -> bool {
        self.peers.values().any(|says| says.is_restored) && self.witnesses(true).next().is_none()
    }

    /// Whether the node starts no job because of a restore: its own, or that of the peers from which it has its jobs.
    #[must_use]
    pub fn is_held_by_restore(&self) -> bool {
        self.is_restored || (self.is_new && self.has_only_restored_peers())
    }
}

/// Something that happened.
#[derive(Clone, Debug)]
pub enum Event {
    /// The time that [`Scheduler::wake`](crate::Scheduler::wake) gave has come. Send one every second too, because the wall clock
    /// can be set.
    Timer,
    /// The facts have changed.
    Facts(Facts),
    /// The module of this name now runs with these queues, which can be none.
    Module(String, BTreeMap<String, QueueConfig>),
    /// The module of this name has stopped.
    Stopped(String),
    /// The datastore has applied batches.
    Changed(Changes),
    /// The result of an [`Effect::Work`], and that of its commit.
    Worked(Findings, Result<(), String>),
    /// Whether an [`Effect::Confirm`] has succeeded.
    Confirmed(Need, bool),
    /// Whether an [`Effect::CatchUp`] has succeeded.
    CaughtUp(bool),
    /// An [`Effect::CatchUpWithPeers`] has ended.
    CaughtUpWithPeers,
    /// The end of an [`Effect::Start`].
    Ended(Attempt, Outcome),
}

/// Something to be done.
#[derive(Clone, Debug)]
pub enum Effect {
    /// [Run](Work::run) this in a draft, commit the draft, and answer when readers see it. Only one runs at a time.
    Work(Work),
    /// Call the handler.
    Start(Attempt),
    /// Wait for a limited time until these batches are where they need to be. Only one runs at a time for each need.
    Confirm(Need, VersionVector),
    /// Wait for a limited time until this node has every batch that a majority of the voters has now.
    CatchUp,
    /// Wait for a limited time until this node has every batch that its [peers](Facts::peers) have now.
    CatchUpWithPeers,
    /// Tell all members this from now on.
    Announce(Announcement),
    /// Something for the operator's log.
    Report(Report),
}

/// Something that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// A job runs no more unless the operator retries it.
    Failed {
        /// The job.
        name: JobName,
        /// The id that the operator sees.
        id: JobId,
        /// The attempts that it has had.
        attempts: u32,
        /// Its last error.
        error: String,
    },
    /// This node has begun to take over the jobs of a missing home.
    Takeover(QueueName, NodeId),
    /// The datastore cannot be read or written. The scheduler tries again.
    Storage(String),
}
