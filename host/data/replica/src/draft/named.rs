//! The rows of the [`Kind::Other`] families, which other crates give a meaning: expiring values, claims and files.
//!
//! A key has rows, ordered by name. A row holds every write that no later batch has removed, so it has several only after
//! concurrent writes. The visible one has the greatest time. A removal names the writes that it has seen, and a concurrent write
//! survives it. A row without writes and a key without rows take no storage.

use bytes::Bytes;
use numax_crdt::{
    Dot, Key, Kind, Range, Write,
    family::{entries, named},
    limits::{MAX_FIELD, MAX_VALUE},
};

use super::{Draft, DraftError, Page, RowWrite, Takes, batch::amount, both, within};

/// Refuses the built-in families, whose rows have rules of their own.
fn check(kind: Kind, name: &[u8]) -> Result<(), DraftError> {
    if !matches!(kind, Kind::Other(_)) {
        return Err(DraftError::Invalid(format!("the family {kind} has no named rows")));
    }
    within("row name", name, MAX_FIELD)
}

impl Draft {
    /// The visible value of a row, with this turn's writes.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here.
    pub fn named_get(&self, kind: Kind, key: &Key, name: &[u8]) -> Result<Option<Bytes>, DraftError> {
        check(kind, name)?;
        self.row_get(kind, key, name)
    }

    /// All committed writes of a row, the visible one first. This turn's writes and removals are not included.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn named_writes(&self, kind: Kind, key: &Key, name: &[u8]) -> Result<Vec<Write>, DraftError> {
        check(kind, name)?;
        self.row_writes(kind, key, name)
    }

    /// The names and visible values in a range of names, with this turn's writes. A page has at most 1 MiB, or one row.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn named_list(
        &self,
        kind: Kind,
        key: &Key,
        range: &Range,
        limit: usize,
    ) -> Result<Page<(Bytes, Bytes)>, DraftError> {
        check(kind, b"")?;
        self.row_entries(kind, key, range, limit)
    }

    /// The number of a key's rows, with this turn's writes. It reads only the key's head.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn named_count(&self, kind: Kind, key: &Key) -> Result<u64, DraftError> {
        check(kind, b"")?;
        self.row_count(kind, key)
    }

    /// Writes a row. The write replaces all writes that the row has on this node at the commit.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn named_put(&mut self, kind: Kind, key: &Key, name: &[u8], value: Bytes) -> Result<(), DraftError> {
        check(kind, name)?;
        within("value", &value, MAX_VALUE)?;
        self.row_set(kind, key, name, value)
    }

    /// Removes the writes that a row has now, and this turn's write. A missing row is not an error.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn named_remove(&mut self, kind: Kind, key: &Key, name: &[u8]) -> Result<(), DraftError> {
        check(kind, name)?;
        self.row_remove(kind, key, name)
    }

    /// Removes exactly these writes, which the caller got from [`named_writes`](Self::named_writes). Any other write stays, also
    /// one that arrived since. The call replaces what this turn did to the row before, and the turn then reads the row as missing.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn named_remove_writes(
        &mut self,
        kind: Kind,
        key: &Key,
        name: &[u8],
        dots: Vec<Dot>,
    ) -> Result<(), DraftError> {
        check(kind, name)?;
        self.row_remove_writes(kind, key, name, dots)
    }

    /// The sum of a row that is written with [`named_add`](Self::named_add), with this turn's writes.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn named_sum(&self, kind: Kind, key: &Key, name: &[u8]) -> Result<u64, DraftError> {
        let committed = self.named_writes(kind, key, name)?;
        let (removed, added) = match self.writes(kind, key).get(name) {
            None => (&[][..], 0),
            Some(RowWrite { takes: Takes::Seen(dots) | Takes::Adding(dots), put, .. }) => {
                (&dots[..], put.as_deref().map_or(0, amount))
            }
            Some(RowWrite { put, .. }) => return Ok(put.as_deref().map_or(0, amount)),
        };
        let kept = committed.iter().filter(|write| !removed.contains(&write.dot));
        Ok(kept.fold(added, |sum, write| sum.saturating_add(amount(&write.value))))
    }

    /// Adds to a row that counts, and returns its new sum. The row has one write for each origin: what that origin has added, as
    /// eight big-endian bytes. The committer does the addition, so concurrent turns lose nothing. Sums stop at [`u64::MAX`].
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn named_add(&mut self, kind: Kind, key: &Key, name: &[u8], by: u64) -> Result<u64, DraftError> {
        let sum = self.named_sum(kind, key, name)?;
        let (row, _) = self.committed(kind, key, |rows| {
            both(Ok(rows.get(&named(kind, name))?), entries::size(rows, kind))
        })?;
        let (takes, added) = match self.writes(kind, key).get(name) {
            None => (Takes::Adding(Vec::new()), 0),
            Some(RowWrite { takes, put, .. }) => {
                let takes = match takes {
                    Takes::Seen(dots) => Takes::Adding(dots.clone()),
                    other => other.clone(),
                };
                (takes, put.as_deref().map_or(0, amount))
            }
        };
        let put = Some(Bytes::copy_from_slice(&added.saturating_add(by).to_be_bytes()));
        self.row_write(kind, key, name, RowWrite { takes, put, replaces: row.map_or(0, |row| row.len()) })?;
        Ok(sum.saturating_add(by))
    }
}
