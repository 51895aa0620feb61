//! Tracks which batches are durable, have their copies, or have a majority. One confirmation serves all jobs that it covers.

use std::collections::BTreeMap;
use std::sync::Arc;

use numax_crdt::{Dot, VersionVector};

use super::RETRY_MS;
use crate::config::Need;
use crate::event::Effect;

#[derive(Debug, Default)]
pub(super) struct Confirmations {
    confirmed: Arc<BTreeMap<Need, VersionVector>>,
    open: BTreeMap<Need, Open>,
}

#[derive(Debug, Default)]
struct Open {
    /// The batches that the next request is for.
    wanted: VersionVector,
    /// The batches of the request that runs.
    asked: Option<VersionVector>,
    retry_at: u64,
}

impl Confirmations {
    pub(super) fn confirmed(&self) -> Arc<BTreeMap<Need, VersionVector>> {
        self.confirmed.clone()
    }

    pub(super) fn add(&mut self, need: Need, batches: &VersionVector) {
        if !batches.is_empty() {
            Arc::make_mut(&mut self.confirmed).entry(need).or_default().merge(batches);
        }
    }

    /// Asks for a batch to be confirmed. Returns false if it already is.
    pub(super) fn want(&mut self, need: Need, batch: Dot) -> bool {
        let last = |need| self.confirmed.get(&need).map_or(0, |batches| batches.get(&batch.origin));
        if last(need) >= batch.seq {
            return false;
        }
        // The origin's later jobs will need it too.
        let seq = batch.seq.max(last(Need::DURABLE));
        self.open.entry(need).or_default().wanted.set_max(batch.origin, seq);
        true
    }

    pub(super) fn ended(&mut self, need: Need, has_succeeded: bool, now_ms: u64) {
        let Some(open) = self.open.get_mut(&need) else { return };
        let asked = open.asked.take().unwrap_or_default();
        if has_succeeded {
            self.add(need, &asked);
        } else {
            open.wanted.merge(&asked);
            open.retry_at = now_ms + RETRY_MS;
        }
    }

    /// Returns when it wants to be called again.
    pub(super) fn advance(&mut self, now_ms: u64, effects: &mut Vec<Effect>) -> u64 {
        let mut wake = u64::MAX;
        for (need, open) in
            self.open.iter_mut().filter(|(_, open)| open.asked.is_none() && !open.wanted.is_empty())
        {
            if open.retry_at > now_ms {
                wake = wake.min(open.retry_at);
            } else {
                let batches = std::mem::take(&mut open.wanted);
                effects.push(Effect::Confirm(*need, batches.clone()));
                open.asked = Some(batches);
            }
        }
        wake
    }
}
