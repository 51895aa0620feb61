//! What can happen in a run.

use crate::families::Call;
use crate::workers::JobWork;
use bytes::Bytes;
use numax_claims::{Edit, Seat};
use numax_cluster::LinkId;
use numax_crdt::{Key, NodeId, Told};
use numax_locks::{Membership, Query};
use numax_replica::core::machine::Task;
use numax_replica::{LocalBatch, UploadId};
use std::collections::BTreeSet;

/// Something that will happen. Where a node's life is named, it happens only if that process still runs.
pub enum What {
    /// A node sends the first packet of a handshake, after `tries` that got no answer.
    Dial { node: usize, life: u64, to: usize, expected: Option<NodeId>, tries: u32 },
    /// The transport tells a node of a new link.
    LinkUp { node: usize, life: u64, link: LinkId, peer: usize, dialed: bool },
    /// The transport tells a node that a link is gone.
    LinkDown { node: usize, life: u64, link: LinkId },
    /// A frame arrives.
    Frame { node: usize, link: LinkId, frame: Bytes },
    /// The protocol's timer.
    Timer { node: usize, life: u64 },
    /// The transport says how much waits to be sent.
    Backlog { node: usize, life: u64 },
    /// The turn's batch goes to the committer.
    Submit { node: usize, life: u64, turn: u64, batch: LocalBatch },
    /// A guest runs a turn that had to wait for another.
    Again { node: usize, life: u64, calls: Vec<Call>, trap: bool },
    /// The committer works off its queue.
    Commit { node: usize, life: u64 },
    /// The time of a datastore's task.
    Task { node: usize, life: u64, task: Task },
    /// A job of a datastore is through.
    Job { node: usize, life: u64, id: u64 },
    /// A machine starts its process.
    Start { node: usize },
    /// A process goes on that stood still.
    Resume { node: usize, life: u64 },
    /// The connections of a node that still stands still break.
    Silent { node: usize, life: u64 },
    /// A reader looks at a node.
    Look { node: usize, life: u64 },
    /// The claims task does something.
    Claims { node: usize, life: u64, work: Box<ClaimWork> },
    /// A turn that locks, or the locks' part of that task, does something.
    Locks { node: usize, life: u64, work: Box<LockWork> },
    /// The scheduler of jobs, or a handler, does something.
    Jobs { node: usize, life: u64, work: Box<JobWork> },
    /// The next entry of the plan.
    Step(usize),
    /// Faults and turns end.
    Quiet,
    /// Do all agree?
    Check,
}

/// A step of a node's claims task.
pub enum ClaimWork {
    /// The protocol gets this event.
    Event(numax_claims::Event),
    /// Its timer.
    Timer,
    /// The node's links may have changed.
    Peers,
    /// A key is read.
    Read(u64, Key),
    /// An edit goes to the committer.
    Write(u64, Edit),
    /// The log is synced for the running inspection, which now reads the rows.
    Inspect(Result<Told, String>),
    /// The seat file is written.
    Save(Seat),
}

/// A step of a node's locks, or of a turn that takes them.
pub enum LockWork {
    /// The protocol gets this event.
    Event(numax_locks::Event),
    /// Rows are read.
    Read(u64, Query),
    /// An edit goes to the committer.
    Write(u64, numax_locks::Edit),
    /// A read has its result, and may have looked at the membership.
    Done(Option<Membership>, numax_locks::Event),
    /// The node tells its peers which nodes are retired.
    Gossip,
    /// The node learns that these nodes are retired.
    Retired(BTreeSet<usize>),
    /// This turn stores the chunk of its file.
    Upload(u64),
    /// This turn asks for its next name, or runs if it has all.
    Advance(u64),
    /// This turn's guest has returned.
    End(u64),
    /// This turn's client leaves, or one of its names is refused.
    Abort(u64),
    /// These uploads are removed if they are unused, once the turn that stored the first of them is decided.
    Sweep(Vec<UploadId>),
}

impl What {
    /// The process that it needs to run.
    pub(crate) fn process(&self) -> Option<(usize, u64)> {
        match self {
            Self::LinkUp { node, life, .. }
            | Self::Dial { node, life, .. }
            | Self::LinkDown { node, life, .. }
            | Self::Backlog { node, life }
            | Self::Timer { node, life }
            | Self::Submit { node, life, .. }
            | Self::Again { node, life, .. }
            | Self::Commit { node, life }
            | Self::Task { node, life, .. }
            | Self::Job { node, life, .. }
            | Self::Claims { node, life, .. }
            | Self::Locks { node, life, .. }
            | Self::Jobs { node, life, .. }
            | Self::Look { node, life } => Some((*node, *life)),
            _ => None,
        }
    }
}
