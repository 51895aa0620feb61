//! Decides when a node may run the jobs that it has not just enqueued. Another node may have run them while this one was away.

use super::RETRY_MS;
use crate::event::{Effect, Facts};

#[derive(Debug)]
pub(super) struct CatchUp {
    /// Until when the node waits for its peers after its start. `None` once that wait is over.
    waits_until: Option<u64>,
    /// Whether it has caught up with the voters since it last lacked their majority.
    has_synced: bool,
    /// Present while an [`Effect::CatchUp`] runs: whether the majority has lasted since it began.
    syncing: Option<bool>,
    retry_at: u64,
    /// Whether it has been unable to write, and has not caught up with its peers since. It could not store their batches either.
    is_stale: bool,
    /// Present while an [`Effect::CatchUpWithPeers`] runs: whether the node could write ever since it began.
    fetching: Option<bool>,
}

impl CatchUp {
    pub(super) fn new(waits_until: u64) -> Self {
        Self {
            waits_until: Some(waits_until),
            has_synced: false,
            syncing: None,
            retry_at: 0,
            is_stale: false,
            fetching: None,
        }
    }

    pub(super) fn is_behind(&self, facts: &Facts) -> bool {
        self.waits_until.is_some()
            || (facts.majority.is_some() && !self.has_synced)
            || (self.is_stale && !facts.cannot_write)
    }

    pub(super) fn note(&mut self, facts: &Facts) {
        if facts.majority == Some(false) {
            (self.has_synced, self.syncing) = (false, self.syncing.map(|_| false));
        }
    }

    pub(super) fn ended(&mut self, has_succeeded: bool, now_ms: u64) {
        self.has_synced = self.syncing.take() == Some(true) && has_succeeded;
        self.retry_at = if has_succeeded { 0 } else { now_ms + RETRY_MS };
    }

    pub(super) fn ended_with_peers(&mut self) {
        self.is_stale &= self.fetching.take() != Some(true);
    }

    /// Returns when it wants to be called again.
    pub(super) fn advance(&mut self, facts: &Facts, now_ms: u64, effects: &mut Vec<Effect>) -> u64 {
        self.waits_until.take_if(|until| !facts.is_behind || *until <= now_ms);
        if facts.cannot_write {
            // The wait at the start covers a node that joins.
            self.is_stale |= self.waits_until.is_none();
            self.fetching = self.fetching.map(|_| false);
        } else if facts.peers.is_empty() {
            self.is_stale = false;
        } else if self.is_stale && self.fetching.is_none() {
            self.fetching = Some(true);
            effects.push(Effect::CatchUpWithPeers);
        }
        let wake = self.waits_until.unwrap_or(u64::MAX);
        if facts.majority != Some(true) || self.has_synced || self.syncing.is_some() {
            return wake;
        }
        if self.retry_at > now_ms {
            return wake.min(self.retry_at);
        }
        self.syncing = Some(true);
        effects.push(Effect::CatchUp);
        wake
    }
}
