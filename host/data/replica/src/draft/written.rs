//! Which values and rows an open turn has written.

use std::cmp::Ordering;

use bytes::Bytes;
use numax_crdt::{Key, Kind, family::HEAD};

use super::{Draft, DraftError, WriterId};

/// What a draft had written at some time. See [`Draft::written_since`]. The default is an empty draft.
#[derive(Debug, Default)]
pub struct WriteMark {
    writer: WriterId,
    counters: Vec<Marked<(u64, u64)>>,
    rows: Vec<Marked<Option<Bytes>>>,
}

#[derive(Debug)]
struct Marked<W> {
    kind: Kind,
    key: Key,
    row: Bytes,
    write: W,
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
    pub fn written_since(&self, mark: &mut WriteMark, mut changed: impl FnMut(Kind, &Key, &[u8])) {
        static NO_NAME: Bytes = Bytes::new();
        let is_same_writer = std::mem::replace(&mut mark.writer, self.writer) == self.writer;
        let counters = self.counters.iter().map(|((kind, key), count)| (*kind, key, &NO_NAME, count));
        update(&mut mark.counters, counters, |a, b| is_same_writer && a == b, &mut changed);

        let rows = self.values.iter().flat_map(|((kind, key), writes)| {
            writes.iter().map(move |(row, write)| (*kind, key, row, &write.put))
        });
        // The mark keeps its values alive, so an equal address means equal bytes. Comparing the bytes would take far longer.
        let address = |put: &Option<Bytes>| put.as_deref().map(<[u8]>::as_ptr_range);
        update(&mut mark.rows, rows, |a, b| is_same_writer && address(a) == address(b), &mut changed);
    }
}

/// Makes `marked` equal to `current`, and reports the differences. Both are sorted.
fn update<'a, W: Clone + 'a>(
    marked: &mut Vec<Marked<W>>,
    current: impl Iterator<Item = (Kind, &'a Key, &'a Bytes, &'a W)>,
    is_same: impl Fn(&W, &W) -> bool,
    changed: &mut impl FnMut(Kind, &Key, &[u8]),
) {
    let capacity = marked.len() + 16;
    let mut before = std::mem::replace(marked, Vec::with_capacity(capacity)).into_iter();
    for (kind, key, row, write) in current {
        let mut unchanged = None;
        while let Some(old) = before.as_slice().first() {
            match (old.kind, &old.key, &old.row).cmp(&(kind, key, row)) {
                Ordering::Less => changed(old.kind, &old.key, &old.row),
                Ordering::Equal => {
                    unchanged = before.next().filter(|old| is_same(&old.write, write));
                    break;
                }
                Ordering::Greater => break,
            }
            before.next();
        }
        marked.push(unchanged.unwrap_or_else(|| {
            changed(kind, key, row);
            Marked { kind, key: key.clone(), row: row.clone(), write: write.clone() }
        }));
    }
    for old in before {
        changed(old.kind, &old.key, &old.row);
    }
}
