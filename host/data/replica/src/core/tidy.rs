//! Trims the log.
//!
//! The log is kept up to its budget, whatever peers have. Before segments are removed the node copies its rows, as a
//! checkpoint: from it and the log after it rows can be rebuilt. Rows that never were in the log, those of a state
//! transfer or a snapshot, get one at once.
//!
//! Where a second try finds no room for the copy either, the last checkpoint goes first; and where not even one fits, the rows are only
//! verified. A log that waited for room would take the last of it, and nothing could be written or removed ever again.

use parking_lot::Mutex;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use bytes::Bytes;
use numax_crdt::VersionVector;
use numax_store::{Between, Generations, KvError, KvRead, Table};

use super::{Core, give::Checked};
use crate::{
    error::ROWS_LOST,
    planted::Planted,
    rows::{
        notes::{Known, Notes},
        sum,
    },
};

/// Time before a checkpoint that failed is tried again. Each try reads all rows, and may take the disk's last room.
const RETRY_MS: u64 = 60_000;

/// Spare bytes below which writers are [slowed](crate::Reader::scarcity) in proportion during a state transfer, and by how much at most.
const SCARCE: u64 = 256 << 20;
const MAX_SCARCITY: u64 = 64;

/// Spare bytes with which the largest batch is still taken.
const LAST_ROOM: u64 = 16 << 20;

/// Bytes by which a [hold](Core::hold_log) may keep the log above its budget. This covers a slow reader, and bounds the disk space
/// that a stalled one takes.
const MAX_HELD: u64 = 1 << 30;

/// What a checkpoint includes, and its log position; none if there is no checkpoint.
type Includes = Result<Option<(VersionVector, u64)>, KvError>;
type Found = Arc<Mutex<Option<Includes>>>;

/// The checkpoint of the rows.
#[derive(Debug, Default)]
pub(super) struct Saved {
    /// The log position that it includes; none while that is not known, or if the log does not continue from there.
    position: Option<u64>,
    looked: bool,
    /// What the last job has left. To open a checkpoint can take seconds, for which the core would keep all writers waiting.
    found: Found,
    saving: bool,
    /// The log position of the rows that are being copied, while they count.
    begun: Option<u64>,
    /// That of rows which were verified, and of which no copy has fitted.
    verified: Option<u64>,
    /// The last one has not fitted, and is still wanted.
    is_overdue: bool,
    /// It holds rows that were deleted since, so a new one is wanted however short the log is.
    is_oversized: bool,
    /// The log grows into the room of the next one.
    is_crowded: bool,
    /// No copy begins before this time.
    rests: u64,
    /// The log position from which a reader has not copied the log yet.
    pub hold: Option<u64>,
    /// The log before this position is too old to keep.
    pub expired: u64,
    /// Ends a copy that is being made.
    stop: Arc<AtomicBool>,
}

impl Saved {
    /// After a state transfer: its rows are neither in the checkpoint nor in the log.
    pub(super) fn forget(&mut self) {
        (self.position, self.looked, self.rests) = (None, true, 0);
        (self.begun, self.verified) = (None, None);
    }

    /// Asks for a new checkpoint, to free the space of deleted rows.
    pub(super) fn renew(&mut self) {
        self.is_oversized = true;
    }

    /// Space was freed, so a checkpoint that did not fit is tried again at once.
    pub(super) fn retry(&mut self) {
        self.rests = 0;
    }

    /// Whether a checkpoint is being made.
    pub(super) fn is_saving(&self) -> bool {
        self.saving
    }

    /// Whether a log that lacks room is about to be trimmed, which a state transfer would prevent.
    pub(super) fn makes_room(&self) -> bool {
        self.is_crowded && (self.saving || !self.looked)
    }

    /// When to look again whether a checkpoint fits, also if nothing is written.
    pub(super) fn next_look(&self, now_ms: u64) -> Option<u64> {
        (self.is_overdue || self.is_oversized || self.verified.is_some())
            .then_some(now_ms.saturating_add(RETRY_MS))
    }

    /// Rows for a long read, which must not keep the datastore from closing.
    pub(super) fn until_closed(&self, rows: Arc<dyn KvRead>) -> Arc<dyn KvRead> {
        Arc::new(UntilClosed { rows, closed: self.stop.clone() })
    }

    /// A flag that is set when the datastore is closed.
    pub(super) fn closed(&self) -> Arc<AtomicBool> {
        self.stop.clone()
    }

    /// The datastore is closed: a copy that is being made ends soon, and counts for nothing.
    pub(super) fn stop(&self) {
        self.stop.store(true, Ordering::Release);
    }
}

/// Rows that can be read until the datastore is closed.
struct UntilClosed {
    rows: Arc<dyn KvRead>,
    closed: Arc<AtomicBool>,
}

impl UntilClosed {
    fn rows(&self) -> Result<&dyn KvRead, KvError> {
        if self.closed.load(Ordering::Acquire) { Err(KvError::Closed) } else { Ok(&*self.rows) }
    }
}

