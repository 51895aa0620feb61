//! What comes in and what goes out.

use bytes::Bytes;
use numax_crdt::{Ask, CopyCount, Dot, NodeId, Read, Told, TransferState, VersionVector};
use numax_wire::{Class, Hello, Message, WireError};

pub use numax_swim::Millis;

/// A connection to a peer, as the transport numbers them. A number is never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// A wait until several nodes store some batches.
#[derive(Clone, Debug)]
pub struct CopyRequest {
    /// Chosen by the caller, and repeated in [`Effect::Copied`].
    pub id: u64,
    /// Batches that are durable here. Each stands for its dependencies too.
    pub batches: VersionVector,
    /// How many nodes must store them.
    pub copies: CopyCount,
    /// How long to wait. A wait for a number of nodes can take 200 ms longer.
    pub timeout_ms: u64,
}

/// Something that happened.
#[derive(Clone, Debug)]
pub enum Event {
    /// The node starts. First of all events.
    Start {
        /// What the node has.
        vector: VersionVector,
        /// A state transfer that did not end in the process before.
        transfer: Option<TransferState>,
        /// Whether it is to have peers.
        has_peers: bool,
    },
    /// Starts the wait that [`is_catching_up`](crate::Cluster::is_catching_up) reports. Give it right after the start, or never.
    TrackCatchUp,
    /// Addresses at which somebody may be found, `host:port` each. Replaces those given before.
    Contacts(Vec<String>),
    /// A node answered at an address that was dialled, with a new link or an old one.
    Found {
        /// As [`Effect::Dial`] had it.
        address: String,
        /// Who was there; may be this node itself.
        peer: NodeId,
    },
    /// Where others can dial this node from now on, the best first.
    Addresses(Vec<String>),
    /// What all members are to know of this node from now on: [`MAX_FACTS`](numax_swim::MAX_FACTS) bytes at most.
    Facts(Bytes),
    /// A connection is up, its peer authenticated.
    LinkUp {
        /// Its number.
        link: LinkId,
        /// Whose key the transport verified.
        peer: NodeId,
        /// Whether we opened it.
        dialed: bool,
    },
    /// A connection is gone.
    LinkDown {
        /// Its number.
        link: LinkId,
    },
    /// A connection is gone because the peer's transport does not want it: it has given the link to another process with
    /// this node's key, for one.
    LinkRefused {
        /// Its number.
        link: LinkId,
    },
    /// A message came.
    Frame {
        /// By which link.
        link: LinkId,
        /// What it says.
        message: Message,
    },
    /// A part of a frame came. Reported a few times a second while a frame takes long.
    Receiving {
        /// By which link.
        link: LinkId,
        /// On which of its streams.
        class: Class,
    },
    /// Bytes came that are no message.
    BadFrame {
        /// By which link.
        link: LinkId,
        /// What is wrong with them.
        error: WireError,
    },
    /// How many bytes wait to be sent by each link. Reported regularly while any do, so that large answers continue.
    Backlog(Vec<(LinkId, u64)>),
    /// Peers are to acknowledge this node's batches up to this one, see [`slowest_peer`](crate::Cluster::slowest_peer).
    WantAck(Dot),
    /// Starts to probe peers for [`available_copies`](crate::Cluster::available_copies).
    EnableCopies,
    /// Starts waits. Each ends with one [`Effect::Copied`].
    AwaitCopies(Vec<CopyRequest>),
    /// The sync of these batches has begun, and they may be pushed. [`Event::Applied`] follows if it succeeds.
    Syncing(Vec<(Dot, Bytes)>),
    /// Batches were applied here for the first time, in this order, and may be sent. For those of an [`Ask::Ingest`] this
    /// comes before its answer.
    Applied(Vec<(Dot, Bytes)>),
    /// An [`Effect::Ask`] or [`Effect::Read`] is done.
    Told {
        /// Its number.
        request: u64,
        /// The answer, or why nothing was done.
        outcome: Result<Told, String>,
    },
    /// The time that [`Cluster::wake`](crate::Cluster::wake) gave has come. Early, late and extra ones do no harm.
    Timer,
    /// Updates [`Cluster::lags`](crate::Cluster::lags). Give it about once a second, or never.
    MeasureLag,
    /// Send this to all nodes that are reachable now. What is beyond the limits of [`numax_wire::Fleeting`] is dropped.
    Publish {
        /// A hash of the name of the module that has published it.
        module: u64,
        /// What it is about.
        topic: String,
        /// What it says.
        payload: Bytes,
    },
    /// Asks the peers to confirm this node's batches; see [`handover`](crate::Cluster::handover). It may be repeated.
    HandOver,
    /// The node ends, and tells its peers why.
    Stop(WireError),
}

