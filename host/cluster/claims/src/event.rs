//! What comes into the protocol and what goes out.

use std::collections::BTreeSet;

use bytes::Bytes;
use numax_crdt::{Dot, Key, NodeId, VersionVector};

use crate::config::Seat;
use crate::rows::{AttemptId, Entry};
use crate::store::{Edit, Findings, Inspection};

/// A call of `claim`, with arguments that have passed [`check`](crate::rows::check).
#[derive(Clone, Debug)]
pub struct Request {
    /// The key.
    pub key: Key,
    /// Who is to own it.
    pub owner: String,
    /// After how long the claim is to be removed.
    pub ttl_ms: Option<u64>,
    /// The wall clock. It sets the deadline, and decides which of two racing attempts gives way.
    pub unix_ms: u64,
}

/// Something that happened.
#[derive(Clone, Debug)]
pub enum Event {
    /// The time that [`Claims::wake`](crate::Claims::wake) gave has come. Early and extra ones do no harm.
    Timer,
    /// The nodes with which there are links now.
    Peers(BTreeSet<NodeId>),
    /// A peer's [`Effect::Send`] has arrived.
    Message {
        /// The peer.
        peer: NodeId,
        /// The message.
        body: Bytes,
    },
    /// The datastore has applied these batches. Needed only while the protocol [is busy](crate::Claims::is_busy).
    Applied(VersionVector),
    /// Starts a claim, which ends with an [`Effect::Done`] of this number.
    Claim(u64, Request),
    /// Removes an attempt that this node holds, unless a voter reports its mark. It ends with an [`Effect::Done`] of this number.
    Evict(u64, Key, Entry),
    /// Asks whether a majority has synced these batches, and still holds the mark of an attempt. The batches must cover the
    /// mark. It ends with an [`Effect::Done`] of this number.
    Confirm(u64, Key, AttemptId, VersionVector),
    /// Waits until a majority has synced these batches, and this node has applied all that those voters had then. It ends with an
    /// [`Effect::Done`] of this number.
    Sync(u64, VersionVector),
    /// The result of an [`Effect::Read`].
    Read(u64, Result<Vec<Entry>, String>),
    /// The result of an [`Effect::Write`]: its batch, or none if it changed nothing.
    Written(u64, Result<Option<Dot>, String>),
    /// The result of an [`Effect::Inspect`], with the datastore's heads after it.
    Inspected(Result<(Findings, VersionVector), String>),
    /// The result of an [`Effect::SaveSeat`].
    SeatSaved(Result<(), String>),
}

/// Something to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a message to a peer. It may be lost, repeated or late.
    Send {
        /// The peer.
        peer: NodeId,
        /// The message.
        body: Bytes,
    },
    /// [Read](crate::rows::read) a key's entries [as the system](numax_replica::Draft::as_system), and answer under this number.
    Read(u64, Key),
    /// Commit an edit, and answer under this number when readers see it.
    Write(u64, Edit),
    /// Carry out an inspection. Only one runs at a time.
    Inspect(Inspection),
    /// Store the seat durably.
    SaveSeat(Seat),
    /// A claim or an eviction has ended.
    Done(u64, Outcome),
}

/// How a claim or an eviction has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The owner has the key. A majority of the voters stores the mark. They also store this batch, which confirms the mark, unless the voters were lost in the last round.
    Won(Dot),
    /// This attempt has won a lock's key. A majority stores its mark, and this node stores the batch that confirms the mark.
    Held(AttemptId, Dot),
    /// The result of an [`Event::Confirm`]: a majority has synced the batches, and holds the mark.
    Confirmed,
    /// The result of an [`Event::Sync`], with the heads of the majority. During a state transfer the rows may not cover them yet.
    Synced(VersionVector),
    /// Another owner has the key, or is claiming a lock's key. For an eviction: the attempt was won, and stays. For a confirmation:
    /// the mark was removed.
    Taken,
    /// The attempt is removed.
    Evicted,
    /// There is no result, for this reason. A claim may still have won.
    Unavailable(String),
}
