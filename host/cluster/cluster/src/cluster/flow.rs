//! Flow control: how far peers are with what this node writes, so that its writers can keep to their pace.
//!
//! A link's queue says little of that: the transport's windows and the peer's own queues hide megabytes. So peers acknowledge what they have
//! applied, whichever way it came. They do so only when asked, and a node that writes little does not ask. This is the side that asks; [`super::acks`] answers.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis};
use crate::link::Link;
use numax_crdt::{Dot, NodeId, Origin};
use numax_swim::State;
use numax_wire::{Intake, Message};
use std::collections::{BTreeMap, BTreeSet};

/// A peer is there for so long after it was last heard, whatever probes say: on a full link their answers are late.
const HEARD_MS: u64 = 5_000;

/// One that owes an acknowledgement answers with every tick. After so long without that, it may be gone.
const SILENT_MS: u64 = 500;

/// One that has been stalled for so long is stuck. It slows nobody, or that would be for good.
const STUCK_MS: u64 = 30_000;

/// The same for one that takes nothing and knows no reason: it may be the largest batch, at 300 kbit/s.
pub(super) const IN_TRANSIT_MS: u64 = 120_000;

/// The peer that has least of this node's batches, or passes them on to the node that has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlowestPeer {
    /// Which it is.
    pub peer: NodeId,
    /// The last of them that it has; none before any was [awaited](crate::Event::WantAck).
    pub last: Option<Dot>,
    /// For each peer that lacks some and gets on: the number that it has, and the bytes a second that may be added all the same.
    pub allowances: Vec<(u64, u64)>,
}

/// The batch of an origin that peers were last asked to acknowledge.
#[derive(Debug, Default)]
pub(super) struct Awaited {
    pub(super) seq: u64,
    /// For whom, unless it is this node's own, and since when.
    pub(super) asker: Option<LinkId>,
    pub(super) since: Millis,
    acks: BTreeMap<LinkId, Acks>,
}

/// What a peer has acknowledged.
#[derive(Clone, Copy, Debug)]
struct Acks {
    seq: u64,
    intake: Intake,
    /// When it last answered, and when it last got on; at the earliest, when the wait for it began.
    answered: Millis,
    moved: Millis,
}

impl Awaited {
    fn owing(&self) -> impl Iterator<Item = (&LinkId, &Acks)> + Clone {
        self.acks.iter().filter(|(_, acks)| acks.seq < self.seq)
    }

    /// What those peers have that lack the batch, and are neither gone nor stuck.
    pub(super) fn behind(&self, now: Millis) -> impl Iterator<Item = (u64, Intake, LinkId)> + Clone {
        self.owing().filter_map(move |(link, acks)| {
            let silence = now.since(acks.answered);
            let patience = if acks.intake == Intake::Stalled { STUCK_MS } else { IN_TRANSIT_MS };
            let intake = if silence < SILENT_MS { acks.intake } else { Intake::Stalled };
            (silence < HEARD_MS && now.since(acks.moved) < patience).then_some((acks.seq, intake, *link))
        })
    }

    pub(super) fn link_down(&mut self, link: LinkId) {
        self.acks.remove(&link);
    }

    fn ask(&self, origin: Origin, last_answer: impl Fn(Millis) -> bool, fx: &mut Vec<Effect>) {
        for (&link, _) in self.owing().filter(|(_, acks)| last_answer(acks.answered)) {
            fx.push(Effect::Send { link, message: Message::WantAck(Dot { origin, seq: self.seq }) });
        }
    }
}

impl Cluster {
    /// Of the linked peers that answer and get on; any, if none of those is behind. None without [`flow_control`](crate::Config::flow_control).
    #[must_use]
    pub fn slowest_peer(&self) -> Option<SlowestPeer> {
        let any = self.links.values().find(|link| self.config.flow_control && link.ready())?;
        let Some((&origin, awaited)) = self.awaited.iter().find(|(_, awaited)| awaited.asker.is_none())
        else {
            return Some(SlowestPeer { peer: any.peer, last: None, allowances: Vec::new() });
        };
        let behind = awaited.behind(self.now);
        let slowest = behind.clone().min().and_then(|(seq, _, link)| Some((seq, self.links.get(&link)?)));
        let (seq, link) = slowest.unwrap_or((awaited.seq, any));
        // What has not left waits for this node's own disk.
        let lacking = behind.filter(|(seq, ..)| *seq < self.own.get(&origin));
        let allowances = lacking.filter_map(|(seq, intake, _)| match intake {
            Intake::Steady => Some((seq, 0)),
            Intake::CatchingUp { allowance } => Some((seq, allowance)),
            Intake::Stalled => None,
        });
        Some(SlowestPeer {
            peer: link.peer,
            last: Some(Dot { origin, seq }),
            allowances: allowances.collect(),
        })
    }

