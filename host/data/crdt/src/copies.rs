//! How many nodes must store a batch. Settings, policies, jobs and the replication protocol share this type.

use std::fmt;

/// How many nodes must store a write before it is confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CopyCount {
    /// Two while a peer is available, and otherwise one. A write never fails for want of a peer.
    Auto,
    /// This many, including the node that writes.
    Nodes(usize),
}

impl CopyCount {
    /// Only the node that writes.
    pub const ONE: Self = Self::Nodes(1);

    /// The number of nodes at which a write stops waiting.
    #[must_use]
    pub fn enough(self) -> usize {
        match self {
            Self::Auto => 2,
            Self::Nodes(nodes) => nodes,
        }
    }
}

impl fmt::Display for CopyCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Auto => f.write_str("auto"),
            Self::Nodes(nodes) => nodes.fmt(f),
        }
    }
}
