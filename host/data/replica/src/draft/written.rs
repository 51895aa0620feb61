//! Which values and rows an open turn has written.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{Key, Kind, family::HEAD};

use super::{Draft, DraftError, WriterId, tracked::Snapshot};

/// What a draft had written at some time. See [`Draft::written_since`]. The default is an empty draft.
#[derive(Debug, Default)]
pub struct WriteMark {
    writer: WriterId,
    counters: Snapshot<(u64, u64)>,
    values: Snapshot<BTreeMap<Bytes, Option<Bytes>>>,
}

impl Draft {
    /// The writer id that this draft's batches carry.
    pub fn writer(&self) -> WriterId {
        self.writer
    }

    /// The replicated values that this draft has written to or removed from, except documents.
    pub fn written(&self) -> impl Iterator<Item = (Kind, &Key)> {
        self.counters.keys().chain(self.values.keys()).map(|(kind, key)| (*kind, key))
    }

    /// Whether this draft has written to or removed this row of a value. Without a name, any row counts.
    pub fn has_written(&self, kind: Kind, key: &Key, row: Option<&[u8]>) -> bool {
        let writes = self.writes(kind, key);
        row.map_or(!writes.is_empty(), |row| writes.contains_key(row))
            || self.counters.contains_key(&(kind, key.clone()))
    }

    /// Whether this turn or any batch has changed a counter. One that nobody has changed also reads as 0.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn counter_was_written(&self, kind: Kind, key: &Key) -> Result<bool, DraftError> {
        let is_own = self.counters.contains_key(&(kind, key.clone()));
        Ok(is_own || self.committed(kind, key, |rows| Ok(rows.get(HEAD)?.is_some()))?)
    }

    /// Passes each row that this draft writes differently than `mark` says, and then updates the mark. That includes rows that
    /// only the mark has. If the mark is from another writer, all rows differ. The row of a counter or register has an empty name.
    pub fn written_since(&mut self, mark: &mut WriteMark, mut changed: impl FnMut(Kind, &Key, &[u8])) {
        let is_same_writer = std::mem::replace(&mut mark.writer, self.writer) == self.writer;
        for name in self.counters.outdated(&mut mark.counters) {
            let old = mark.counters.writes.remove(&name);
            let new = self.counters.get(&name).copied();
            if old != new || !is_same_writer {
                changed(name.0, &name.1, &[]);
            }
            mark.counters.writes.extend(new.map(|count| (name, count)));
        }

        // The mark keeps its values alive, so an equal address means equal bytes. Comparing the bytes would take far longer.
        let address = |put: &Option<Bytes>| put.as_deref().map(<[u8]>::as_ptr_range);
        for name in self.values.outdated(&mut mark.values) {
            let (kind, key) = &name;
            let new = self.writes(*kind, key);
            let mut marked = mark.values.writes.remove(&name).unwrap_or_default();
            for (row, _) in marked.extract_if(.., |row, _| !new.contains_key(row)) {
                changed(*kind, key, &row);
            }
            for (row, write) in new {
                if !(is_same_writer && marked.get(row).is_some_and(|old| address(old) == address(&write.put)))
                {
                    changed(*kind, key, row);
                    marked.insert(row.clone(), write.put.clone());
                }
            }
            if !marked.is_empty() {
                mark.values.writes.insert(name, marked);
            }
        }
    }
}
