//! The messages.

use crate::{ProtocolRange, WireError};
use bytes::Bytes;
use numax_crdt::{Dot, NodeId, Origin, VersionVector};

/// Which of a connection's streams a message takes. Order holds within a class only, so a big page on `Bulk` never
/// delays a small message on `Control`.
#[repr(u8)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// Small messages that keep a link alive and nodes in step.
    Control = 0,
    /// New operations, pushed as they happen.
    Ops = 1,
    /// Answers to requests.
    Bulk = 2,
    /// What modules publish.
    Fleeting = 3,
}

impl Class {
    /// The class with this number.
    #[must_use]
    pub fn from_u8(number: u8) -> Option<Self> {
        match number {
            0 => Some(Self::Control),
            1 => Some(Self::Ops),
            2 => Some(Self::Bulk),
            3 => Some(Self::Fleeting),
            _ => None,
        }
    }
}

/// The first message on a link, in both directions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The protocol versions that the sender speaks.
    pub protocol: ProtocolRange,
    /// SHA-256 of the authority's public key. Nodes of different clusters do not talk.
    pub cluster_id: [u8; 32],
    /// The sender; must be what the transport authenticated.
    pub node: NodeId,
    /// A name for people; not unique.
    pub name: String,
}

/// What the receiver of a page of state covers, and what its sender must cover.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Vectors {
    /// What the receiver's rows include: of these writes it needs no values.
    pub knows: VersionVector,
    /// What the pages before this one cover: the sender must cover it as well.
    pub needs: VersionVector,
}

/// How far the sender is with the origins that advanced since it last told this link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct News {
    /// Origins by the sender's aliases, each with its last batch.
    pub aliased: Vec<(usize, u64)>,
    /// Origins without an alias that the receiver knows.
    pub others: VersionVector,
}

impl News {
    /// Adds an origin's last batch, under its alias if the peer knows one.
    pub fn add(&mut self, origin: Origin, alias: Option<usize>, seq: u64) {
        match alias {
            Some(alias) => self.aliased.push((alias, seq)),
            None => self.others.set(origin, seq),
        }
    }
}

/// Two nodes with equal `vector` and different `rows` have got different batches under one dot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowsDigest {
    /// The digest of the version vector, in one part.
    pub vector: u64,
    /// The SHA-256 of all replicated rows.
    pub rows: [u8; 32],
}

/// Bytes of a fleeting message's payload.
pub const MAX_PAYLOAD: usize = 64 * 1024;

/// A message to all nodes that are reachable now. It is never stored, and never sent again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fleeting {
    /// The node that published it, with a number that its process drew.
    pub publisher: Origin,
    /// A hash of the name of the module there.
    pub module: u64,
    /// Counts the node's messages, from 1. Those of different modules may overtake each other.
    pub number: u64,
    /// Whether receivers pass it on, because the publisher has no link with some members.
    pub relay: bool,
    /// At most [`MAX_LABEL`](crate::MAX_LABEL) bytes.
    pub topic: String,
    /// At most [`MAX_PAYLOAD`] bytes.
    pub payload: Bytes,
}

impl Fleeting {
    /// The bytes as which it counts in [`Message::FleetingAck`].
    #[must_use]
    pub fn cost(&self) -> u64 {
        const OVERHEAD: usize = 128;
        (OVERHEAD + self.topic.len() + self.payload.len()) as u64
    }
}

/// How a node takes batches. The further down, the less its lag is the doing of those who write now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Intake {
    /// As they come.
    Steady,
    /// It works through pages of log or state.
    CatchingUp {
        /// Bytes a second that each writer may add meanwhile.
        allowance: u64,
    },
    /// Its log refuses them, or hangs.
    Stalled,
}

