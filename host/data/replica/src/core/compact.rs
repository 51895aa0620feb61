//! Shrinks the engine's files in place when the disk is full.
//!
//! A [rewrite](super::reclaim) needs room for a copy of the live rows, which a full disk lacks. A compaction needs none, but reads
//! wait for it. So it runs only after a write was refused for lack of space, and again only after more rows were deleted.

use std::sync::Arc;

use numax_store::{KvBackend, KvError};

use super::{Core, reclaim::MIN_DELETED_BYTES};

/// How long the rows must have stopped shrinking, so that one compaction covers a whole series of deletions.
const SETTLE_MS: u64 = 500;
/// The pause after a compaction that could not run.
const RETRY_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(super) struct Compaction {
    pub is_running: bool,
    /// The number of refused writes when the last compaction ended.
    refusals: u64,
    /// By how much the rows have shrunk since then. None before the first, because an earlier process may have deleted rows.
    deleted_bytes: Option<u64>,
    /// The engine's growth after the last flush.
    growth_bytes: i64,
    not_before_ms: u64,
}

/// Compacts the engine's files, beside the core.
pub struct CompactJob(Arc<dyn KvBackend>);

impl CompactJob {
    /// Runs it; blocks, long. Hand the result to [`Core::finish_compaction`].
    ///
    /// # Errors
    /// See [`KvBackend::compact`].
    pub fn run(self) -> Result<(), KvError> {
        self.0.compact()
    }
}

impl Core {
    /// Records whether the rows have shrunk. To be called after each flush.
    pub(super) fn note_deletions(&mut self, now_ms: u64) {
        let state = &mut self.compaction;
        let growth_bytes = self.flushed.growth_bytes;
        let before = std::mem::replace(&mut state.growth_bytes, growth_bytes);
        if growth_bytes < before {
            state.deleted_bytes =
                state.deleted_bytes.map(|bytes| bytes.saturating_add(before.abs_diff(growth_bytes)));
            state.not_before_ms = state.not_before_ms.max(now_ms.saturating_add(SETTLE_MS));
        }
    }

    /// When a compaction should begin, if one is needed and only time is in its way.
    pub(super) fn compact_at(&self) -> Option<u64> {
        let state = &self.compaction;
        let is_needed = self.low.refusals > state.refusals
            && state.deleted_bytes.is_none_or(|bytes| bytes >= MIN_DELETED_BYTES);
        let is_busy = state.is_running || self.reclaim.is_running() || self.saved.is_saving();
        let is_failing = self.is_broken() || self.now.shared.has_damage();
        (is_needed && !is_busy && !is_failing && !self.is_deterministic()).then_some(state.not_before_ms)
    }

    /// Returns a job if one is due.
    pub(super) fn begin_compaction(&mut self, now_ms: u64) -> Option<CompactJob> {
        self.compact_at().filter(|at| *at <= now_ms)?;
        self.compaction.is_running = true;
        Some(CompactJob(self.now.shared.engine()))
    }

    /// Records the outcome of a job.
    pub fn finish_compaction(&mut self, result: Result<(), KvError>, now_ms: u64) {
        let state = &mut self.compaction;
        state.is_running = false;
        match result {
            Ok(()) => {
                (state.refusals, state.deleted_bytes) = (self.low.refusals, Some(0));
                self.saved.retry();
            }
            // The node has already reported the full disk, and the next flush reports a failed engine.
            Err(error) => {
                tracing::debug!(%error, "cannot compact the rows; trying again later");
                state.not_before_ms = now_ms.saturating_add(RETRY_MS);
            }
        }
    }
}
