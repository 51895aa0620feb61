//! When a document is searched for [`Garbage`].
//!
//! A sweep decodes the whole document. It runs once the edits since the last one add up to a share of the document's size, so
//! its cost is proportional to those edits.

use numax_crdt::text::{Clocks, Deletes};

use crate::{
    RichDocument, Update,
    builder::{STRUCT_OVERHEAD, Strip},
    garbage::Garbage,
    segment::Segment,
};

/// A sweep is due when the inserted and deleted bytes reach the document's size divided by this.
const SWEEP_DIVISOR: usize = 8;

impl RichDocument {
    fn is_sweep_due(&self) -> bool {
        self.unswept > 0 && self.unswept >= self.size() / SWEEP_DIVISOR
    }

    /// Counts the edits in a segment that was read from storage and is not in the document yet.
    pub(crate) fn count_loaded(&mut self, segment: &Segment) {
        if self.is_sweep_due() {
            self.unswept += segment.size();
        } else if let Ok(news) = self.news(&segment.update) {
            self.unswept += news.size() + self.freed_by(&news.deletes);
        }
    }

    /// Counts the edits of the open turn.
    pub(crate) fn count_written(&mut self) {
        let published = self.published.iter().map(|piece| &piece.segment.update);
        let edits: Vec<_> = published.chain([&self.written]).collect();
        let deletes = Update::deletes_of(&edits);
        self.unswept += edits.iter().map(|update| update.size()).sum::<usize>();
        self.unswept += STRUCT_OVERHEAD * self.garbage.tombstones_in(&deletes);
        for segment in self.segments.values_mut() {
            let freed = segment.update.bytes_of(&deletes);
            segment.waste += freed;
            self.unswept += freed;
        }
    }

    /// About how many bytes new deletions free.
    pub(crate) fn freed_by(&self, deletes: &Deletes) -> usize {
        let named: usize = self.updates().iter().map(|update| update.bytes_of(deletes)).sum();
        named + STRUCT_OVERHEAD * self.garbage.tombstones_in(deletes)
    }

    /// Finds the garbage, and measures the waste of each segment. Returns whether that was due.
    pub(crate) fn sweep_if_due(&mut self) -> bool {
        if !self.is_sweep_due() {
            return false;
        }
        self.unswept = 0;
        // A damaged segment is reported by the call that needs its content.
        let Ok(all) = Update::union(&self.updates(), &Clocks::new()) else { return false };
        let Ok(garbage) = Garbage::of(&all) else { return false };
        self.segments.values_mut().for_each(|segment| segment.measure_waste(&all.deletes, &garbage));
        self.garbage = garbage;
        true
    }

    /// Measures the segments that a turn has added after its sweep. An editor that keeps its history sends garbage of its own.
    pub(crate) fn measure_new_segments(&mut self) {
        let deletes = Update::deletes_of(&self.updates());
        for segment in self.segments.values_mut().filter(|it| !it.is_examined && it.waste == 0) {
            segment.measure_waste(&deletes, &self.garbage);
        }
    }
}

impl Segment {
    /// Sets `waste` to the bytes that a compaction would save.
    pub(crate) fn measure_waste(&mut self, deletes: &Deletes, garbage: &Garbage) {
        let stripped = self.update.stripped(deletes, garbage, Strip::IfSmaller);
        self.waste = stripped.map_or(0, |stripped| self.update.size().saturating_sub(stripped.size()));
    }
}
