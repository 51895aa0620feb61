//! Remote batches that wait for batches that they depend on. In memory only: they are not in the vector, so after a
//! crash they are requested again.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{BatchHeader, Dot, VersionVector};

/// What an entry costs besides its bytes.
const ENTRY_COST: usize = 256;

/// Waiting batches, bounded by bytes.
#[derive(Debug)]
pub(super) struct Pending {
    batches: BTreeMap<Dot, (BatchHeader, Bytes)>,
    /// By the dot whose arrival they wait for. A batch waits for one at a time.
    waiting: BTreeMap<Dot, Vec<Dot>>,
    bytes: usize,
    max_bytes: usize,
}

impl Pending {
    pub(super) fn new(max_bytes: usize) -> Self {
        Self { batches: BTreeMap::new(), waiting: BTreeMap::new(), bytes: 0, max_bytes }
    }

    pub(super) fn clear(&mut self) {
        *self = Self::new(self.max_bytes);
    }

    pub(super) fn len(&self) -> usize {
        self.batches.len()
    }

    /// What waits, in bytes with what an entry costs.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a batch that waits for `missing`; `false` when there is no room. Of two under one dot the first is kept.
    pub(super) fn hold(&mut self, header: BatchHeader, bytes: Bytes, missing: Dot) -> bool {
        let dot = header.dot();
        if self.batches.contains_key(&dot) {
            return true;
        }
        let cost = cost(&header, &bytes);
        if self.bytes + cost > self.max_bytes {
            return false;
        }
        self.bytes += cost;
        self.waiting.entry(missing).or_default().push(dot);
        self.batches.insert(dot, (header, bytes));
        true
    }

    /// The batches that waited for `dot` and for nothing else, in order; those that still lack something wait on.
    pub(super) fn wake(&mut self, dot: Dot, vector: &VersionVector) -> Vec<(BatchHeader, Bytes)> {
        let mut ready = Vec::new();
        for waiter in self.waiting.remove(&dot).unwrap_or_default() {
            let Some((header, bytes)) = self.batches.remove(&waiter) else { continue };
            match header.missing(vector) {
                Some(missing) => {
                    self.waiting.entry(missing).or_default().push(waiter);
                    self.batches.insert(waiter, (header, bytes));
                }
                None => {
                    self.bytes = self.bytes.saturating_sub(cost(&header, &bytes));
                    ready.push((header, bytes));
                }
            }
        }
        ready
    }
}

fn cost(header: &BatchHeader, bytes: &Bytes) -> usize {
    bytes.len() + header.heads.len() * 56 + ENTRY_COST
}
