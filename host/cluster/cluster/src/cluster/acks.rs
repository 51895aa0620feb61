//! Acknowledgements: the side of [flow control](super::flow) that answers.
//!
//! A writer has links with only some nodes. So the question goes down its tree, and a node answers for its children too: to the writer, and to
//! the one peer for which it has asked them. Others hear of the node alone, so none wait for each other in a circle, as in Chang's echo algorithm.

use super::Cluster;
use super::flow::IN_TRANSIT_MS;
use crate::event::{Effect, LinkId};
use crate::link::{Link, WantedAck};
use numax_crdt::{Dot, Origin};
use numax_wire::{Intake, Message};
use std::ops::RangeBounds;

/// A writer that has not asked for so long needs no allowance.
const WRITES_MS: u64 = 5_000;

/// Origins for which one link is answered, and for which children are asked. Each can cost a frame with every tick.
const MAX_WRITERS: usize = 256;

impl Cluster {
    pub(super) fn peer_wants_ack(&mut self, link: LinkId, batch: Dot, fx: &mut Vec<Effect>) {
        let Dot { origin, seq } = batch;
        let has_room =
            |link: &&mut Link| link.wanted_acks.len() < MAX_WRITERS || link.wanted_acks.contains_key(&origin);
        let Some(state) = self.links.get_mut(&link).filter(has_room) else { return };
        let wanted = state.wanted_acks.entry(origin).or_default();
        // Who asks again has lost the answer.
        (wanted.seq, wanted.told, wanted.since) = (seq, wanted.told.min(seq.saturating_sub(1)), self.now);
        if self.is_to_pass_on(link, batch) {
            let mut children = self.routes.of(origin.node, &mut self.rng).children.clone();
            children.retain(|child| {
                *child != link && self.links.get(child).is_some_and(|it| it.peer != origin.node)
            });
            self.ask_for_acks(batch, Some(link), children, fx);
        }
        self.acknowledge_progress(origin, fx);
        self.tick_soon();
    }

    /// Whether children are to be asked for a peer. Who still waits for them keeps them: another has been told more than they have.
    fn is_to_pass_on(&self, link: LinkId, Dot { origin, seq }: Dot) -> bool {
        let waits = |asker| {
            self.links.get(&asker).and_then(|it| it.wanted_acks.get(&origin)).is_some_and(WantedAck::is_open)
        };
        match self.awaited.get(&origin) {
            _ if origin.node == self.identity.node => false,
            Some(awaited) => {
                awaited.seq < seq && (awaited.asker == Some(link) || !awaited.asker.is_some_and(waits))
            }
            None => self.awaited.len() < MAX_WRITERS,
        }
    }

    /// Answers those who wait for an origin, if there is more than they were told.
    pub(super) fn acknowledge_progress(&mut self, origin: Origin, fx: &mut Vec<Effect>) {
        self.acknowledge(&(origin..=origin), |wanted, seq| wanted.told < seq, fx);
    }

    fn acknowledge(
        &mut self,
        origins: &(impl RangeBounds<Origin> + Clone),
        is_due: impl Fn(&WantedAck, u64) -> bool,
        fx: &mut Vec<Effect>,
    ) {
        let own_intake = self.meter.intake(self.now);
        // Batches are only kept then. Acknowledged at once they would never be late, and a flood would take the link from the pages.
        let takes_state = self.transfer.is_some() && matches!(own_intake, Intake::CatchingUp { .. });
        for (&link, state) in &mut self.links {
            for (&origin, wanted) in
                state.wanted_acks.range_mut(origins.clone()).filter(|(_, wanted)| wanted.is_open())
            {
                let children = self
                    .awaited
                    .get(&origin)
                    .filter(|it| it.asker == Some(link) || state.peer == origin.node);
                let own = if takes_state { wanted.told } else { self.own.get(&origin) };
                let (seq, intake) = match children.and_then(|children| children.behind(self.now).min()) {
                    Some((seq, intake, _)) if seq < own => (seq, through(own_intake, intake)),
                    _ => (own, own_intake),
                };
                if is_due(wanted, seq) {
                    wanted.told = seq;
                    fx.push(Effect::Send {
                        link,
                        message: Message::Ack { last: Dot { origin, seq }, intake },
                    });
                }
            }
        }
    }

    /// Shows those who wait that this node is there, and keeps the time for its own waits.
    pub(super) fn tick_acks(&mut self, fx: &mut Vec<Effect>) {
        if let Some(oldest) = self.ingests.values().next() {
            self.meter.waits_since(oldest.came, self.now);
        }
        self.meter.writers = self
            .awaited
            .values()
            .filter(|it| it.asker.is_some() && self.now.since(it.since) < WRITES_MS)
            .count();
        self.acknowledge(&(..), |_, _| true, fx);
        if self.links.values().any(|link| link.wanted_acks.values().any(WantedAck::is_open))
            || self.awaited.values().any(|awaited| awaited.behind(self.now).next().is_some())
        {
            self.tick_soon();
        }
    }

    /// Forgets writers that have not asked for long.
    pub(super) fn forget_acks(&mut self) {
        let is_recent = |since| self.now.since(since) < IN_TRANSIT_MS;
        self.awaited.retain(|_, awaited| awaited.asker.is_none() || is_recent(awaited.since));
        self.links.values_mut().for_each(|link| link.wanted_acks.retain(|_, wanted| is_recent(wanted.since)));
    }
}

/// How a child takes what comes through its parent.
fn through(parent: Intake, child: Intake) -> Intake {
    match (parent, child) {
        (Intake::CatchingUp { .. }, Intake::CatchingUp { .. }) => parent.min(child),
        _ => parent.max(child),
    }
}
