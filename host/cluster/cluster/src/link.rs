//! What is known about one connection.

use crate::announced::Announced;
use crate::congestion::Probes;
use crate::event::{LinkId, Millis, PeerView};
use crate::fleeting_queue::{FleetingQueue, Received};
use crate::receipts::{OwedReceipt, PeerCopy};
use bytes::Bytes;
use numax_crdt::{Dot, NodeId, Origin, VersionVector};
use numax_swim::{State, Swim};
use numax_wire::{Assembly, Hello, Vectors};
use std::collections::BTreeMap;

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
    /// Whether we have answered a digest of the peer. From then on news is enough.
    pub(crate) answered: bool,
    /// What the peer was pushed or told as news.
    pub(crate) told: VersionVector,
    /// What another node has said that it pushes to the peer.
    pub(crate) pushed_by_others: VersionVector,
    /// Bytes that were pushed to the peer since the last announcement.
    pub(crate) unannounced_bytes: usize,
    /// What the peer is pushing to this node.
    pub(crate) announced: Announced,
    /// The peer's aliases.
    pub(crate) aliases: Vec<Origin>,
    /// How many of our aliases the peer was told, and how many it has confirmed.
    pub(crate) aliases_told: usize,
    pub(crate) aliases_known: usize,
    /// Requests of the peer in this round that did not wait for an answer to the one before.
    pub(crate) requests: u32,
    /// The origins that its log was asked for last.
    pub(crate) pulling: VersionVector,
    /// Until when no other peer is asked for these: a node that comes back after a long absence would get everything from
    /// everybody. Without end while the page is being applied.
    pub(crate) pulling_until: Millis,
    /// What the peer has and is to be pulled.
    pub(crate) ahead: VersionVector,
    /// The peer's log does not reach back to that, or its next batch is oversized.
    pub(crate) behind: bool,
    /// The peer's log has more behind the last page that it sent.
    pub(crate) more: bool,
    /// What we asked the peer for last, until it is here.
    pub(crate) asked: Option<Asked>,
    /// The pieces of it that are here.
    pub(crate) incoming: Assembly,
    /// Until when the peer is not asked for state, because it could not give any.
    pub(crate) no_state_until: Millis,
    /// Until when the peer is assumed to be in a state transfer, because it asked this node for state.
    pub(crate) in_transfer_until: Millis,
    /// Bytes that wait in the transport.
    pub(crate) backlog: u64,
    pub(crate) probes: Probes,
    /// Fleeting messages that wait to be given to it.
    pub(crate) fleeting: FleetingQueue,
    /// Those that have come from the peer.
    pub(crate) fleeting_received: Received,
    /// A push was dropped, and the peer may still be catching up.
    pub(crate) dropped: bool,
    /// When its last bytes came.
    pub(crate) heard: Millis,
    /// When the peer may next be told that its long frame is arriving.
    pub(crate) next_sign_of_life: Millis,
    /// Until when the link is taken to lag, since a push was dropped or one of its ends has taken a page of several.
    pub(crate) lags_until: Millis,
    pub(crate) wanted_acks: BTreeMap<Origin, WantedAck>,
    pub(crate) copy: PeerCopy,
    pub(crate) owed_receipt: OwedReceipt,
    /// Bytes of the peer's batches that are on their way into the log.
    pub(crate) ingesting: usize,
    pub(crate) serving: Serving,
}

/// The batch of an origin up to which a peer wants acknowledgements.
#[derive(Debug, Default)]
pub(crate) struct WantedAck {
    pub(crate) seq: u64,
    pub(crate) since: Millis,
    /// The last answer.
    pub(crate) told: u64,
    /// Until when more of that origin is taken to be in the link: the last batch was pushed in order.
    pub(crate) pushes_until: Millis,
}

impl WantedAck {
    pub(crate) fn is_open(&self) -> bool {
        self.told < self.seq
    }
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

/// The request of a peer that is being served. One at a time: a new one replaces the last.
#[derive(Debug, Default)]
pub(crate) struct Serving {
    /// The number of the last request: one that comes twice is answered once.
    pub(crate) last: u64,
    /// What the peer asked for last, with its number for that, until it is read.
    pub(crate) waiting: Option<(u64, Wanted)>,
    /// The answer that is on its way, the peer's number for it, and how much has gone.
    pub(crate) sending: Option<(u64, Bytes, usize)>,
    /// Of the log: what is left out, and where the next page begins.
    pub(crate) after: VersionVector,
    pub(crate) cursor: Option<u64>,
    pub(crate) vectors: Vectors,
}

impl Serving {
    /// Whether the peer is being served, or is in the middle of our log.
    pub(crate) fn has_more(&self) -> bool {
        self.is_busy() || self.cursor.is_some()
    }