/// One message between two nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// Who the sender is. First on every link.
    Hello(Hello),
    /// Digests of the sender's version vector, divided into a power of two of parts. Not answered if all are equal.
    Digest(Vec<u64>),
    /// The sender's version vector, of the parts whose digests differed.
    Vector(VersionVector),
    /// What the sender's rows come to, while nobody writes.
    Rows(RowsDigest),
    /// Batches that the sender has just applied, [packed](crate::Aliases::pack), in the order it applied them.
    Push(Vec<Bytes>),
    /// Announces a [`Push`](Self::Push), and overtakes it. Optional: a node that skips it may pull the batches too.
    Pushing {
        /// The last batch of its origin in that push.
        last: Dot,
        /// The other nodes to which the sender pushes it. The receiver need not pass it on to them.
        others: Vec<NodeId>,
    },
    /// "Send me a page of batches from your log."
    Pull {
        /// Chosen by the sender, given back in the answer.
        id: u64,
        /// Of each of these origins the batches from this number on. None: what follows on the page before.
        from: Option<VersionVector>,
    },
    /// "Send me a page of your state."
    PullState {
        /// Chosen by the sender, given back in the answer.
        id: u64,
        /// Where the page before ended; empty for the beginning.
        from: Bytes,
        /// None: as with the request before.
        vectors: Option<Vectors>,
        /// Whether a hash may stand for the rows that the asker covers.
        abridged: bool,
    },
    /// A part of an encoded [`Answer`](crate::Answer).
    Piece {
        /// The number of the request.
        id: u64,
        /// Where the piece begins, in bytes from the answer's beginning.
        at: usize,
        /// Bytes of the whole answer.
        of: usize,
        /// The piece.
        bytes: Bytes,
    },
    /// About who is there; in bytes that the crate swim defines.
    Members(numax_swim::Message),
    /// The sender's next [aliases](crate::Aliases).
    Aliases {
        /// The alias of the first origin.
        first: usize,
        /// In the order of their aliases.
        origins: Vec<Origin>,
    },
    /// "I know so many of your aliases."
    AliasesKnown(usize),
    /// What the sender has got lately.
    News(News),
    /// "Push me nothing that these nodes write: it comes another way."
    Prune(Vec<NodeId>),
    /// "Push me again what these nodes write."
    Graft(Vec<NodeId>),
    /// "Tell me how far you are with this origin, until you have this batch."
    WantAck(Dot),
    /// The answer to that.
    Ack {
        /// The last batch of that origin that the sender has applied, and those to whom it passes them on; number 0 for none.
        last: Dot,
        /// Of whoever has least.
        intake: Intake,
    },
    /// Something that a module has published.
    Fleeting(Fleeting),
    /// How many bytes of those have come by this link since it began. Makes room for more.
    FleetingAck(u64),
    /// Batches that the sender has and the receiver has not confirmed. The response is a [`Vector`](Self::Vector) of these
    /// origins. Optional: it only measures replication lag.
    WantVector(VersionVector),
    /// A diagnostic request, for a dashboard or a comparison of rows. Optional: replication does not depend on it.
    Inspect {
        /// Chosen by the sender, and repeated in the reply.
        id: u64,
        /// JSON that the crate `numax-peer-reports` defines.
        body: Bytes,
    },
    /// The reply to [`Inspect`](Self::Inspect). Optional.
    Inspected {
        /// The number of the request.
        id: u64,
        /// JSON that the crate `numax-peer-reports` defines.
        body: Bytes,
    },
    /// Requests [receipts](Self::Receipt) until the receiver stores these batches. Optional: a node that skips it is not
    /// counted as a copy.
    WantReceipt {
        /// Replaces the previous request. An empty vector keeps that request, and asks for one receipt now.
        batches: VersionVector,
        /// Whether the batches must be synced to disk. It does not change during a link.
        synced: bool,
    },
    /// The response to [`WantReceipt`](Self::WantReceipt). Optional.
    Receipt {
        /// For each requested origin, the last batch that the sender stores with all its dependencies.
        stored: VersionVector,
        /// Whether the sender can store new batches now.
        available: bool,
    },
    /// A message of the claims protocol, in bytes that the crate `numax-claims` defines. Optional: a node that skips it neither
    /// votes nor forwards votes.
    Claims(Bytes),
    /// The trace contexts of sampled batches, in bytes that the crate `numax-node` defines. Optional: a node that skips it
    /// records no spans for those batches.
    Traces(Bytes),
    /// Why the sender ends the link.
    Error(WireError),
    /// An optional message that this build does not know. To be ignored.
    Skipped {
        /// Its type; the high bit is set.
        kind: u16,
    },
}

