//! The errors that end a link.

use crate::ProtocolRange;
use thiserror::Error;

/// An error as one node tells it to another, and as the reason of a closed link.
///
/// "This node" in the texts is the one that raised the error; a node that received one should say so when it prints
/// it. The numeric codes are stable.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum WireError {
    /// The two nodes share no protocol version.
    #[error(
        "no common protocol version: this node speaks {ours}, the peer {theirs}; upgrade the older of the two nodes"
    )]
    ProtocolMismatch {
        /// What the node that raised this speaks.
        ours: ProtocolRange,
        /// What its peer offered.
        theirs: ProtocolRange,
    },
    /// The peer belongs to another cluster, that is, to another authority.
    #[error("the peer belongs to another cluster; give both nodes certificates of the same authority")]
    ClusterMismatch,
    /// The peer has this node's own key pair: a datastore was copied and both copies run.
    #[error(
        "two processes run with one key pair, because a datastore was copied. Both can write without losing data, \
         but they cannot connect to each other; give each its own datastore"
    )]
    SameNode,
    /// A batch was refused.
    #[error("a batch was refused: {detail}")]
    OpRejected {
        /// What was wrong with it.
        detail: String,
    },
    /// The peer is not who it says it is, or not allowed here.
    #[error("not authorised: {detail}")]
    NotAuthorized {
        /// Which check failed.
        detail: String,
    },
    /// A message made no sense, or came when it may not.
    #[error("malformed message: {detail}")]
    Malformed {
        /// What was wrong with it.
        detail: String,
    },
    /// The node is shutting down.
    #[error("the node is shutting down")]
    Shutdown,
    /// The peer said nothing for a while, or something else before its hello.
    #[error("the peer did not send its hello message")]
    NoHello,
    /// The peer asks far more often than the protocol ever does.
    #[error("too many requests; retry in {retry_after_ms} ms")]
    RateLimited {
        /// How long the peer is to stay away, in milliseconds.
        retry_after_ms: u64,
    },
    /// The node cannot go on, through no fault of its peer.
    #[error("an internal failure: {detail}; see that node's log")]
    Internal {
        /// What failed.
        detail: String,
    },

    /// An error that this build does not know.
    #[error("error {code} of a newer version: {detail}")]
    Unknown {
        /// Its number.
        code: u8,
        /// What the newer node says of it.
        detail: String,
    },
}

/// How long two nodes do not dial each other after an error, in milliseconds. The wait doubles with each error in a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The wait after the first.
    pub first_ms: u64,
    /// Where doubling ends.
    pub limit_ms: u64,
}

impl WireError {
    /// Whether trying again is in vain until an operator has changed something. It is tried all the same, seldom: nobody
    /// tells the other node of that change.
    #[must_use]
    pub fn is_fatal(&self) -> bool {
        matches!(
            self,
            Self::ProtocolMismatch { .. }
                | Self::ClusterMismatch
                | Self::SameNode
                | Self::NotAuthorized { .. }
        )
    }

    /// How long to wait before the next attempt.
    #[must_use]
    pub fn backoff(&self) -> Backoff {
        let (first_ms, limit_ms) = match self {
            Self::ProtocolMismatch { .. } | Self::ClusterMismatch | Self::SameNode => (30_000, 300_000),
            Self::NotAuthorized { .. } => (10_000, 300_000),
            Self::OpRejected { .. } | Self::Malformed { .. } | Self::Unknown { .. } => (2_000, 60_000),
            Self::RateLimited { retry_after_ms } => ((*retry_after_ms).clamp(100, 60_000), 60_000),
            Self::Internal { .. } => (1_000, 30_000),
            Self::Shutdown | Self::NoHello => (200, 1_000),
        };
        Backoff { first_ms, limit_ms }
    }

    /// The stable number of the error's kind, from 1.
    #[must_use]
    pub fn code(&self) -> u8 {
        match self {
            Self::ProtocolMismatch { .. } => 1,
            Self::ClusterMismatch => 2,
            Self::SameNode => 3,
            Self::OpRejected { .. } => 4,
            Self::NotAuthorized { .. } => 5,
            Self::Malformed { .. } => 6,
            Self::Shutdown => 7,
            Self::NoHello => 8,
            Self::RateLimited { .. } => 9,
            Self::Internal { .. } => 10,
            Self::Unknown { code, .. } => *code,
        }
    }
}