impl KvRead for UntilClosed {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.rows()?.get(table, key)
    }

    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        self.rows()?.scan(table, keys, back, limit)
    }
}

/// Copies the rows, beside the core.
pub struct SaveJob {
    generations: Arc<dyn Generations>,
    rows: Arc<dyn KvRead>,
    /// Where to report lost rows; none for a planted bug.
    checked: Option<Arc<Mutex<Checked>>>,
    /// The last checkpoint may make room for it.
    instead: bool,
    found: Found,
}

impl SaveJob {
    /// Runs it; blocks, long. Hand the result to [`Core::finish_save`].
    ///
    /// # Errors
    /// The engines', and when rows are lost: then the last checkpoint and the log still have them.
    pub fn run(self) -> Result<(), KvError> {
        let saved = self.save();
        if !matches!(saved, Err(KvError::Closed)) {
            let includes = includes(&*self.generations);
            *self.found.lock() = Some(includes);
        }
        saved
    }

    fn save(&self) -> Result<(), KvError> {
        let notes = Notes::load(&*self.rows)?;
        if notes.node.is_none() {
            // Restored rows that were not flushed yet: opening a copy of them would restart the log.
            return Err(KvError::Closed);
        }
        let save = || match self.instead {
            true => self.generations.save_instead(&*self.rows),
            false => self.generations.save(&*self.rows),
        };
        let Some(checked) = &self.checked else { return save() };
        let saved = sum::of_all(&*self.rows).and_then(|sum| match sum == notes.sum {
            // This reads node-local rows too, which are in no checksum.
            true => save(),
            false => Err(KvError::Corrupt { detail: ROWS_LOST.to_string() }),
        });
        if matches!(saved, Err(KvError::Corrupt { .. })) {
            *checked.lock() = Checked::Lost;
        }
        saved
    }
}

fn includes(generations: &dyn Generations) -> Includes {
    let Some(copy) = generations.saved()? else { return Ok(None) };
    Ok(Some((Known::load(&*copy)?.vector, Notes::load(&*copy)?.position)))
}

impl Core {
    /// The log position that the checkpoint includes, if the log continues from there.
    fn saved_position(&self) -> Result<Option<u64>, KvError> {
        let found = self.saved.found.lock().take();
        let includes = found.unwrap_or_else(|| includes(&*self.generations))?;
        Ok(includes
            .and_then(|(vector, position)| vector.covers_vector(&self.now.unlogged).then_some(position)))
    }

    /// Keeps the log from a position on, for a reader that has yet to copy it. `None` releases the log. The hold is ignored while it
    /// would keep more than 1 GiB beyond the budget, or more than the disk has room for, but never for [age](Self::expire_log).
    pub fn hold_log(&mut self, from: Option<u64>) {
        self.saved.hold = from;
    }

