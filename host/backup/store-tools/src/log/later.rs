//! Cuts a log at a time.

use std::collections::BTreeMap;

use numax_crdt::{Batch, Dot, Origin};

/// Finds the batches that are dated after a time, and those that depend on one of them.
pub(super) struct Later {
    until_ms: u64,
    /// The first such batch of each origin.
    first: BTreeMap<Origin, u64>,
}

impl Later {
    pub(super) fn new(until_ms: u64) -> Self {
        Self { until_ms, first: BTreeMap::new() }
    }

    /// Takes the log's next record. One with only node-local writes has no time, and is later once any batch was.
    pub(super) fn is_later(&mut self, batch: Option<&Batch>) -> bool {
        let Some(batch) = batch else { return self.any() };
        let is_cut = |dot: &Dot| self.first.get(&dot.origin).is_some_and(|first| *first <= dot.seq);
        let is_later =
            batch.hlc.ms() > self.until_ms || is_cut(&batch.dot()) || batch.heads.iter().any(is_cut);
        if is_later {
            self.first.entry(batch.origin).or_insert(batch.seq);
        }
        is_later
    }

    /// Whether any batch so far was later.
    pub(super) fn any(&self) -> bool {
        !self.first.is_empty()
    }
}
