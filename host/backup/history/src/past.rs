//! The state at a time, and the batches after it.

use std::{cmp::Reverse, sync::Arc};

use numax_crdt::names::time;
use numax_crdt::{Batch, VersionVector, batch::Skimmer};
use numax_replica::at_rest::{Rebuilder, StateView};
use numax_store_tools::store::Store;

use crate::{
    Base, HistoryError, Progress, Scope, Timeline,
    layered::Layered,
    timeline::{in_scope, read_segment},
};

/// The state of some keys at a time. The rows of other keys, and node-local rows, are those of its base.
pub struct Past {
    store: Store,
    scope: Scope,
    at_ms: u64,
    gap_after_ms: Option<u64>,
    notes: Vec<String>,
}

impl Past {
    /// The rows. They have no owner, as those of a snapshot that was just restored.
    #[must_use]
    pub fn rows(&self) -> &StateView {
        self.store.rows()
    }

    /// The rows for the tools. Values expire as they had at that time.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Exactly the batches that the state has.
    #[must_use]
    pub fn vector(&self) -> &VersionVector {
        self.store.vector()
    }

    /// Its time in Unix milliseconds.
    #[must_use]
    pub fn at_ms(&self) -> u64 {
        self.at_ms
    }

    /// The start of the next gap in the history, such as a state transfer. Nothing records when the batches of a gap were
    /// written, so the state lacks those among them that were written earlier and arrived late.
    #[must_use]
    pub fn transfer_after_ms(&self) -> Option<u64> {
        self.gap_after_ms
    }

    /// Warnings for the user.
    #[must_use]
    pub fn notes(&self) -> &[String] {
        &self.notes
    }
}

/// Why a base does not lead to a time.
enum Unfit {
    /// A restore has taken some of its batches from the datastore.
    Foreign,
    /// Its rows are newer than it was listed, as when the checkpoint was just replaced.
    StartsAt(u64),
    HoldsWriteOf(u64),
    GapAfter(u64),
}

impl Timeline {
    /// Refuses a time that is in the future or before every base, without reading the log.
    ///
    /// # Errors
    /// As [`state_at`](Self::state_at), which may still find a gap.
    pub fn check(&self, at_ms: u64) -> Result<(), HistoryError> {
        if at_ms > self.latest_ms() {
            return Err(HistoryError::Future { at_ms, now_ms: self.now_ms });
        }
        let mut start_ms = None;
        for bases in self.bases() {
            start_ms = bases?.iter().map(|base| base.time_ms()).chain(start_ms).min();
            if start_ms.is_some_and(|ms| ms <= at_ms) {
                return Ok(());
            }
        }
        Err(start_ms
            .map_or(HistoryError::NoHistory, |start_ms| HistoryError::BeforeHistory { at_ms, start_ms }))
    }

    /// The state at `at_ms`: a base before that time, and every batch up to it whose dependencies are all included.
    ///
    /// # Errors
    /// The time is outside the history or in a gap, or a file cannot be read.
    pub fn state_at(&self, at_ms: u64, scope: &Scope, progress: Progress<'_>) -> Result<Past, HistoryError> {
        self.find_state(at_ms, scope, None, progress)
    }

    /// The state of the same keys as `earlier`, at a later time. It is built on `earlier`, unless a newer base is closer.
    ///
    /// # Errors
    /// As [`state_at`](Self::state_at).
    pub fn state_after(
        &self,
        earlier: &Past,
        at_ms: u64,
        progress: Progress<'_>,
    ) -> Result<Past, HistoryError> {
        self.find_state(at_ms, &earlier.scope, Some(earlier), progress)
    }

    fn find_state(
        &self,
        at_ms: u64,
        scope: &Scope,
        earlier: Option<&Past>,
        progress: Progress<'_>,
    ) -> Result<Past, HistoryError> {
        if at_ms > self.latest_ms() {
            return Err(HistoryError::Future { at_ms, now_ms: self.now_ms });
        }
        let mut next_base_ms = None;
        let mut gap_after_ms = None;
        let mut written_ms = None;
        let mut failure = None;
        for bases in self.bases() {
            let mut bases = bases.unwrap_or_else(|error| {
                failure.get_or_insert(error);
                Vec::new()
            });
            bases.sort_by_key(|base| Reverse(base.time_ms()));
            for base in bases {
                if base.time_ms() > at_ms {
                    next_base_ms = next_base_ms.into_iter().chain([base.time_ms()]).min();
                    continue;
                }
                match self.state_from(&*base, at_ms, scope, earlier, progress)? {
                    Ok(past) => return Ok(past),
                    Err(Unfit::Foreign) => {}
                    Err(Unfit::StartsAt(ms)) => next_base_ms = next_base_ms.into_iter().chain([ms]).min(),
                    Err(Unfit::HoldsWriteOf(ms)) => written_ms = Some(ms),
                    // The older bases of this source lead to the same gap.
                    Err(Unfit::GapAfter(ms)) => {
                        gap_after_ms = gap_after_ms.max(Some(ms));
                        break;
                    }
                }
            }
        }
        Err(failure.unwrap_or(match (gap_after_ms, written_ms, next_base_ms) {
            (Some(from_ms), _, to_ms) => HistoryError::Gap { at_ms, from_ms, to_ms },
            (None, Some(written_ms), _) => HistoryError::ClockAhead { at_ms, written_ms },
            (None, None, Some(start_ms)) => HistoryError::BeforeHistory { at_ms, start_ms },
            (None, None, None) => HistoryError::NoHistory,
        }))
    }