    /// Trims the log, and closes unused views; to be called regularly. Returns the checkpoint to make before more can
    /// be trimmed.
    pub fn tidy(&mut self, now_ms: u64) -> Option<SaveJob> {
        self.giving.tidy(now_ms);
        let is_lost = self.giving.has_lost_rows() && self.incoming.is_none();
        if (is_lost || self.now.shared.has_damage() && !self.is_distrusted())
            && let Err(error) = self.distrust()
        {
            tracing::warn!(%error, "a state transfer cannot be started");
        }
        let bytes = self.log.bytes();
        let (room, copy_fits) = self.room();
        self.saved.is_crowded = bytes.saturating_sub(self.config.segment_bytes) > room / 2;
        self.note_crowding();
        let is_stuck = self.saved.is_crowded && self.incoming.is_some();
        let spare = if is_stuck { self.generations.spare().max(1) } else { u64::MAX };
        self.now.shared.set_scarcity((SCARCE / spare).clamp(1, MAX_SCARCITY));
        let is_short = bytes <= self.config.op_log_budget.saturating_add(self.config.segment_bytes);
        let expired = self.expired_boundary();
        let is_fine = is_short && !self.saved.is_crowded && expired.is_none();
        if self.is_broken() || is_fine && !self.wants_checkpoint(copy_fits) {
            self.saved.is_overdue = false;
            return None;
        }
        // Rows under one long key share it in the files, which can then be far smaller than the rows.
        let rows = self.live_bytes().unwrap_or(u64::MAX).min(self.now.shared.engine().disk_bytes());
        let budget = self.config.op_log_budget.max(rows);
        if let Some(incoming) = &mut self.incoming {
            // A transfer needs the batches that came since it began. It must not fill the disk with them, unless it replaces
            // lost rows, which need the log anyway.
            let stands = incoming.log_since_progress(self.log.end())
                > budget.saturating_add(self.config.segment_bytes);
            let is_disk_full = spare < LAST_ROOM.min(bytes / 4);
            if self.is_distrusted() || !stands && !is_disk_full {
                return None;
            }
            let why = if stands { "is making no progress" } else { "leaves no disk space for the log" };
            tracing::warn!("the state transfer {why}; restarting it");
            self.abandon_transfer();
        }
        if !self.saved.looked {
            self.saved.looked = true;
            self.saved.position = self.saved_position().unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot read the checkpoint of the rows; creating a new one");
                None
            });
            if self.saved.position.is_some() {
                self.saved.rests = 0;
            }
        }
        let mut budget = budget.min(room / 2);
        let mut until = self.flushed.durable.min(self.saved.position.max(self.saved.verified).unwrap_or(0));
        if let Some(hold) = self.saved.hold
            && let held = self.log.end().saturating_sub(hold)
            && held <= budget.saturating_add(MAX_HELD).min(room / 2)
        {
            (budget, until) = (budget.max(held), until.min(hold));
        }
        let bare = self.config.has_bug(Planted::BareTrim);
        let by_age = self.log.trim(until.min(expired.unwrap_or(0)), 0, bare);
        if let Err(error) = by_age.and_then(|_| self.log.trim(until, budget, bare)) {
            tracing::warn!(%error, "the log cannot be trimmed");
            return None;
        }
        let is_enough = self.log.bytes() <= budget.saturating_add(self.config.segment_bytes)
            || self.saved.position.max(self.saved.verified) >= Some(self.log.end());
        let is_outdated = self.saved.position.max(self.saved.verified) < expired;
        let is_wanted = !is_enough || is_outdated || self.wants_checkpoint(copy_fits);
        self.saved.is_overdue &= is_wanted;
        if !is_wanted || self.saved.saving || self.compaction.is_running || now_ms < self.saved.rests {
            return None;
        }
        let rows = self.now.shared.engine().view();
        let rows = rows.inspect_err(|error| tracing::warn!(%error, "the rows cannot be copied")).ok()?;
        (self.saved.saving, self.saved.rests) = (true, now_ms.saturating_add(RETRY_MS));
        self.saved.begun = Some(self.flushed.included);
        let rows = self.saved.until_closed(rows);
        let checked = (!self.config.has_bug(Planted::Unchecked)).then(|| self.giving.checked.clone());
        let instead = self.saved.is_overdue || self.saved.verified.is_some();
        self.saved.found = Found::default();
        Some(SaveJob {
            generations: self.generations.clone(),
            rows,
            checked,
            instead,
            found: self.saved.found.clone(),
        })
    }

    /// Bytes that the disk has for the log, of which it keeps half: the rest is for what is written during a checkpoint. And whether a
    /// copy of the rows fits now. The log leaves that its room, unless it would have so little that rows were copied all the time.
    fn room(&self) -> (u64, bool) {
        if self.log.bytes() <= self.config.segment_bytes && self.saved.verified.is_none() {
            return (u64::MAX, true);
        }
        let spare = self.generations.spare();
        let files = self.now.shared.engine().disk_bytes();
        // A copy has no free pages, and an engine takes up to twice the size of its rows.
        let rows = self.live_bytes().map_or(files, |live| files.min(live.saturating_mul(2)));
        let all = spare.saturating_add(self.log.bytes());
        (all.saturating_sub(rows).max(all / 4), rows <= spare)
    }

    /// Whether a checkpoint is needed for another reason than the size of the log.
    fn wants_checkpoint(&self, copy_fits: bool) -> bool {
        self.saved.is_oversized || self.lacks_checkpoint(copy_fits)
    }

    /// Whether rows cannot be rebuilt, and it is worth a try.
    fn lacks_checkpoint(&self, copy_fits: bool) -> bool {
        let has_everything = self.log.first() == 0 && self.now.unlogged.is_empty();
        self.saved.position.is_none() && !has_everything && (copy_fits || self.saved.verified.is_none())
    }

    /// Sets [`Reader::is_crowded`](crate::Reader::is_crowded).
    pub(super) fn note_crowding(&self) {
        self.now.shared.set_crowded(self.saved.is_crowded || self.is_far_ahead());
    }

    /// Whether the log is half as far ahead of the engine as it may be.
    pub(super) fn is_far_ahead(&self) -> bool {
        self.lag_bytes() > self.config.max_lag_bytes / 2
    }

    /// Records the outcome of a copy.
    pub fn finish_save(&mut self, result: Result<(), KvError>) {
        self.saved.saving = false;
        self.saved.is_oversized &= !matches!(result, Ok(()) | Err(KvError::NoCheckpoint));
        self.saved.is_overdue = matches!(result, Err(KvError::Low { .. }));
        match result {
            // The rows may have been replaced meanwhile: check again whether the log continues from the checkpoint.
            Ok(()) => (self.saved.looked, self.saved.verified) = (false, None),
            Err(KvError::Closed) => {}
            Err(error @ KvError::NoCheckpoint) => {
                tracing::warn!(
                    "{error}. Until then, damaged rows can be recovered only from peers or a snapshot"
                );
                (self.saved.position, self.saved.verified) = (None, self.saved.begun);
            }
            Err(error) => {
                // The last one may have made room for it.
                self.saved.position = self.saved_position().unwrap_or_default();
                tracing::warn!(%error, "cannot create a checkpoint of the rows; keeping the log until the next attempt")
            }
        }
    }
}
