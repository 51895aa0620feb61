//! Tracks whether a restarted node still lacks batches that its peers have. Only readiness depends on this: modules
//! run meanwhile, unlike those of an [empty node](super::join).
//!
//! The target is the first vector that each peer sends. Later writes do not move it, so a node in a busy cluster reaches it.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis, Report};
use numax_crdt::VersionVector;
use std::collections::BTreeMap;

/// How long a node without links waits for one. It may only listen, and its peers dial a lost member about every 3 s.
const LINK_TIMEOUT_MS: u64 = 5_000;

/// The limit of the whole wait. Nodes that restart together may each wait for the others, and none serves meanwhile.
const CATCH_UP_TIMEOUT_MS: u64 = 30_000;

#[derive(Debug)]
pub(super) struct CatchUp {
    started: Millis,
    /// When the node last had a link, or started.
    last_linked: Millis,
    targets: BTreeMap<LinkId, VersionVector>,
}

impl Cluster {
    /// Whether the wait that [`Event::TrackCatchUp`](crate::Event::TrackCatchUp) started is still running.
    #[must_use]
    pub fn is_catching_up(&self) -> bool {
        self.catch_up.is_some()
    }

    pub(super) fn track_catch_up(&mut self) {
        self.catch_up = Some(CatchUp { started: self.now, last_linked: self.now, targets: BTreeMap::new() });
    }

    /// A peer has said which batches it has.
    pub(super) fn set_catch_up_target(&mut self, link: LinkId) {
        if let (Some(catch_up), Some(state)) = (&mut self.catch_up, self.links.get(&link)) {
            catch_up.targets.entry(link).or_insert_with(|| state.known.clone());
        }
    }

    pub(super) fn check_catch_up(&mut self, fx: &mut Vec<Effect>) {
        let Some(catch_up) = &mut self.catch_up else { return };
        let is_done = if self.links.is_empty() {
            self.now.since(catch_up.last_linked) >= LINK_TIMEOUT_MS
        } else {
            catch_up.last_linked = self.now;
            let is_reached = |link| catch_up.targets.get(link).is_some_and(|it| self.own.covers_vector(it));
            // During a state transfer, `own` includes batches that have not arrived.
            self.transfer.is_none() && self.links.keys().all(is_reached)
        };
        if is_done {
            self.catch_up = None;
        } else if self.now.since(catch_up.started) >= CATCH_UP_TIMEOUT_MS {
            self.catch_up = None;
            fx.push(Effect::Report(Report::CatchUpTimedOut));
        }
    }
}