    /// A peer that is there, and whose link is full or brings either end up to date. None without [`flow_control`](crate::Config::flow_control).
    #[must_use]
    pub fn lagging_peer(&self) -> Option<NodeId> {
        let lags = |link: &&Link| {
            let is_full = link.is_full(self.config.backlog_bytes);
            // A page waits for room, and pushes would keep the link as full as it is.
            let page_waits = link.serving.sending.is_some();
            is_full || page_waits || link.lags_until > self.now
        };
        self.pacing_links().find(lags).map(|link| link.peer)
    }

    /// The modules, as in [`Publish`](crate::Event::Publish), of whose messages too many wait for a peer that is there.
    #[must_use]
    pub fn backed_up_modules(&self) -> BTreeSet<u64> {
        self.pacing_links().flat_map(|link| link.fleeting.backed_up()).collect()
    }

    /// The links that may slow this node's modules.
    fn pacing_links(&self) -> impl Iterator<Item = &Link> {
        let is_there = |link: &&Link| {
            self.now.since(link.heard) < HEARD_MS
                || self.swim.member(link.peer).is_none_or(|it| it.state() == State::Alive)
        };
        self.links.values().filter(|_| self.config.flow_control).filter(is_there)
    }

    /// This node has taken a page, and more follow. Each would wait behind a flood of its own modules.
    pub(super) fn note_page(&mut self, giver: Option<LinkId>) {
        self.meter.catches_up(self.now);
        if let Some(link) = giver.and_then(|link| self.links.get_mut(&link)) {
            link.lags_until = self.now.plus(self.config.sync_interval_ms);
        }
    }

    /// All peers are to acknowledge a batch of this node.
    pub(super) fn want_ack(&mut self, batch: Dot, fx: &mut Vec<Effect>) {
        self.awaited.retain(|origin, awaited| awaited.asker.is_some() || *origin == batch.origin);
        let ready = self.links.iter().filter(|(_, link)| link.ready()).map(|(id, _)| *id);
        self.ask_for_acks(batch, None, ready.collect(), fx);
    }

    pub(super) fn ask_for_acks(
        &mut self,
        batch: Dot,
        asker: Option<LinkId>,
        links: Vec<LinkId>,
        fx: &mut Vec<Effect>,
    ) {
        let now = self.now;
        let awaited = self.awaited.entry(batch.origin).or_default();
        let acks = |link| match awaited.acks.get(&link) {
            Some(acks) if acks.seq < awaited.seq => (link, *acks),
            acks => (
                link,
                Acks {
                    seq: acks.map_or(0, |acks| acks.seq),
                    intake: Intake::Steady,
                    answered: now,
                    moved: now,
                },
            ),
        };
        *awaited = Awaited { seq: batch.seq, asker, since: now, acks: links.into_iter().map(acks).collect() };
        awaited.ask(batch.origin, |answered| now.since(answered) < HEARD_MS, fx);
        self.tick_soon();
    }

    /// Once a round, since a full link loses frames.
    pub(super) fn remind_of_acks(&self, fx: &mut Vec<Effect>) {
        for (origin, awaited) in &self.awaited {
            // Nodes would remind each other for ever of a batch that was lost with its writer.
            if awaited.asker.is_none() || awaited.seq <= self.own.get(origin) {
                awaited.ask(*origin, |answered| self.now.since(answered) >= SILENT_MS, fx);
            }
        }
    }

    pub(super) fn peer_ack(&mut self, link: LinkId, last: Dot, intake: Intake, fx: &mut Vec<Effect>) {
        let Some(acks) = self.awaited.get_mut(&last.origin).and_then(|it| it.acks.get_mut(&link)) else {
            return;
        };
        // Pages may bring other origins for long.
        if last.seq > acks.seq || matches!(intake, Intake::CatchingUp { .. }) {
            acks.moved = self.now;
        }
        (acks.seq, acks.intake, acks.answered) = (acks.seq.max(last.seq), intake, self.now);
        self.acknowledge_progress(last.origin, fx);
        self.tick_soon();
    }
}
