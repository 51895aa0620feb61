//! Returns the space of deleted rows to the file system.
//!
//! An engine reuses its free pages, but rarely shrinks its files. So the core tracks the size of the live rows: a job
//! counts them once, and each flush reports by how much they have changed. When they have shrunk to half of their peak,
//! a job rewrites the engine's files, and the checkpoint is renewed. A rewrite therefore copies no more bytes than were
//! deleted before it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use numax_store::{Generations, KvError, KvRead, total_footprint};

use super::Core;

/// Fewer deleted bytes are not worth the syncs of a rewrite.
pub(super) const MIN_DELETED_BYTES: u64 = 1 << 20;
/// The pause after a job, so that a queue that fills and drains is not rewritten with each flush.
const PAUSE_MS: u64 = 5_000;
/// The pause after a failure is at least this long, and at least [`RETRY_FACTOR`] times as long as the attempt.
const RETRY_MS: u64 = 60_000;
const RETRY_FACTOR: u64 = 10;

/// The size of the engine's live rows, as a [`footprint`](numax_store::footprint), and the state of the job.
#[derive(Debug, Default)]
pub(super) struct Reclaim {
    /// The size minus the growth that flushes have reported. None until the rows are counted.
    base_bytes: Option<i64>,
    /// The largest size since the files were written, or since the running job began.
    peak_bytes: u64,
    running: Option<Running>,
    retry_at_ms: u64,
}

/// The state of the core when a job began.
#[derive(Debug)]
struct Running {
    began_ms: u64,
    /// The job's result is void if a state transfer has replaced this generation of rows.
    generation: u64,
    growth_bytes: i64,
    peak_bytes: u64,
}

impl Reclaim {
    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// A state transfer has replaced the rows.
    pub(super) fn forget(&mut self) {
        (self.base_bytes, self.peak_bytes, self.retry_at_ms) = (None, 0, 0);
    }
}

fn is_worth_rewriting(live_bytes: u64, peak_bytes: u64) -> bool {
    peak_bytes.saturating_sub(live_bytes) >= live_bytes.max(MIN_DELETED_BYTES)
}

/// Counts the live rows, and rewrites the engine's files if enough was deleted. Runs beside the core.
pub struct ReclaimJob {
    generations: Arc<dyn Generations>,
    rows: Arc<dyn KvRead>,
    /// None if the rows were not counted before.
    peak_bytes: Option<u64>,
    closed: Arc<AtomicBool>,
}

/// The outcome of a [`ReclaimJob`] that could count the rows.
#[derive(Debug)]
pub struct Reclaimed {
    live_bytes: u64,
    peak_bytes: u64,
    /// None if no rewrite was needed.
    rewritten: Option<Result<(), KvError>>,
    is_checkpoint_larger: bool,
}

impl ReclaimJob {
    /// Runs it; blocks, long. Hand the result to [`Core::finish_reclaim`].
    ///
    /// # Errors
    /// When the rows cannot be read.
    pub fn run(self) -> Result<Reclaimed, KvError> {
        let Self { generations, rows, peak_bytes, closed } = self;
        let live_bytes = total_footprint(&*rows)?;
        // The view would keep the old files on the disk.
        drop(rows);
        // Only the files show what an earlier process has deleted. An engine takes up to twice the size of its rows.
        let peak_bytes = peak_bytes.unwrap_or_else(|| {
            let files = generations.file_bytes();
            files.rows.max(files.checkpoint) / 2
        });
        let rewritten = is_worth_rewriting(live_bytes, peak_bytes)
            .then(|| generations.rewrite(live_bytes, &|| closed.load(Ordering::Acquire)));
        let files = generations.file_bytes();
        Ok(Reclaimed {
            live_bytes,
            peak_bytes,
            rewritten,
            is_checkpoint_larger: files.checkpoint > files.rows,
        })
    }
}