    /// Whether a request waits for its turn, or an answer for room.
    pub(crate) fn is_busy(&self) -> bool {
        self.waiting.is_some() || self.sending.is_some()
    }
}

/// What a peer asks for.
#[derive(Debug)]
pub(crate) enum Wanted {
    /// A page of the log: of each origin from this number on; none for what follows on the page before.
    Log(Option<VersionVector>),
    /// A page of state.
    State {
        from: Bytes,
        /// None for those of the request before.
        vectors: Option<Vectors>,
        abridged: bool,
    },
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
            answered: false,
            told: VersionVector::default(),
            pushed_by_others: VersionVector::default(),
            unannounced_bytes: 0,
            announced: Announced::default(),
            aliases: Vec::new(),
            aliases_told: 0,
            aliases_known: 0,
            requests: 0,
            pulling_until: Millis(0),
            pulling: VersionVector::default(),
            behind: false,
            more: false,
            asked: None,
            incoming: Assembly::default(),
            no_state_until: Millis(0),
            in_transfer_until: Millis(0),
            backlog: 0,
            probes: Probes::default(),
            fleeting: FleetingQueue::default(),
            fleeting_received: Received::default(),
            dropped: false,
            heard: Millis(0),
            next_sign_of_life: Millis(0),
            lags_until: Millis(0),
            wanted_acks: BTreeMap::new(),
            copy: PeerCopy::default(),
            owed_receipt: OwedReceipt::default(),
            ingesting: 0,
            serving: Serving::default(),
        }
    }

    pub(crate) fn ready(&self) -> bool {
        self.hello.is_some()
    }

    /// Whether the peer may lack a batch, and gets it from nobody else. A writer that has lost its own batch pulls it.
    pub(crate) fn needs_push(&self, dot: Dot) -> bool {
        self.compared
            && self.peer != dot.origin.node
            && !self.known.covers(dot)
            && !self.pushed_by_others.covers(dot)
    }

    /// Whether more than `queue_bytes` wait in the transport, or round trips are slow.
    pub(crate) fn is_congested(&self, queue_bytes: u64, now: Millis) -> bool {
        self.backlog > queue_bytes || self.probes.is_slow(now)
    }

    /// Whether batches of this origin are late only because the link is full of them. A pull would put them there twice.
    pub(crate) fn carries(&self, origin: &Origin, now: Millis) -> bool {
        self.wanted_acks.get(origin).is_some_and(|wanted| wanted.is_open() && now < wanted.pushes_until)
    }

    /// Whether the peer has announced the batch after number `have`, and is still there to finish pushing it.
    pub(crate) fn is_pushing_next(&self, origin: &Origin, have: u64, swim: &Swim, now: Millis) -> bool {
        self.announced.brings_next(origin, have, now)
            && swim.member(self.peer).is_none_or(|member| member.state() == State::Alive)
    }

    /// Bytes of the awaited answer have arrived. No other peer is asked for the same batches while that goes on.
    pub(crate) fn note_answer_progress(&mut self, now: Millis, patience_ms: u64) {
        let Some(asked) = &mut self.asked else { return };
        asked.heard = now;
        if asked.state_from.is_none() {
            self.pulling_until = now.plus(patience_ms);
        }
    }

    /// Pushes were not taken, so those in the link come behind a gap.
    pub(crate) fn lost_pushes(&mut self) {
        self.wanted_acks.values_mut().for_each(|wanted| wanted.pushes_until = Millis(0));
    }

    /// Whether the peer is known to have no address.
    pub(crate) fn only_dials(&self, swim: &Swim) -> bool {
        swim.member(self.peer).is_some_and(|member| !member.profile().listens())
    }

    /// Whether the transport holds more than a quarter of the bytes that may wait there.
    pub(crate) fn is_full(&self, backlog_bytes: u64) -> bool {
        self.backlog > backlog_bytes / 4
    }

    /// Whether the peer can be asked for something now.
    pub(crate) fn free(&self) -> bool {
        self.ready() && self.asked.is_none()
    }

    /// Of each origin of which the peer has more than we have, the number of the first batch that is lacking.
    pub(crate) fn lacking(&self, have: impl Fn(&Origin) -> u64) -> impl Iterator<Item = (Origin, u64)> {
        let first = move |(origin, seq): (&Origin, u64)| {
            Some(have(origin)).filter(|have| seq > *have).map(|have| (*origin, have + 1))
        };
        self.ahead.iter().filter_map(first)
    }

    pub(crate) fn view(&self, link: LinkId) -> Option<PeerView> {
        let hello = self.hello.as_ref()?;
        Some(PeerView {
            link,
            node: self.peer,
            name: hello.name.clone(),
            dialed: self.dialed,
            protocol: self.protocol,
        })
    }
}
