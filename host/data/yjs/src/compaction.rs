//! Which segments a writer replaces by their union.
//!
//! A compaction is part of a batch, so nodes that cannot read segments end with the same rows. It removes only segments whose
//! content it writes again. Concurrent compactions can therefore duplicate content, but never lose any.

use std::cmp::Reverse;

use bytes::Bytes;
use numax_crdt::text::{Clocks, Deletes};

use crate::{
    RichDocument, RowChange,
    builder::Strip,
    segment::{Segment, Source},
    update::Update,
};

/// Segments are merged with others of their size class, so that a byte is rewritten only a few times.
const SIZE_CLASSES: [std::ops::Range<usize>; 3] = [0..1 << 10, 1 << 10..16 << 10, 16 << 10..256 << 10];
/// The number of segments at which a class is merged.
const FAN_IN: usize = 16;
/// Bytes of segments that are merged into one.
const MAX_MERGED: usize = 1 << 20;
/// Smaller segments are not rewritten for their waste, because their class is soon merged.
const MIN_REWRITTEN: usize = 1 << 10;

/// What the compactions of one batch may still use.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    /// Bytes of segments to read.
    pub read: usize,
    /// Bytes of segments to write.
    pub write: usize,
    /// Rows to write or remove.
    pub rows: usize,
}

impl RichDocument {
    /// Makes the next [`commit`](Self::commit) drop all deleted content, however little space that saves.
    pub fn erase_at_commit(&mut self) {
        self.must_erase = true;
    }

    /// Whether the next commit does that. It then needs a budget for the whole document.
    pub fn is_erasing(&self) -> bool {
        self.must_erase
    }

    /// Rewrites every segment that has deleted content.
    pub(crate) fn erase(&mut self, budget: &mut Budget) -> Vec<RowChange> {
        let deletes = Update::deletes_of(&self.updates());
        let has_deleted_content = |update: &Update| {
            let stripped = update.stripped(&deletes, &self.garbage, Strip::All);
            let own = update.runs.values().map(|run| &run.bytes);
            stripped.is_ok_and(|stripped| !own.eq(stripped.runs.values().map(|run| &run.bytes)))
        };
        let segments = self.segments.iter().filter(|(_, segment)| has_deleted_content(&segment.update));
        let ids: Vec<Bytes> = segments.map(|(id, _)| id.clone()).collect();
        let mut changes = Vec::new();
        for group in ids.chunks(FAN_IN) {
            changes.extend(self.merge(group, &deletes, Strip::All, budget).into_iter().flatten());
        }
        changes
    }

    pub(crate) fn compact(&mut self, budget: &mut Budget) -> Vec<RowChange> {
        let mut groups: Vec<Vec<Bytes>> =
            SIZE_CLASSES.iter().filter_map(|class| self.full_class(class, budget.rows / 4)).collect();
        let is_candidate = |segment: &Segment| {
            segment.size() >= MIN_REWRITTEN && (!segment.is_examined || segment.waste >= segment.size() / 4)
        };
        if groups.is_empty() && !self.segments.values().any(is_candidate) {
            return Vec::new();
        }
        let deletes = Update::deletes_of(&self.updates());
        let mut unread = budget.read;
        let candidates = self.segments.iter().filter(|(_, segment)| is_candidate(segment));
        let mut candidates: Vec<_> =
            candidates.map(|(id, segment)| (Reverse(segment.waste), id.clone(), segment.size())).collect();
        candidates.sort_unstable();
        for (_, id, size) in candidates {
            let Some(left) = unread.checked_sub(size) else { break };
            unread = left;
            groups.extend(self.examine(id, &deletes));
        }
        let mut changes = Vec::new();
        for group in groups {
            changes.extend(self.merge(&group, &deletes, Strip::IfSmaller, budget).into_iter().flatten());
        }
        changes
    }

    fn full_class(&self, class: &std::ops::Range<usize>, limit: usize) -> Option<Vec<Bytes>> {
        let members = || self.segments.iter().filter(|(_, segment)| class.contains(&segment.size()));
        let mut size = 0;
        let fitting = members().take(limit).take_while(|(_, segment)| {
            size += segment.size();
            size <= MAX_MERGED
        });
        (members().count() >= FAN_IN && limit > 1).then(|| fitting.map(|(id, _)| id.clone()).collect())
    }

    /// The group in which to rewrite a segment, if much of it is deleted or is also in another segment.
    fn examine(&mut self, id: Bytes, deletes: &Deletes) -> Option<Vec<Bytes>> {
        let segment = self.segments.get_mut(&id)?;
        segment.measure_waste(deletes, &self.garbage);
        segment.is_examined = true;
        // Less than the share that makes it a candidate, so that the next small deletion does not make it one again.
        if segment.waste >= segment.size() / 5 {
            return Some(vec![id]);
        }
        let (update, size) = self.segments.get(&id).map(|segment| (&segment.update, segment.size()))?;
        let half = update.bytes_of(&update.ids()) / 2;
        let mut others =
            self.segments.iter().filter(|(other, segment)| **other != id && segment.size() <= 4 * size);
        let (other, _) = others.find(|(_, other)| update.bytes_of(&other.update.ids()) > half)?;
        Some(vec![other.clone(), id])
    }

    /// Returns `None`, and changes no segment, if the group exceeds the budget or an earlier merge has taken a member.
    fn merge(
        &mut self,
        group: &[Bytes],
        deletes: &Deletes,
        strip: Strip,
        budget: &mut Budget,
    ) -> Option<Vec<RowChange>> {
        let mut changes = Vec::new();
        let mut updates = Vec::new();
        let mut size = 0;
        for id in group {
            let segment = self.segments.get(id)?;
            let removal = |(name, _)| RowChange { name, value: None, replaces: segment.row_bytes };
            changes.extend(segment.rows(id).into_iter().map(removal));
            updates.push(&segment.update);
            size += segment.size();
        }
        budget.read = budget.read.checked_sub(size)?;
        let union = Update::union(&updates, &Clocks::new()).ok()?;
        let stripped = union.stripped(deletes, &self.garbage, strip).ok()?;
        let (id, merged) = Segment::new(stripped, Source::Compaction);
        let rows = budget.rows.checked_sub(changes.len() + merged.rows(&id).len())?;
        *budget = Budget { write: budget.write.checked_sub(merged.size())?, rows, ..*budget };
        for id in group {
            self.segments.remove(id);
        }
        self.insert((id, merged), &mut changes);
        Some(changes)
    }
}
