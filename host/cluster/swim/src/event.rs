//! What comes in and what goes out.

use crate::{Message, Millis, Profile, State};
use numax_crdt::NodeId;

/// Something that happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Here somebody may be found (`host:port`): from the command line, or from discovery. Replaces what was said before.
    Contacts(Vec<String>),
    /// This node answered at this address, with a new link or an old one.
    Found {
        /// Which of the addresses that were dialled.
        address: String,
        /// Who was there; may be this node itself.
        peer: NodeId,
    },
    /// There is a link with this node, its key verified. A link that replaces another one is announced too.
    LinkUp {
        /// With whom.
        peer: NodeId,
        /// Whether we dialled.
        dialed: bool,
    },
    /// The link with this node is gone.
    LinkDown {
        /// With whom.
        peer: NodeId,
    },
    /// A message came.
    Message {
        /// From whom.
        peer: NodeId,
        /// What it says.
        message: Message,
    },
    /// Other bytes came from this node, so it is alive.
    Heard {
        /// From whom.
        peer: NodeId,
    },
    /// This node is not to be dialled before a time. It may dial.
    BackOff {
        /// Which node.
        peer: NodeId,
        /// Until when.
        until: Millis,
    },
    /// This node says something new of itself.
    Profile(Profile),
    /// The time that [`Swim::wake`](crate::Swim::wake) gave has come. Early and extra ones do no harm.
    Timer,
    /// The node will end: the others are told.
    Leave,
}

/// Something to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a message by the link with a node.
    Send {
        /// To whom.
        peer: NodeId,
        /// What to say.
        message: Message,
    },
    /// Try once to get a link, unless that is being tried. No answer is needed when it fails.
    Dial {
        /// Who has to be there, if that is known.
        peer: Option<NodeId>,
        /// Where; any of them will do.
        addresses: Vec<String>,
    },
    /// Nobody needs the link with this node any more.
    LetGo {
        /// With whom.
        peer: NodeId,
    },
    /// A member is new here, or its state or profile has changed.
    Changed {
        /// Which member.
        node: NodeId,
        /// What is believed of it now.
        state: State,
    },
    /// A member that was gone for long is no longer remembered.
    Forgot {
        /// Which member.
        node: NodeId,
    },
    /// Something for the operator.
    Report(Report),
}

/// Something that the operator should know. Each comes once a minute at most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Report {
    /// Another process speaks as this node: it has the same key.
    Twin,
    /// There are more members than a node takes ([`MAX_MEMBERS`](crate::MAX_MEMBERS)); the rest is left out.
    Full,
}
