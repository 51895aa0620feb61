//! Rows that a group writes, before it is appended. Each request of the group can be undone alone, and all of them by
//! dropping the staging area.

use std::{cell::RefCell, collections::BTreeSet, hash::BuildHasher};

use bytes::Bytes;
use foldhash::fast::RandomState;
use hashbrown::HashTable;
use numax_crdt::{Key, Kind, Origin, RowError, Rows, RowsMut, limits::CROWDED_ROW};
use numax_store::{KvError, Table};

use super::{
    map::HashMap,
    name::NameBuffer,
    overlay::Cell,
    shared::{Shared, row_error},
    sum,
};

/// Rows above which the area gives its memory back with the group.
const KEEP_ROWS: usize = 8192;

/// What a group has written so far, and what it has read: an operation reads each row that it writes.
#[derive(Debug, Default)]
pub(crate) struct Staging {
    rows: RefCell<Touched>,
    /// What rows were before the request at hand wrote them.
    undo: Vec<(usize, Cell, Option<Cell>)>,
    /// Origins that get a number with this group.
    new_origins: Vec<Origin>,
    /// Numbers that were asked for in this group.
    numbers: HashMap<Origin, u32>,
    /// For names that are being built.
    scratch: Vec<u8>,
    /// Rows that have become too large, by name; see [`CROWDED_ROW`].
    pub(crate) crowded: BTreeSet<Bytes>,
}

/// Rows in the order in which they were first touched. Only this thread changes committed rows, so what was read of
/// them holds until the group ends.
#[derive(Debug, Default)]
struct Touched {
    rows: Vec<Row>,
    /// Where each is, by its name.
    index: HashTable<usize>,
    hasher: RandomState,
}

#[derive(Debug)]
struct Row {
    name: Bytes,
    cell: Cell,
    /// What is committed, once the group has written the row.
    committed: Option<Cell>,
}

impl Touched {
    fn find(&self, hash: u64, name: &[u8]) -> Option<usize> {
        let is = |at: &usize| self.rows.get(*at).is_some_and(|row| row.name == name);
        self.index.find(hash, is).copied()
    }

    /// Adds a row as it is committed; returns where.
    fn add(&mut self, hash: u64, name: &[u8], cell: Cell) -> usize {
        let Self { rows, index, hasher } = self;
        let rehash = |at: &usize| rows.get(*at).map_or(0, |row| hasher.hash_one(&row.name[..]));
        index.insert_unique(hash, rows.len(), rehash);
        rows.push(Row { name: Bytes::copy_from_slice(name), cell, committed: None });
        rows.len() - 1
    }

    fn clear(&mut self) {
        if self.rows.capacity() > KEEP_ROWS {
            (self.rows, self.index) = (Vec::new(), HashTable::new());
        }
        self.rows.clear();
        self.index.clear();
    }
}

impl Staging {
    /// Writes a row; `committed` reads its committed content if the group has not touched it yet.
    fn write(
        &mut self,
        name: &[u8],
        cell: Cell,
        committed: impl FnOnce() -> Result<Cell, KvError>,
    ) -> Result<(), KvError> {
        let touched = self.rows.get_mut();
        let hash = touched.hasher.hash_one(name);
        let at = match touched.find(hash, name) {
            Some(at) => at,
            None => touched.add(hash, name, committed()?),
        };
        if let Some(row) = touched.rows.get_mut(at) {
            let before = std::mem::replace(&mut row.cell, cell);
            let committed = row.committed.clone();
            row.committed.get_or_insert_with(|| before.clone());
            self.undo.push((at, before, committed));
        }
        Ok(())
    }

    /// Writes a row; reads it first if that has not happened yet.
    fn put(&mut self, shared: &Shared, name: &[u8], cell: Cell) -> Result<(), KvError> {
        self.write(name, cell, || shared.get_blocking(name))
    }

    /// Writes a row without reading it: a new or a node-local one.
    pub(crate) fn put_unread(&mut self, name: &[u8], cell: Cell) {
        // Nothing is read, so nothing can fail.
        let _ = self.write(name, cell, || Ok(None));
    }

    /// The staged row, or else the committed one; may block.
    pub(crate) fn get(&self, shared: &Shared, name: &[u8]) -> Result<Cell, KvError> {
        let hash = {
            let touched = self.rows.borrow();
            let hash = touched.hasher.hash_one(name);
            if let Some(row) = touched.find(hash, name).and_then(|at| touched.rows.get(at)) {
                return Ok(row.cell.clone());
            }
            hash
        };
        let cell = shared.get_blocking(name)?;
        self.rows.borrow_mut().add(hash, name, cell.clone());
        Ok(cell)
    }