pub(crate) const HELLO: u16 = 1;
pub(crate) const ERROR: u16 = 2;
pub(crate) const DIGEST: u16 = 3;
pub(crate) const VECTOR: u16 = 4;
pub(crate) const PUSH: u16 = 5;
pub(crate) const PULL: u16 = 6;
pub(crate) const PULL_STATE: u16 = 7;
pub(crate) const PIECE: u16 = 8;
pub(crate) const MEMBERS: u16 = 9;
pub(crate) const ALIASES: u16 = 10;
pub(crate) const ALIASES_KNOWN: u16 = 11;
pub(crate) const NEWS: u16 = 12;
pub(crate) const PRUNE: u16 = 13;
pub(crate) const GRAFT: u16 = 14;
pub(crate) const FLEETING: u16 = 15;
pub(crate) const ROWS: u16 = 16;
pub(crate) const WANT_ACK: u16 = 17;
pub(crate) const ACK: u16 = 18;
pub(crate) const FLEETING_ACK: u16 = 19;
/// Types from here on may be skipped by who does not know them.
pub(crate) const OPTIONAL: u16 = 0x8000;
pub(crate) const WANT_VECTOR: u16 = 0x8010;
pub(crate) const INSPECT: u16 = 0x8020;
pub(crate) const INSPECTED: u16 = 0x8021;
pub(crate) const WANT_RECEIPT: u16 = 0x8030;
pub(crate) const RECEIPT: u16 = 0x8031;
pub(crate) const CLAIMS: u16 = 0x8040;
pub(crate) const TRACES: u16 = 0x8050;
pub(crate) const PUSHING: u16 = 0x8060;

impl Message {
    /// The stream that the message takes.
    #[must_use]
    pub fn class(&self) -> Class {
        match self {
            Self::Push(_) | Self::Traces(_) => Class::Ops,
            Self::Piece { .. } | Self::Inspect { .. } | Self::Inspected { .. } => Class::Bulk,
            Self::Fleeting(_) => Class::Fleeting,
            _ => Class::Control,
        }
    }

    /// The number that stands for the message's type in a frame.
    #[must_use]
    pub fn kind(&self) -> u16 {
        match self {
            Self::Hello(_) => HELLO,
            Self::Error(_) => ERROR,
            Self::Digest(_) => DIGEST,
            Self::Vector(_) => VECTOR,
            Self::Rows(_) => ROWS,
            Self::Push(_) => PUSH,
            Self::Pushing { .. } => PUSHING,
            Self::Pull { .. } => PULL,
            Self::PullState { .. } => PULL_STATE,
            Self::Piece { .. } => PIECE,
            Self::Members(_) => MEMBERS,
            Self::Aliases { .. } => ALIASES,
            Self::AliasesKnown(_) => ALIASES_KNOWN,
            Self::News(_) => NEWS,
            Self::Prune(_) => PRUNE,
            Self::Graft(_) => GRAFT,
            Self::WantAck(_) => WANT_ACK,
            Self::Ack { .. } => ACK,
            Self::Fleeting(_) => FLEETING,
            Self::FleetingAck(_) => FLEETING_ACK,
            Self::WantVector(_) => WANT_VECTOR,
            Self::Inspect { .. } => INSPECT,
            Self::Inspected { .. } => INSPECTED,
            Self::WantReceipt { .. } => WANT_RECEIPT,
            Self::Receipt { .. } => RECEIPT,
            Self::Claims(_) => CLAIMS,
            Self::Traces(_) => TRACES,
            Self::Skipped { kind } => *kind,
        }
    }
}
