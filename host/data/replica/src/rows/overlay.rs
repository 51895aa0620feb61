//! Committed rows that the engine does not hold yet.

use std::{collections::BTreeSet, ops::Bound};

use bytes::Bytes;
use numax_crdt::Range;
use numax_store::{directed, footprint};
use smallvec::SmallVec;

use super::map::HashMap;

/// A row's content: a value, or none for a deleted row.
pub(crate) type Cell = Option<Bytes>;

/// Rows by name: hashed for point lookups, which the commit path lives on, with an ordered index of the names for
/// scans and for writing them to the engine in order. (A hash map makes the commit path about 1.4 times as fast as an
/// ordered map.)
#[derive(Debug, Default)]
pub(crate) struct Overlay {
    /// Short names lie in the table itself, which saves each lookup a miss of the processor's cache.
    rows: HashMap<SmallVec<[u8; 40]>, Cell>,
    names: BTreeSet<Bytes>,
    bytes: usize,
    /// Bytes of file chunks that were put here.
    pub(crate) chunk_bytes: usize,
    /// See [`growth`](super::growth). Node-local rows are not included.
    pub(crate) replicated_growth: i64,
}

impl Overlay {
    pub(crate) fn get(&self, name: &[u8]) -> Option<&Cell> {
        self.rows.get(name)
    }

    pub(crate) fn put(&mut self, name: &[u8], cell: Cell) {
        let bytes = |cell: &Cell| footprint(name.len(), cell.as_ref().map_or(0, Bytes::len));
        self.bytes += bytes(&cell);
        if super::name::is_chunk(name) {
            self.chunk_bytes += cell.as_ref().map_or(0, Bytes::len);
        }
        if let Some(old) = self.rows.get_mut(name) {
            self.bytes -= bytes(old);
            *old = cell;
        } else {
            self.names.insert(Bytes::copy_from_slice(name));
            self.rows.insert(SmallVec::from_slice(name), cell);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// The [`footprint`] of all rows.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes as u64
    }

    /// All rows in order of their names.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Bytes, &Cell)> {
        self.names.iter().filter_map(|name| Some((name, self.get(name)?)))
    }

    /// The rows of a range, in its direction.
    pub(crate) fn range(&self, range: &Range) -> impl Iterator<Item = (&Bytes, &Cell)> {
        directed(self.names.range(bounds(range)), range.back).filter_map(|name| Some((name, self.get(name)?)))
    }
}

/// A range as bounds, which a map would refuse if they crossed.
pub(crate) fn bounds(range: &Range) -> (Bound<Bytes>, Bound<Bytes>) {
    let to = match &range.to {
        Some(to) => Bound::Excluded(to.clone().max(range.from.clone())),
        None => Bound::Unbounded,
    };
    (Bound::Included(range.from.clone()), to)
}