    fn state_from(
        &self,
        base: &dyn Base,
        at_ms: u64,
        scope: &Scope,
        earlier: Option<&Past>,
        progress: Progress<'_>,
    ) -> Result<Result<Past, Unfit>, HistoryError> {
        if let Some(archived) = base.archived()
            && archived.to_ms < at_ms
            && (!archived.is_current || self.datastore.is_none())
        {
            return Ok(Err(Unfit::GapAfter(archived.to_ms)));
        }
        let Some(mut opened) = self.open(base, progress)? else { return Ok(Err(Unfit::Foreign)) };
        if opened.time_ms > at_ms {
            return Ok(Err(Unfit::StartsAt(opened.time_ms)));
        }
        if let Some(earlier) = earlier.filter(|earlier| earlier.vector().covers_vector(&opened.vector)) {
            (opened.rows, opened.applied) = (earlier.rows().shared_rows(), earlier.vector().clone());
        }
        let mut rows = Rebuilder::new(Arc::new(Layered::new(opened.rows.clone(), &self.scratch)))?;
        let followed =
            self.follow((base, &opened), at_ms, scope, progress, &mut |batch, _| Ok(rows.apply(&batch)?))?;
        let cut = followed.cut;
        let gap_after_ms = followed.gap_after_ms;
        if cut.base_ms > at_ms {
            return Ok(Err(Unfit::HoldsWriteOf(cut.base_ms)));
        }
        if let Some(ms) = gap_after_ms.filter(|ms| *ms < at_ms) {
            return Ok(Err(Unfit::GapAfter(ms)));
        }
        if earlier.is_some() && !cut.included.covers_vector(&opened.applied) {
            // The earlier state has a batch that this one must not have.
            return self.state_from(base, at_ms, scope, None, progress);
        }
        let mut notes = Vec::from_iter(self.clock_note(&cut));
        if cut.held_back > 0 {
            notes.push(format!(
                "writes that depend on a later-dated write are left out ({} batches); the nodes' clocks differed",
                cut.held_back
            ));
        }
        if let Some(ms) = gap_after_ms.filter(|_| self.datastore.is_some()) {
            notes.push(format!(
                "the history has a gap after {}; earlier writes that reached this node only in that gap are left out",
                time(ms)
            ));
        }
        rows.cover(&cut.included);
        Ok(Ok(Past {
            store: Store::past(rows.view()?, at_ms),
            scope: scope.clone(),
            at_ms,
            gap_after_ms,
            notes,
        }))
    }

    /// Passes every batch that `past` lacks and that touches the scope, in the order of the log, up to the log's end and
    /// across gaps. Operations outside the scope are removed.
    ///
    /// # Errors
    /// Those of `visit`, and when a file cannot be read.
    pub fn batches_after(
        &self,
        past: &Past,
        scope: &Scope,
        progress: Progress<'_>,
        visit: &mut dyn FnMut(&Batch) -> Result<(), HistoryError>,
    ) -> Result<(), HistoryError> {
        let mut seen = past.vector().clone();
        let mut skimmer = Skimmer::default();
        let mut take = |seen: &mut VersionVector, bytes: &[u8]| {
            self.check_cancelled()?;
            let (header, ops) = skimmer.read(bytes)?;
            if seen.covers(header.dot()) {
                return Ok(());
            }
            seen.set(header.origin, header.seq);
            in_scope(bytes, ops, scope)?.map_or(Ok(()), |batch| visit(&batch))
        };
        let log_reaches_back =
            self.segments_after(None).first().is_some_and(|first| seen.covers_vector(first.vector_before()));
        if !log_reaches_back {
            let mut bases: Vec<_> =
                self.bases().collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect();
            bases.retain(|base| {
                base.archived().is_some_and(|archived| archived.is_current || archived.to_ms >= past.at_ms)
            });
            bases.sort_by_key(|base| base.time_ms());
            let first = bases.iter().rposition(|base| base.time_ms() <= past.at_ms).unwrap_or(0);
            for base in bases.iter().skip(first) {
                let Some(archived) = base.archived().filter(|archived| !seen.covers_vector(&archived.vector))
                else {
                    continue;
                };
                base.read_archived(u64::MAX, progress, &mut |bytes| take(&mut seen, bytes))?;
                seen.merge(&archived.vector);
            }
        }
        let segments = self.segments_after(Some(&seen));
        segments
            .iter()
            .try_for_each(|segment| read_segment(segment, segments, progress, |bytes| take(&mut seen, bytes)))
    }
}
