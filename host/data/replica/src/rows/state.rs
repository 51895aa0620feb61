//! The rows in memory.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    cache::Cache,
    layer::Layers,
    name,
    origins::Origins,
    overlay::{Cell, Overlay},
    ranges::RangeCache,
};

/// What a row in the cache costs besides its bytes: two hash entries' worth of words, roughly measured.
const ROW_COST: usize = 128;

/// Bytes above which a chunk of a file is not cached. One large file would otherwise evict all other rows.
const MAX_CACHED_CHUNK: usize = 16 << 10;

/// What lies in front of the engine.
#[derive(Default)]
pub(crate) struct State {
    /// What undecided proposals would make of the rows below. It changes in one step with them.
    pub(crate) layers: Layers,
    /// Rows committed since the last freeze.
    pub(crate) active: Overlay,
    /// Rows on their way to the engine.
    pub(crate) frozen: Option<Arc<Overlay>>,
    pub(super) cache: Cache<Cell>,
    pub(crate) ranges: RangeCache,
    pub(crate) origins: Origins,
    /// Counts the times that frozen rows were dropped: what was read from the engine is cached only within one epoch,
    /// because only then everything newer is in an overlay.
    pub(crate) epoch: u64,
    /// Frozen rows are being moved to the caches: nothing that a reader loaded may get there now.
    pub(super) caching: bool,
}

impl State {
    /// Bytes of the rows that the engine does not hold yet. Under long keys they are many times those of their log.
    pub(crate) fn overlay_bytes(&self) -> u64 {
        self.active.bytes() + self.frozen.as_ref().map_or(0, |frozen| frozen.bytes())
    }

    /// The part of those bytes that are chunks of files.
    pub(crate) fn chunk_bytes(&self) -> usize {
        self.active.chunk_bytes + self.frozen.as_ref().map_or(0, |frozen| frozen.chunk_bytes)
    }

    /// The row as far as it is in memory; none when only the engine knows.
    pub(crate) fn get(&self, row: &[u8]) -> Option<Cell> {
        if let Some(cell) = self.active.get(row) {
            return Some(cell.clone());
        }
        if let Some(cell) = self.frozen.as_ref().and_then(|frozen| frozen.get(row)) {
            return Some(cell.clone());
        }
        if let Some(cell) = self.cache.get(row) {
            return Some(cell.clone());
        }
        let prefix = row.get(..name::value_prefix_len(row)?)?;
        self.ranges.get(prefix, row)
    }

    /// Keeps a row that the engine has.
    pub(crate) fn keep(&mut self, row: &Bytes, cell: &Cell) {
        let cost = row.len() + cell.as_ref().map_or(0, Bytes::len) + ROW_COST;
        // The cache drops an entry that costs more than it can hold.
        let cost = if cost > MAX_CACHED_CHUNK && name::is_chunk(row) { usize::MAX } else { cost };
        let change = |old: &mut Cell| {
            old.clone_from(cell);
            cost
        };
        if !self.cache.change(row, change) {
            self.cache.put(row, cell.clone(), cost);
        }
    }
}