impl Core {
    /// The size of the engine's live rows, once they are counted.
    pub(super) fn live_bytes(&self) -> Option<u64> {
        let bytes = self.reclaim.base_bytes?.saturating_add(self.flushed.growth_bytes);
        Some(u64::try_from(bytes).unwrap_or(0))
    }

    /// When a job should begin, if one is needed and nothing but time is in its way.
    pub(super) fn reclaim_at(&self) -> Option<u64> {
        let is_busy = self.reclaim.is_running()
            || self.compaction.is_running
            || self.saved.is_saving()
            || self.incoming.is_some();
        let is_failing = self.is_broken() || self.flush_failure().is_some() || self.now.shared.has_damage();
        if is_busy || is_failing || self.is_deterministic() {
            return None;
        }
        let is_needed = match self.live_bytes() {
            Some(live_bytes) => is_worth_rewriting(live_bytes, self.reclaim.peak_bytes),
            // An engine in memory has no files.
            None => self.now.shared.engine().disk_bytes() > 0,
        };
        is_needed.then_some(self.reclaim.retry_at_ms)
    }

    /// Records the size of the rows. To be called after each flush.
    pub(super) fn note_peak(&mut self) {
        self.reclaim.peak_bytes = self.reclaim.peak_bytes.max(self.live_bytes().unwrap_or(0));
    }

    /// Returns a job if one is due. No flush may be running.
    pub(super) fn begin_reclaim(&mut self, now_ms: u64) -> Option<ReclaimJob> {
        self.reclaim_at().filter(|at| *at <= now_ms)?;
        self.reclaim.retry_at_ms = now_ms.saturating_add(RETRY_MS);
        let live_bytes = self.live_bytes();
        if live_bytes.is_some_and(|bytes| bytes.saturating_mul(2) > self.generations.spare()) {
            // The job would read all rows, and then find no room for their copy.
            return None;
        }
        let rows = self.now.shared.engine().view();
        let rows = rows.inspect_err(|error| tracing::warn!(%error, "cannot measure the rows")).ok()?;
        let peak_bytes = std::mem::take(&mut self.reclaim.peak_bytes);
        self.reclaim.running = Some(Running {
            began_ms: now_ms,
            generation: self.now.shared.generation(),
            growth_bytes: self.flushed.growth_bytes,
            peak_bytes,
        });
        Some(ReclaimJob {
            generations: self.generations.clone(),
            rows: self.saved.until_closed(rows),
            peak_bytes: live_bytes.map(|_| peak_bytes),
            closed: self.saved.closed(),
        })
    }

    /// Records the outcome of a job.
    pub fn finish_reclaim(&mut self, result: Result<Reclaimed, KvError>, now_ms: u64) {
        let Some(running) = self.reclaim.running.take() else { return };
        if running.generation != self.now.shared.generation() {
            return;
        }
        let (peak_bytes, failure) = match result {
            Ok(Reclaimed { live_bytes, peak_bytes, rewritten, is_checkpoint_larger }) => {
                let counted = i64::try_from(live_bytes).unwrap_or(i64::MAX);
                self.reclaim.base_bytes = Some(counted.saturating_sub(running.growth_bytes));
                match rewritten {
                    Some(Ok(())) => {
                        tracing::debug!(live_bytes, "reclaimed the disk space of deleted rows");
                        if is_checkpoint_larger {
                            self.saved.renew();
                        }
                        (live_bytes, None)
                    }
                    other => (peak_bytes.max(live_bytes), other.and_then(Result::err)),
                }
            }
            Err(error) => (running.peak_bytes, Some(error)),
        };
        self.reclaim.peak_bytes = self.reclaim.peak_bytes.max(peak_bytes);
        let pause = match failure {
            None | Some(KvError::Closed) => PAUSE_MS,
            Some(error) => {
                tracing::warn!(%error, "cannot reclaim the disk space of deleted rows; trying again later");
                RETRY_MS.max(now_ms.saturating_sub(running.began_ms).saturating_mul(RETRY_FACTOR))
            }
        };
        self.reclaim.retry_at_ms = now_ms.saturating_add(pause);
    }
}
