//! The latest changes of one key.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use numax_crdt::{Batch, Dot, Key, Kind, RowName, VersionVector};
use numax_replica::at_rest::Rebuilder;
use numax_store_tools::value::{Value, is_in};

use crate::{HistoryError, Progress, Scope, Timeline, error::period, layered::Layered};

/// Bytes of the batches that wait in memory, because they may be among the latest.
const WINDOW_BYTES: usize = 32 << 20;
/// Batches that wait for each change that is wanted. Some change no value: a claim takes several, for example.
const WINDOW_FACTOR: usize = 3;
/// The most entries that a change names.
const MAX_ENTRIES: usize = 10;

/// Selects changes.
#[derive(Debug, Clone)]
pub struct ChangeFilter {
    /// The key.
    pub key: Key,
    /// The families.
    pub kinds: Vec<Kind>,
    /// No change before this time, in Unix milliseconds.
    pub from_ms: u64,
    /// How many of the latest changes are needed. Some more may be passed.
    pub limit: usize,
}

/// What one batch did to one value.
#[derive(Debug, Clone)]
pub struct Change {
    /// The batch, which names its node.
    pub batch: Dot,
    /// The batch's time in Unix milliseconds, by its writer's clock.
    pub time_ms: u64,
    /// The value's family.
    pub kind: Kind,
    /// The value afterwards. None if it was removed.
    pub value: Option<Value>,
    /// The first fields of a map, or elements of a set, that the batch wrote or removed.
    pub entries: Vec<Bytes>,
}

/// Describes the period that was searched.
#[derive(Debug, Clone, Default)]
pub struct Searched {
    /// Its start in Unix milliseconds.
    pub from_ms: u64,
    /// Whether it has earlier changes than those that were passed.
    pub more: bool,
    /// Warnings for the user.
    pub notes: Vec<String>,
}

impl Timeline {
    /// Passes the latest changes of a key, oldest first.
    ///
    /// # Errors
    /// There is no history, the filter starts in the future, or a file cannot be read.
    pub fn changes(
        &self,
        filter: &ChangeFilter,
        progress: Progress<'_>,
        visit: &mut dyn FnMut(Change),
    ) -> Result<Searched, HistoryError> {
        if filter.from_ms > self.latest_ms() {
            return Err(HistoryError::Future { at_ms: filter.from_ms, now_ms: self.now_ms });
        }
        let mut searched = Searched::default();
        let mut bases = Vec::new();
        for found in self.bases() {
            match found {
                Ok(found) => bases.extend(found),
                Err(error) => searched.notes.push(format!("earlier changes may be missing: {error}")),
            }
        }
        bases.sort_by_key(|base| base.time_ms());
        let first = bases.iter().rposition(|base| base.time_ms() < filter.from_ms).unwrap_or(0);
        let scope = Scope::Key(filter.key.clone());
        let mut listed = VersionVector::new();
        let mut start_ms = None;
        let mut gap_after_ms = None;
        let mut clock_note = None;
        for base in bases.iter().skip(first) {
            if gap_after_ms.is_some_and(|ms| base.time_ms() <= ms) {
                continue;
            }
            let Some(opened) = self.open(&**base, progress)? else { continue };
            start_ms.get_or_insert(opened.time_ms);
            searched.notes.extend(gap_after_ms.map(|ms| gap_note(ms, Some(opened.time_ms))));
            let rows = Rebuilder::new(Arc::new(Layered::new(opened.rows.clone(), &self.scratch)))?;
            let mut window =
                Window { filter, listed: &listed, rows, batches: VecDeque::new(), bytes: 0, more: false };
            let followed =
                self.follow((&**base, &opened), u64::MAX, &scope, progress, &mut |batch, bytes| {
                    window.push(batch, bytes)
                })?;
            searched.more |= window.more;
            while let Some((batch, _)) = window.batches.pop_front() {
                self.check_cancelled()?;
                window.show(&batch, visit)?;
            }
            listed.merge(&followed.cut.included);
            (gap_after_ms, clock_note) =
                (followed.gap_after_ms, self.clock_note(&followed.cut).or(clock_note));
            if gap_after_ms.is_none() {
                break;
            }
        }
        searched.notes.extend(gap_after_ms.map(|ms| gap_note(ms, None)).into_iter().chain(clock_note));
        searched.from_ms = start_ms.ok_or(HistoryError::NoHistory)?.max(filter.from_ms);
        Ok(searched)
    }
}

