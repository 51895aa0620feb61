//! What comes into the protocol and what goes out.

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::{Dot, Key, NodeId, Origin, VersionVector};
use numax_replica::Proposal;

use crate::store::{Edit, Found, Query};

/// The highest number that a claim or an eviction in [`Event::Vote`] may have. The locks use the numbers above it.
pub const MAX_CALL: u64 = u64::MAX >> 1;

/// A turn's wish for a lock.
#[derive(Clone, Debug)]
pub struct Request {
    /// The lock's key, as [`key_of`](crate::key_of) makes it.
    pub key: Key,
    /// The wall clock. It decides which of two racing attempts gives way.
    pub unix_ms: u64,
    /// When the turn gives up, on the clock of [`step`](crate::Locks::step).
    pub deadline: u64,
    /// Whether it waits for a holder that is known to be down. Otherwise it gets [`Refusal::HolderDown`].
    pub awaits_takeover: bool,
}

/// Why a turn does not get a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The name needs a takeover first. The turn should give up its other names, and ask again.
    HolderDown,
    /// The reason, in words for the guest's developer.
    Unavailable(String),
}

/// What a turn has done under a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ending {
    /// The session that granted the lock.
    pub session: Origin,
    /// The number of the turn's proposal, if it has made one.
    pub wrote: Option<u64>,
    /// The session's [last undecided proposal](numax_replica::Reader::undecided), read after the turn's last read and its commit.
    pub undecided: Option<Proposal>,
}

/// Why a turn is not confirmed. The text is for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Its batch may or may not be published later.
    Unknown(String),
    /// Its session has ended first. Its batch is never published, and what it has read may be out of date.
    Void(String),
}

/// The other nodes, as this node knows them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// The nodes that failure detection takes to be running, and does not suspect.
    pub alive: BTreeSet<NodeId>,
    /// The names to use in errors.
    pub names: BTreeMap<NodeId, String>,
}

impl Membership {
    /// A node's name, or else its short id.
    #[must_use]
    pub fn name_of(&self, node: NodeId) -> String {
        self.names.get(&node).filter(|name| !name.is_empty()).cloned().unwrap_or_else(|| node.short())
    }
}

/// Something that happened.
#[derive(Clone, Debug)]
pub enum Event {
    /// An event of the vote. The locks share its timer, its peers and its messages.
    Vote(numax_claims::Event),
    /// The present membership. It is needed at least before the result of each [`Query::All`].
    Members(Membership),
    /// Applied batches have changed these keys. Needed only while the protocol [is busy](crate::Locks::is_busy). A missed key
    /// delays a waiting turn, and does no other harm.
    Changed(Vec<Key>),
    /// The turn with this number wants a lock. It gets [`Effect::Granted`] or [`Effect::Refused`].
    Lock(u64, Request),
    /// A turn that was granted its lock has ended. It gets [`Effect::Confirmed`]. A turn that has proposed a batch must finish each
    /// of its locks. For one that has not, a single lock is enough, and it may cancel the others.
    Finish(u64, Ending),
    /// A turn no longer waits for its lock, or was granted it and has proposed nothing. It gets no further effect.
    Cancel(u64),
    /// Starts the takeover of a session at once, for an operator. If this node's session [is broken](numax_replica::BrokenSession),
    /// this must come before the [`Event::Finish`] or [`Event::Cancel`] of each of its turns.
    TakeOver(Origin),
    /// The node is about to stop or retire. It refuses turns with this reason, and releases the holds whose turns are decided.
    Close {
        /// What the refused turns are told.
        reason: String,
        /// From when on no turn waits for its confirmation.
        deadline: u64,
    },
    /// Takes [`Event::Close`] back.
    Reopen,
    /// The result of an [`Effect::Read`].
    Read(u64, Result<Found, String>),
    /// The result of an [`Effect::Write`]. If the edit [needs them](Edit::needs_heads), it has the datastore's heads after the commit.
    Written(u64, Result<VersionVector, String>),
    /// The result of an [`Effect::Publish`]: the number of the session's last batch that readers see.
    Published(u64, Result<u64, String>),
}

/// Something to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// An effect of the vote, or a message of the locks to be sent in the same way.
    Vote(numax_claims::Effect),
    /// Read rows, and answer under this number.
    Read(u64, Query),
    /// Commit an edit, and answer under this number when readers see it.
    Write(u64, Edit),
    /// [Publish](numax_replica::Request::Publish) a session's proposals up to this one, and answer under this number.
    Publish(u64, Dot),
    /// The turn has the lock, and must read and write [in this session](numax_replica::Draft::set_session). No other turn of the
    /// session gets the lock until [`Event::Finish`] or [`Event::Cancel`]. A turn with locks of two sessions must not commit.
    Granted(u64, Origin),
    /// The turn does not get the lock.
    Refused(u64, Refusal),
    /// The turn's output may leave. Readers on this node see its batch, and all that it has read.
    Confirmed(u64, Result<(), Failure>),
    /// Something for the operator's log.
    Report(Report),
}

/// Something that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// This node has ended a session of the node with this name, and has freed its locks.
    TookOver(String),
    /// This node's own session has ended.
    SessionEnded,
}
