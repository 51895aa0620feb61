//! The settings of the protocol, and what a voter keeps between runs.

use std::collections::BTreeSet;
use std::fmt;

use numax_crdt::codec::put_bytes;
use numax_crdt::{Dot, NodeId};

/// How long a claim may take, in milliseconds. It outlasts a reconnect and the eviction of an abandoned attempt.
pub const TIMEOUT_MS: u64 = 5_000;

/// The file in a datastore's folder that holds its [`Seat`]. A tool that replaces the rows must delete it first.
pub const SEAT_FILE: &str = "voter.json";

/// The names of the voters. Their order does not matter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoterList(BTreeSet<String>);

impl VoterList {
    /// The names in alphabetical order.
    pub fn names(&self) -> impl ExactSizeIterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Whether `name` is a voter.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// Whether there are no voters.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The smallest number of voters that is more than half.
    #[must_use]
    pub fn majority(&self) -> usize {
        self.0.len() / 2 + 1
    }

    /// Equal for equal lists, on every node and in every release.
    pub(crate) fn hash(&self) -> u64 {
        let mut bytes = Vec::new();
        self.names().for_each(|name| put_bytes(&mut bytes, name.as_bytes()));
        hash(&bytes)
    }
}

impl<S: Into<String>> FromIterator<S> for VoterList {
    fn from_iter<I: IntoIterator<Item = S>>(names: I) -> Self {
        Self(names.into_iter().map(Into::into).collect())
    }
}

impl fmt::Display for VoterList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.names()).join(", "))
    }
}

pub(crate) fn hash(bytes: &[u8]) -> u64 {
    blake3::hash(bytes).as_bytes().first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}

/// The record that a datastore has caught up with the other voters, and has forgotten no vote since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seat {
    /// The name under which it votes.
    pub name: String,
    /// The list for which it has caught up.
    pub voters: VoterList,
    /// The random number that it has bound to the name.
    pub token: u64,
    /// The batch that holds this binding. A datastore without the batch has lost data, and its seat is void.
    pub batch: Dot,
}

/// A planted bug, by which the simulator shows that it finds bugs. It has an effect only with the feature `planted-bugs`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// One vote less than a majority is enough.
    HalfIsEnough,
    /// A voter votes on an attempt that it does not store.
    VoteWithoutStoring,
    /// A voter with a new disk votes without catching up.
    NewDiskVotesAtOnce,
    /// A voter with a new disk catches up with only one other voter.
    NewDiskCopiesOneVoter,
    /// The votes that a voter gave before it lost its disk still count after it has caught up.
    ForgottenVotesCount,
    /// An attempt is evicted without asking the voters whether it has a mark.
    EvictWithoutAsking,
    /// A voter uses a changed list without catching up with the previous one.
    NewListAtOnce,
    /// A mark counts before a majority stores it.
    MarkCountsAtOnce,
    /// A voter confirms a lock's batches without syncing them.
    UnsyncedConfirmation,
}

/// The settings of one run of one node.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// The voters. With an empty list, the node only forwards the messages of others.
    pub voters: VoterList,
    /// What [`Effect::SaveSeat`](crate::Effect::SaveSeat) saved last, unless the datastore has lost data since.
    pub seat: Option<Seat>,
    /// Whether the node has never had a peer or a voter list. It then votes without a seat.
    pub is_alone: bool,
    /// See [`TIMEOUT_MS`].
    pub timeout_ms: u64,
    /// See [`Planted`].
    pub planted: Option<Planted>,
}

impl Config {
    /// A node with a voter list, or a node in a cluster.
    #[must_use]
    pub fn new(node: NodeId, name: String, voters: VoterList, seat: Option<Seat>) -> Self {
        Self { node, name, voters, seat, is_alone: false, timeout_ms: TIMEOUT_MS, planted: None }
    }

    /// A node outside a cluster, which is its own sole voter.
    #[must_use]
    pub fn alone(node: NodeId) -> Self {
        const NAME: &str = "this node";
        Self { is_alone: true, ..Self::new(node, NAME.to_owned(), VoterList::from_iter([NAME]), None) }
    }

    pub(crate) fn has_bug(&self, bug: Planted) -> bool {
        cfg!(feature = "planted-bugs") && self.planted == Some(bug)
    }
}