fn gap_note(from_ms: u64, to_ms: Option<u64>) -> String {
    format!("the history has a gap {}; changes of that period may be missing", period(from_ms, to_ms))
}

/// Holds the latest batches back, so that values are read only for those.
struct Window<'a> {
    filter: &'a ChangeFilter,
    /// The batches that were listed from an earlier base.
    listed: &'a VersionVector,
    rows: Rebuilder,
    /// In the order of their times, each with its size.
    batches: VecDeque<(Batch, usize)>,
    bytes: usize,
    /// Whether a change has left the window without being passed.
    more: bool,
}

impl Window<'_> {
    fn push(&mut self, mut batch: Batch, bytes: usize) -> Result<(), HistoryError> {
        // A file is shown by its manifest, which has a batch of its own.
        batch.ops.retain(|op| op.kind != Kind::BLOB_CHUNKS && self.filter.kinds.contains(&op.kind.public()));
        if batch.ops.is_empty() {
            return Ok(());
        }
        // The log has concurrent batches in the order of their arrival. With a wrong clock, a cause still comes first.
        let precedes = |(other, _): &(Batch, usize)| {
            other.hlc <= batch.hlc
                || other.origin == batch.origin
                || batch.ops.iter().any(|op| op.takes.contains(&other.dot()))
        };
        let place = self.batches.iter().rposition(precedes).map_or(0, |index| index + 1);
        self.batches.insert(place, (batch, bytes));
        self.bytes += bytes;
        while (self.batches.len() > self.filter.limit.saturating_mul(WINDOW_FACTOR)
            || self.bytes > WINDOW_BYTES)
            && let Some((oldest, bytes)) = self.batches.pop_front()
        {
            self.bytes -= bytes;
            self.more |= self.wants(&oldest);
            self.rows.apply(&oldest)?;
        }
        Ok(())
    }

    fn wants(&self, batch: &Batch) -> bool {
        batch.hlc.ms() >= self.filter.from_ms && !self.listed.covers(batch.dot())
    }

    /// Applies a batch, and passes what it did to each family.
    fn show(&mut self, batch: &Batch, visit: &mut dyn FnMut(Change)) -> Result<(), HistoryError> {
        if !self.wants(batch) {
            return Ok(self.rows.apply(batch)?);
        }
        let key = &self.filter.key;
        let time_ms = batch.hlc.ms();
        let touched =
            self.filter.kinds.iter().filter(|kind| batch.ops.iter().any(|op| op.kind.public() == **kind));
        let before = self.rows.view()?;
        let touched: Vec<_> = touched.map(|kind| (*kind, is_in(&before, *kind, key, time_ms))).collect();
        drop(before);
        self.rows.apply(batch)?;
        let after = self.rows.view()?;
        for (kind, existed) in touched {
            let value = is_in(&after, kind, key, time_ms)?
                .then(|| Value::of(&after, kind, key, time_ms))
                .transpose()?;
            if !existed? && value.is_none() {
                continue;
            }
            let named =
                batch.ops.iter().filter(|op| op.kind == kind && matches!(kind, Kind::Map | Kind::Set));
            let entries = named
                .filter_map(|op| if let RowName::Named(name) = &op.row { Some(name.clone()) } else { None });
            visit(Change {
                batch: batch.dot(),
                time_ms,
                kind,
                value,
                entries: entries.take(MAX_ENTRIES).collect(),
            });
        }
        Ok(())
    }
}
