//! The pushes that a peer has announced, and that are still on their way.
//!
//! Pushes arrive in order. So an announced batch is sure to come, unless a later batch of its origin has come before it.

use crate::event::Millis;
use numax_crdt::{Dot, Origin, VersionVector};
use std::collections::BTreeMap;

/// Milliseconds without progress after which an announced push counts as lost. A full send queue drops frames.
const LOST_MS: u64 = 10_000;

/// Origins that are tracked for one link. Announcements of further ones are ignored.
const MAX_ORIGINS: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct Announced(BTreeMap<Origin, Expected>);

#[derive(Debug, Default)]
struct Expected {
    /// The last batch that was announced.
    last: u64,
    /// The last batch that has arrived since the first announcement.
    arrived: u64,
    until: Millis,
}

impl Announced {
    pub(crate) fn add(&mut self, last: Dot, now: Millis) {
        if self.0.len() < MAX_ORIGINS || self.0.contains_key(&last.origin) {
            let expected = self.0.entry(last.origin).or_default();
            expected.last = expected.last.max(last.seq);
            expected.until = now.plus(LOST_MS);
        }
    }

    /// A pushed batch has arrived, whether or not it could be taken.
    pub(crate) fn note_arrival(&mut self, batch: Dot, now: Millis) {
        if let Some(expected) = self.0.get_mut(&batch.origin) {
            expected.arrived = expected.arrived.max(batch.seq);
            expected.until = now.plus(LOST_MS);
        }
    }

    /// A part of a push has arrived. All announced batches are in it or behind it.
    pub(crate) fn note_progress(&mut self, now: Millis) {
        for expected in self.0.values_mut() {
            expected.until = now.plus(LOST_MS);
        }
    }

    /// Whether the batch after number `have` is on its way.
    pub(crate) fn brings_next(&self, origin: &Origin, have: u64, now: Millis) -> bool {
        self.0.get(origin).is_some_and(|it| (it.arrived..it.last).contains(&have) && now < it.until)
    }

    /// Whether any batch is on its way.
    pub(crate) fn brings_any(&self, now: Millis) -> bool {
        self.0.values().any(|it| it.arrived < it.last && now < it.until)
    }

    /// Forgets the announcements that are fulfilled or lost.
    pub(crate) fn prune(&mut self, own: &VersionVector, now: Millis) {
        self.0.retain(|origin, it| own.get(origin) < it.last && now < it.until);
    }
}