    /// The number of an origin; gives it one when it has none.
    pub(crate) fn intern(&mut self, shared: &Shared, origin: &Origin) -> u32 {
        if let Some(number) = self.numbers.get(origin) {
            return *number;
        }
        let (found, next) = {
            let state = shared.state();
            (state.origins.lookup(origin), state.origins.next())
        };
        let number = found.unwrap_or_else(|| {
            self.new_origins.push(*origin);
            next.saturating_add(u32::try_from(self.new_origins.len() - 1).unwrap_or(u32::MAX))
        });
        self.numbers.insert(*origin, number);
        number
    }

    fn origin(&self, shared: &Shared, number: u32) -> Option<Origin> {
        let state = shared.state();
        state.origins.origin(number).or_else(|| {
            let at = number.checked_sub(state.origins.next())?;
            self.new_origins.get(at as usize).copied()
        })
    }

    /// What is written from now on can be undone without what was written before.
    pub(crate) fn begin_request(&mut self) {
        self.undo.clear();
    }

    /// Undoes what was written since the request began. Numbers of origins stay: they are names, and harm nobody.
    pub(crate) fn undo_request(&mut self) {
        let touched = self.rows.get_mut();
        while let Some((at, cell, committed)) = self.undo.pop() {
            if let Some(row) = touched.rows.get_mut(at) {
                (row.cell, row.committed) = (cell, committed);
            }
        }
    }

    /// Makes the rows visible to readers, of whom none can see more than what lies before `position` in the log, and
    /// leaves the area empty. Returns by how much the sum of all rows changes.
    pub(crate) fn publish(&mut self, shared: &Shared, position: u64) -> u64 {
        let mut change = 0_u64;
        let mut state = shared.state_mut();
        shared.shows(position);
        for origin in self.new_origins.drain(..) {
            state.origins.push(origin);
        }
        for row in self.rows.get_mut().rows.drain(..) {
            let Some(committed) = row.committed else { continue };
            if row.name.first() == Some(&(Table::Rows as u8)) {
                let (old, new) =
                    (sum::of(&row.name, committed.as_ref()), sum::of(&row.name, row.cell.as_ref()));
                change = change.wrapping_sub(old).wrapping_add(new);
            }
            if row.cell.as_ref().is_some_and(|cell| cell.len() > CROWDED_ROW) {
                self.crowded.insert(row.name.clone());
            }
            state.active.put(row.name, row.cell);
        }
        drop(state);
        self.clear();
        change
    }

    /// Forgets everything.
    pub(crate) fn clear(&mut self) {
        self.rows.get_mut().clear();
        self.undo.clear();
        self.new_origins.clear();
        self.numbers.clear();
    }
}

/// The rows of one value, for a family to change within a group. Reads may block.
pub(crate) struct StagedRows<'a> {
    shared: &'a Shared,
    staging: &'a mut Staging,
    name: NameBuffer,
}

impl<'a> StagedRows<'a> {
    pub(crate) fn new(shared: &'a Shared, staging: &'a mut Staging, kind: Kind, key: &Key) -> Self {
        let name = NameBuffer::within(std::mem::take(&mut staging.scratch), kind, key);
        Self { shared, staging, name }
    }

    /// Takes a row for one that is not there and was not read: so nobody need look.
    pub(crate) fn expect_nothing(&mut self, sub: &[u8]) {
        self.name.with(sub, |row| {
            let touched = self.staging.rows.get_mut();
            let hash = touched.hasher.hash_one(row);
            if touched.find(hash, row).is_none() {
                touched.add(hash, row, None);
            }
        });
    }

    fn write(&mut self, sub: &[u8], cell: Cell) -> Result<(), RowError> {
        let written = self.name.with(sub, |row| self.staging.put(self.shared, row, cell));
        written.map_err(|error| row_error(&error))
    }
}

impl Drop for StagedRows<'_> {
    fn drop(&mut self) {
        self.staging.scratch = self.name.take();
    }
}

impl Rows for StagedRows<'_> {
    fn get(&self, sub: &[u8]) -> Result<Option<Bytes>, RowError> {
        self.name.with(sub, |row| self.staging.get(self.shared, row)).map_err(|error| row_error(&error))
    }

    fn origin(&self, number: u32) -> Result<Origin, RowError> {
        self.staging.origin(self.shared, number).ok_or(RowError::UnknownOrigin(number))
    }
}

impl RowsMut for StagedRows<'_> {
    fn put(&mut self, sub: &[u8], value: Bytes) -> Result<(), RowError> {
        self.write(sub, Some(value))
    }

    fn add(&mut self, sub: &[u8], value: Bytes) -> Result<(), RowError> {
        self.name.with(sub, |row| self.staging.put_unread(row, Some(value)));
        Ok(())
    }

    fn delete(&mut self, sub: &[u8]) -> Result<(), RowError> {
        self.write(sub, None)
    }

    fn lookup(&self, origin: &Origin) -> Option<u32> {
        let number = self.staging.numbers.get(origin).copied();
        number.or_else(|| self.shared.state().origins.lookup(origin))
    }

    fn intern(&mut self, origin: &Origin) -> u32 {
        self.staging.intern(self.shared, origin)
    }
}
