//! What comes into the protocol and what goes out.

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::{Key, NodeId, VersionVector};

use crate::store::{Found, Release};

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
}

/// The other nodes, as this node knows them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// The nodes that serve and are not retired, whether or not they run now. This node may be left out.
    pub members: BTreeSet<NodeId>,
    /// The nodes that are retired, from which this node accepts no links.
    pub retired: BTreeSet<NodeId>,
    /// The nodes that failure detection takes to be running. Only reports depend on it.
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
    /// The present membership. It is needed at least before each [`Event::Settled`], and before the result of a read of all locks.
    Members(Membership),
    /// Applied batches have changed these keys. Needed only while the protocol [is busy](crate::Locks::is_busy). A missed key
    /// delays a waiting turn, and does no other harm.
    Changed(Vec<Key>),
    /// The turn with this number wants a lock. It gets [`Effect::Granted`] or [`Effect::Refused`].
    Lock(u64, Request),
    /// A turn that was granted its lock has ended, and this node's readers see its batch. The vector covers that batch, and is
    /// empty if the turn wrote nothing. The turn gets [`Effect::Confirmed`].
    Finish(u64, VersionVector),
    /// A turn no longer waits for its lock, or was granted it and has committed nothing. It gets no further effect.
    Cancel(u64),
    /// The node is about to stop or retire. It refuses turns with this reason, and releases its holds.
    Close {
        /// What the refused turns are told.
        reason: String,
        /// From when on a release no longer waits for the confirmation. It always waits for a running turn.
        deadline: u64,
    },
    /// Takes [`Event::Close`] back.
    Reopen,
    /// The result of an [`Effect::Read`].
    Read(u64, Result<Found, String>),
    /// The result of an [`Effect::Release`].
    Released(u64, Result<(), String>),
    /// The result of an [`Effect::Settle`].
    Settled(u64, Result<VersionVector, String>),
}

/// Something to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// An effect of the vote, or a message of the locks to be sent in the same way.
    Vote(numax_claims::Effect),
    /// [Read](crate::read) one lock or all of them, and answer under this number.
    Read(u64, Option<Key>),
    /// Commit a release, and answer under this number when readers see it.
    Release(u64, Release),
    /// [Settle](numax_replica::Core::settle) the datastore, and answer under this number.
    Settle(u64),
    /// The turn has the lock. No other turn gets it until [`Event::Finish`] or [`Event::Cancel`].
    Granted(u64),
    /// The turn does not get the lock, for this reason.
    Refused(u64, String),
    /// The turn's output may leave. After an error, the turn's batch may or may not last.
    Confirmed(u64, Result<(), String>),
    /// Something for the operator's log.
    Report(Report),
}

/// Something that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// A node that holds locks is down or cut off. It is reported once for each outage.
    HolderDown {
        /// The node's name.
        node: String,
        /// One of its locks.
        key: Key,
        /// How many it holds.
        locks: usize,
    },
    /// A recovery cannot go on until these members respond. It is reported once for each set of members.
    RecoveryWaits(Vec<String>),
    /// This node has freed the lock of a retired node, or of its own earlier lineage.
    Recovered(Key),
}
