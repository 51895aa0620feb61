//! What is known about one connection.

use crate::event::{LinkId, Millis, PeerView};
use crate::serve::Serving;
use bytes::Bytes;
use numax_crdt::{NodeId, VersionVector};
use numax_wire::{Assembly, Hello};

/// State of one link.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) peer: NodeId,
    pub(crate) dialed: bool,
    /// When the link came up.
    pub(crate) since: Millis,
    /// What the peer said of itself; none until then, and the link is not ready.
    pub(crate) hello: Option<Hello>,
    pub(crate) protocol: u32,
    /// What the peer is known to have: this is not pushed to it.
    pub(crate) known: VersionVector,
    /// Whether the peer has compared its vector with ours. Before that nothing is pushed to it: much of what it would get
    /// it may have, and anti-entropy, which starts at once, finds out.
    pub(crate) compared: bool,
    /// What the peer has and we lacked when we heard of it.
    pub(crate) ahead: VersionVector,
    /// The peer's log does not reach back to that.
    pub(crate) behind: bool,
    /// The peer's log has more behind the last page that it sent.
    pub(crate) more: bool,
    /// What we asked the peer for last, until it is here.
    pub(crate) asked: Option<Asked>,
    /// The pieces of it that are here.
    pub(crate) incoming: Assembly,
    /// Until when the peer is not asked for state, because it could not give any.
    pub(crate) no_state_until: Millis,
    /// Bytes that wait in the transport.
    pub(crate) backlog: u64,
    /// Bytes of the peer's batches that are on their way into the log.
    pub(crate) ingesting: usize,
    pub(crate) serving: Serving,
}

/// Something that a peer was asked for.
#[derive(Debug)]
pub(crate) struct Asked {
    /// Our number for it.
    pub(crate) id: u64,
    /// When something of the answer came last.
    pub(crate) heard: Millis,
    /// For a page of state: where it begins. None for a page of batches.
    pub(crate) state_from: Option<Bytes>,
}

impl Link {
    pub(crate) fn new(peer: NodeId, dialed: bool, now: Millis) -> Self {
        Self {
            peer,
            dialed,
            since: now,
            hello: None,
            protocol: 0,
            known: VersionVector::default(),
            compared: false,
            ahead: VersionVector::default(),
            behind: false,
            more: false,
            asked: None,
            incoming: Assembly::default(),
            no_state_until: Millis(0),
            backlog: 0,
            ingesting: 0,
            serving: Serving::default(),
        }
    }

    pub(crate) fn ready(&self) -> bool {
        self.hello.is_some()
    }

    /// Whether the peer can be asked for something now.
    pub(crate) fn free(&self) -> bool {
        self.ready() && self.asked.is_none()
    }

    /// Of each origin of which the peer has more than `own`, the number of the first batch that is lacking.
    pub(crate) fn lacking(&mut self, own: &VersionVector) -> VersionVector {
        let lacks = |(origin, seq): &(&_, u64)| *seq > own.get(origin);
        let from: VersionVector =
            self.ahead.iter().filter(lacks).map(|(origin, _)| (*origin, own.get(origin) + 1)).collect();
        if from.is_empty() {
            self.ahead = VersionVector::default();
            self.behind = false;
        }
        from
    }

    pub(crate) fn view(&self, link: LinkId) -> Option<PeerView> {
        let hello = self.hello.as_ref()?;
        Some(PeerView {
            link,
            node: self.peer,
            name: hello.name.clone(),
            listen: hello.listen.clone(),
            dialed: self.dialed,
            protocol: self.protocol,
        })
    }
}