/// Something to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a message.
    Send {
        /// By which link.
        link: LinkId,
        /// What to say.
        message: Message,
    },
    /// Close a link. The error was sent before as a message too; its code and text belong into the transport's close.
    Close {
        /// Which link.
        link: LinkId,
        /// Why; none if the peer said so first, or if nobody needs the link any more.
        error: Option<WireError>,
    },
    /// Ask the datastore for something; answered by [`Event::Told`].
    Ask {
        /// Number for the answer.
        request: u64,
        /// What.
        ask: Ask,
    },
    /// Read something of the datastore; answered by [`Event::Told`].
    Read {
        /// Number for the answer.
        request: u64,
        /// What.
        read: Read,
    },
    /// Try once to get a link. No answer is needed when that fails.
    Dial {
        /// Who has to be there, if that is known.
        peer: Option<NodeId>,
        /// Where; any of them will do.
        addresses: Vec<String>,
    },
    /// A member is new or forgotten, or its state or profile has changed: see [`Cluster::membership`](crate::Cluster::membership).
    MemberChanged(NodeId),
    /// A peer's hello was accepted.
    PeerReady {
        /// By which link.
        link: LinkId,
        /// What it said.
        hello: Hello,
    },
    /// Another node has published this.
    Deliver {
        /// As in [`Event::Publish`].
        module: u64,
        /// Which node.
        node: NodeId,
        /// What it is about.
        topic: String,
        /// What it says.
        payload: Bytes,
    },
    /// A [`CopyRequest`] has enough copies, has timed out, or has no peer left to wait for.
    Copied {
        /// Its id.
        request: u64,
        /// How many nodes store its batches, including this one.
        copies: usize,
    },
    /// Modules may start. At once, unless the datastore is empty and there are to be peers: then the node has what its first
    /// peer had, or there was nobody for a while.
    CaughtUp,
    /// Something for the operator.
    Report(Report),
}

/// Something that the operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// Something about the members.
    Members(numax_swim::Report),
    /// We ended a link because of its peer.
    Refused {
        /// Whose.
        peer: NodeId,
        /// Why.
        error: WireError,
    },
    /// A peer ended a link because of us.
    RefusedBy {
        /// Whose.
        peer: NodeId,
        /// What it said.
        error: WireError,
    },
    /// Batches of a peer could not be taken.
    IngestFailed {
        /// Why.
        reason: String,
    },
    /// The log or the rows could not be read for a peer.
    ReadFailed {
        /// Whose request it was.
        peer: NodeId,
        /// Why.
        reason: String,
    },
    /// No peer's log reaches back to what this node lacks: their state is transferred.
    TransferBegins,
    /// A peer has the same batches and other rows: its state is transferred, and what either has is kept.
    RowsDiffer {
        /// Which.
        peer: NodeId,
    },
    /// No peer can go on with a state transfer.
    TransferStartsOver,
    /// A state transfer is complete.
    TransferEnds,
    /// The wait for [catching up](crate::Cluster::is_catching_up) has ended, but the node is still behind its peers.
    CatchUpTimedOut,
    /// Pushes were dropped because a queue was full. Anti-entropy brings them later.
    PushDropped {
        /// From or to whom.
        peer: NodeId,
        /// How many batches.
        batches: u64,
    },
}

/// What is known about a link's peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerView {
    /// The link.
    pub link: LinkId,
    /// Whose key the transport verified.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Whether we opened the link.
    pub dialed: bool,
    /// The protocol version of the link.
    pub protocol: u32,
}
