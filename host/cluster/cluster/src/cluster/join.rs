//! Joining: modules of an empty node wait until it has what its first peer had, or until there was no peer for a
//! while. Otherwise they would write defaults over existing data.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis};
use crate::link::Link;
use numax_crdt::VersionVector;

/// For how long after its start a node that has met only empty ones waits for one with data, in milliseconds: new nodes
/// that are started together may find each other first.
const AMONG_EMPTY_MS: u64 = 1_000;

/// What modules wait for.
#[derive(Debug)]
pub(super) struct Joining {
    /// Whether they have to wait at all.
    waits: bool,
    started: Millis,
    /// When there was a peer last, or the node started.
    since: Millis,
    /// The first peer that said what it has, and that.
    first: Option<(LinkId, VersionVector)>,
}

impl Joining {
    pub(super) fn new(waits: bool, now: Millis) -> Self {
        Self { waits, started: now, since: now, first: None }
    }

    /// That peer may be gone for good, with things that nobody else has.
    pub(super) fn lost(&mut self, link: LinkId) {
        self.first.take_if(|(first, _)| *first == link);
    }
}

impl Cluster {
    /// A peer and this node have compared what they have.
    pub(super) fn compared(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        state.compared = true;
        if let Some(joining) = &mut self.joining {
            joining.first.take_if(|(_, vector)| vector.is_empty());
            joining.first.get_or_insert_with(|| (link, state.known.clone()));
        }
        self.set_catch_up_target(link);
        self.go_on(fx);
    }

    pub(super) fn look_whether_joined(&mut self, fx: &mut Vec<Effect>) {
        let Some(joining) = &mut self.joining else { return };
        if self.links.values().any(Link::ready) {
            joining.since = self.now;
        }
        let waits = joining.waits
            && match &joining.first {
                Some((_, vector)) if vector.is_empty() => self.now.since(joining.started) < AMONG_EMPTY_MS,
                Some((_, vector)) => self.transfer.is_some() || !self.own.covers_vector(vector),
                None => joining.since.plus(self.config.join_patience_ms) > self.now,
            };
        if !waits {
            self.joining = None;
            fx.push(Effect::CaughtUp);
        }
    }
}
