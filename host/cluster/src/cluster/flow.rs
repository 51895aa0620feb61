//! Flow control: how far peers are with what this node writes, so that its writers can keep to their pace.
//!
//! A link's queue says little of that: the transport's windows and the peer's own queues hide megabytes. So peers acknowledge what they have
//! applied, whichever way it came. They do so only when asked, and a node that writes little does not ask.

use super::Cluster;
use crate::event::{Effect, LinkId};
use crate::link::{Acks, Link};
use numax_crdt::{Dot, NodeId, Origin};
use numax_swim::State;
use numax_wire::Message;

/// A peer is there for so long after it was last heard, whatever probes say: on a full link their answers are late.
const HEARD_MS: u64 = 5_000;

/// One that owes an acknowledgement answers with every tick. After so long without that, it may be gone.
const SILENT_MS: u64 = 500;

/// One that has taken nothing for so long is stuck. It slows nobody, or that would be for good.
const STUCK_MS: u64 = 30_000;

/// The same for one that knows of no hindrance: it may be the largest batch, at 300 kbit/s.
const IN_TRANSIT_MS: u64 = 120_000;

/// A log that has not taken a batch within this time hinders its node.
const HUNG_MS: u64 = 5_000;

/// For how long after the last sign of it a node says that it is hindered: a catch-up with pauses is one hindrance.
const HINDERED_MS: u64 = 10_000;

/// The peer that has least of this node's batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlowestPeer {
    /// Which it is.
    pub peer: NodeId,
    /// The last of them that it has; none before any was [awaited](crate::Event::WantAck).
    pub last: Option<Dot>,
    /// The least number that a peer has which is behind only for what is written now: it answers, and knows of no hindrance.
    pub unhindered: Option<u64>,
}

impl Cluster {
    /// Of the linked peers that answer and get on. None without [`flow_control`](crate::Config::flow_control).
    #[must_use]
    pub fn slowest_peer(&self) -> Option<SlowestPeer> {
        let of = |link: &Link| {
            let Some(acks) = self.owing(link) else {
                return Some(SlowestPeer { peer: link.peer, last: self.awaited, unhindered: None });
            };
            let silence = self.now.since(acks.answered);
            let unhindered =
                Some(acks.last.seq).filter(|seq| silence < SILENT_MS && acks.hindered_at <= Some(*seq));
            let patience = if acks.hindered_at.is_some() { STUCK_MS } else { IN_TRANSIT_MS };
            (silence < HEARD_MS && self.now.since(acks.moved) < patience).then_some(SlowestPeer {
                peer: link.peer,
                last: Some(acks.last),
                unhindered,
            })
        };
        let peers =
            self.links.values().filter(|link| self.config.flow_control && link.ready()).filter_map(of);
        let slowest = peers.clone().min_by_key(|peer| peer.last.map(|last| last.seq))?;
        Some(SlowestPeer { unhindered: peers.filter_map(|peer| peer.unhindered).min(), ..slowest })
    }

    /// A peer that is there, and whose link is full or that catches up from this node. None without [`flow_control`](crate::Config::flow_control).
    #[must_use]
    pub fn lagging_peer(&self) -> Option<NodeId> {
        let lags = |link: &&Link| {
            let is_full = link.backlog > self.config.backlog_bytes / 4;
            // A page waits for room, and pushes would keep the link as full as it is.
            let page_waits = link.serving.sending.is_some();
            is_full || page_waits || link.lags_until > self.now
        };
        let is_there = |link: &&Link| {
            self.now.since(link.heard) < HEARD_MS
                || self.swim.member(link.peer).is_none_or(|it| it.state() == State::Alive)
        };
        let links = self.links.values().filter(|_| self.config.flow_control);
        links.filter(lags).find(is_there).map(|link| link.peer)
    }

    /// What a peer has acknowledged, if that is less than is awaited.
    fn owing(&self, link: &Link) -> Option<Acks> {
        link.acks.filter(|acks| self.awaited.is_some_and(|awaited| acks.last.seq < awaited.seq))
    }

