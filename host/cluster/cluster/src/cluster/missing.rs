//! Batches that peers have and this node lacks. Most are on their way down a tree: they are pulled only when overdue.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis};
use numax_crdt::{Origin, VersionVector};
use std::collections::BTreeMap;

/// The least and the most that a push is waited for, in milliseconds.
const PATIENCE_MS: (u64, u64) = (200, 3_000);

/// Patience grows while more than one push in so many brings what was pulled before.
const NEEDLESS: u64 = 25;

/// What is waited for.
#[derive(Debug, Default)]
pub(super) struct Missing {
    origins: BTreeMap<Origin, Wait>,
    /// How much longer than the least a push is waited for. Follows round trips, loss and load by their one effect that
    /// matters here: pulls that were not needed.
    longer_ms: u64,
    /// Batches that were pushed in this round, and how many of them had been pulled.
    pushed: (u64, u64),
}

#[derive(Debug)]
struct Wait {
    /// For which batch, and since when.
    seq: u64,
    since: Millis,
    /// The last batch that any peer has. It is waited for next.
    latest: u64,
}

impl Missing {
    /// A batch was pushed for the first time.
    pub(super) fn count_push(&mut self, was_pulled: bool) {
        self.pushed = (self.pushed.0 + 1, self.pushed.1 + u64::from(was_pulled));
    }

    /// Once a round: more patience if there was too little, else a little less.
    pub(super) fn adapt(&mut self) {
        let (least, most) = PATIENCE_MS;
        let (pushed, pulled) = std::mem::take(&mut self.pushed);
        self.longer_ms = match pulled * NEEDLESS > pushed {
            true => (self.longer_ms * 3 / 2 + least).min(most - least),
            false => self.longer_ms * 15 / 16,
        };
    }
}

impl Cluster {
    /// A peer has these batches. Those that no link will push are to be pulled at once.
    pub(super) fn expect(&mut self, link: LinkId, vector: &VersionVector) {
        let Some(state) = self.links.get_mut(&link) else { return };
        for (origin, seq) in vector.iter().filter(|(origin, seq)| *seq > self.own.get(origin)) {
            let wait =
                self.missing.origins.entry(*origin).or_insert(Wait { seq, since: self.now, latest: seq });
            wait.latest = wait.latest.max(seq);
            if !self.routes.has_parent(origin.node) {
                state.ahead.set_max(*origin, seq);
            }
        }
        if !self.missing.origins.is_empty() {
            self.tick_soon();
        }
    }

    /// Pulls what was waited for long enough, from whoever has it.
    pub(super) fn pull_overdue(&mut self, fx: &mut Vec<Effect>) {
        let patience = PATIENCE_MS.0 + self.missing.longer_ms;
        let more_is_coming = self.links.values().any(|link| {
            link.asked.is_some() || link.pulling_until > self.now || link.announced.brings_any(self.now)
        });
        let kept = if more_is_coming { self.config.silence_ms } else { self.config.pull_patience_ms };
        let mut any = false;
        self.missing.origins.retain(|origin, wait| {
            let own = self.own.get(origin);
            if own >= wait.seq {
                (wait.seq, wait.since) = (wait.latest, self.now);
                return own < wait.latest;
            }
            // A batch that is here waits for one of another origin, which is the one to pull. If that takes too long, the
            // datastore may have dropped it; but while pages or long pushes come, it most likely waits for them.
            let is_here = self.received.get(origin) > own;
            if !is_here
                && self.links.values().any(|link| link.is_pushing_next(origin, own, &self.swim, self.now))
            {
                wait.since = self.now;
                return true;
            }
            if self.now.since(wait.since) < if is_here { kept } else { patience }
                || !is_here && self.links.values().any(|link| link.carries(origin, self.now))
            {
                return true;
            }
            self.received.set(*origin, 0);
            for link in self.links.values_mut().filter(|link| link.known.get(origin) > own) {
                link.ahead.set_max(*origin, link.known.get(origin));
                any = true;
            }
            false
        });
        if any {
            self.pull(fx);
        }
        if !self.missing.origins.is_empty() {
            self.tick_soon();
        }
    }
}