    pub(super) fn want_ack(&mut self, batch: Dot, fx: &mut Vec<Effect>) {
        let before = self.awaited.replace(batch).map_or(0, |before| before.seq);
        let new =
            Acks { last: Dot { seq: 0, ..batch }, answered: self.now, moved: self.now, hindered_at: None };
        for link in self.links.values_mut().filter(|link| link.ready()) {
            link.acks = Some(match link.acks.filter(|acks| acks.last.origin == batch.origin) {
                Some(acks) if acks.last.seq < before => acks,
                Some(acks) => Acks { last: acks.last, ..new },
                None => new,
            });
        }
        self.ask_for_acks(|silence| silence < HEARD_MS, fx);
        self.tick_soon();
    }

    /// Once a round, since a full link loses frames.
    pub(super) fn remind_of_acks(&self, fx: &mut Vec<Effect>) {
        self.ask_for_acks(|silence| silence >= SILENT_MS, fx);
    }

    fn ask_for_acks(&self, after_silence: impl Fn(u64) -> bool, fx: &mut Vec<Effect>) {
        let Some(batch) = self.awaited else { return };
        for (&link, state) in &self.links {
            if self.owing(state).is_some_and(|acks| after_silence(self.now.since(acks.answered))) {
                fx.push(Effect::Send { link, message: Message::WantAck(batch) });
            }
        }
    }

    pub(super) fn peer_ack(&mut self, link: LinkId, last: Dot, is_hindered: bool) {
        let acks = self.links.get_mut(&link).and_then(|link| link.acks.as_mut());
        let Some(acks) = acks.filter(|acks| acks.last.origin == last.origin) else { return };
        acks.answered = self.now;
        if last.seq > acks.last.seq {
            (acks.last, acks.moved) = (last, self.now);
        }
        // Once for each hindrance, or a flood could keep a peer catching up for ever.
        if is_hindered {
            acks.hindered_at = acks.hindered_at.or(self.awaited.map(|batch| batch.seq));
        } else {
            acks.hindered_at.take_if(|at| *at <= last.seq);
        }
    }

    pub(super) fn peer_wants_ack(&mut self, link: LinkId, batch: Dot, fx: &mut Vec<Effect>) {
        self.links.entry(link).and_modify(|state| state.wants_ack = Some(batch));
        if self.own.covers(batch) {
            self.acknowledge(|origin| *origin == batch.origin, fx);
        }
        self.tick_soon();
    }

    /// Answers the peers that wait for one of these origins.
    pub(super) fn acknowledge(&mut self, of: impl Fn(&Origin) -> bool, fx: &mut Vec<Effect>) {
        let is_hindered = self.transfer.is_some() || self.now < self.hindered_until;
        let full = self.full_spoke().map(|link| (link.peer, link.dropped));
        for (&link, state) in &mut self.links {
            if let Some(Dot { origin, .. }) = state.wants_ack.filter(|batch| of(&batch.origin)) {
                let withheld = full.filter(|(peer, _)| *peer != state.peer && state.only_dials(&self.swim));
                let last = Dot { origin, seq: if withheld.is_some() { 0 } else { self.own.get(&origin) } };
                let is_hindered = is_hindered || withheld.is_some_and(|(_, catches_up)| catches_up);
                state.wants_ack.take_if(|batch| batch.seq <= last.seq);
                fx.push(Effect::Send { link, message: Message::Ack { last, is_hindered } });
            }
        }
    }

    /// A full link to a peer that does not listen. Others that do not have no link with it, so this node has to speak for it.
    fn full_spoke(&self) -> Option<&Link> {
        let is_full = |link: &Link| {
            link.is_full_of_data(self.config.backlog_bytes) || link.dropped && self.now < link.lags_until
        };
        self.links.values().find(|link| {
            is_full(link) && link.only_dials(&self.swim) && self.now.since(link.heard) < HEARD_MS
        })
    }

    /// Shows those who wait that this node is there, and keeps the time for its own waits.
    pub(super) fn tick_acks(&mut self, fx: &mut Vec<Effect>) {
        if self.ingests.values().next().is_some_and(|oldest| self.now.since(oldest.came) >= HUNG_MS) {
            self.note_hindrance();
        }
        self.acknowledge(|_| true, fx);
        if self.links.values().any(|link| link.wants_ack.is_some() || self.owing(link).is_some()) {
            self.tick_soon();
        }
    }

    /// This node catches up after an absence, or its log takes no batches.
    pub(super) fn note_hindrance(&mut self) {
        self.hindered_until = self.now.plus(HINDERED_MS);
    }
}
