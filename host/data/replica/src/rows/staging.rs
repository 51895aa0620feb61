//! Rows that a group writes, before it is appended. Each request of the group can be undone alone, and all of them by
//! dropping the staging area.

use std::{cell::RefCell, collections::BTreeSet, convert::Infallible, hash::BuildHasher, ops::Range};

use bytes::Bytes;
use foldhash::fast::RandomState;
use hashbrown::HashTable;
use numax_crdt::{Key, Kind, Origin, RowError, Rows, RowsMut, family::text::Folds, limits::CROWDED_ROW};
use numax_store::{KvError, Table, footprint};

use super::{
    growth,
    layer::Layers,
    map::HashMap,
    name::{NameBuffer, table_and_key, value_prefix_len},
    overlay::{Cell, Overlay},
    shared::{Shared, row_error},
    sum,
};

/// Bytes of names above which the area gives its memory back with the group.
const KEEP_BYTES: usize = 256 << 10;

/// What a group has written so far, and what it has read: an operation reads each row that it writes.
#[derive(Debug, Default)]
pub(crate) struct Staging {
    rows: RefCell<Touched>,
    /// What rows were before the request at hand wrote them; none for what is committed.
    undo: Vec<(usize, Option<Cell>)>,
    /// Origins that get a number with this group.
    new_origins: Vec<Origin>,
    /// Numbers that were asked for in this group.
    numbers: HashMap<Origin, u32>,
    /// See [`RowsMut::folds`].
    pub(crate) folds: Folds,
    /// For names that are being built.
    scratch: Vec<u8>,
    /// Rows that have become too large, by name; see [`CROWDED_ROW`].
    pub(crate) crowded: BTreeSet<Bytes>,
    /// The layers that go with these rows, if they have changed.
    pub(crate) layers: Option<Layers>,
}

/// Rows in the order in which they were first touched. Only this thread changes committed rows, so what was read of
/// them holds until the group ends.
#[derive(Debug, Default)]
struct Touched {
    rows: Vec<Row>,
    /// Their names, one after the other: most are in memory already and need no allocation of their own.
    names: Vec<u8>,
    /// Where each is, by its name.
    index: HashTable<usize>,
    hasher: RandomState,
    /// Bytes of the committed rows among them.
    read: usize,
    /// Bytes that the group has written and then replaced.
    replaced: usize,
}

#[derive(Debug)]
struct Row {
    /// Where in [`Touched::names`].
    name: Range<usize>,
    cell: Cell,
    /// What is committed, once the group has written the row.
    committed: Option<Cell>,
}

impl Row {
    fn name<'a>(&self, names: &'a [u8]) -> &'a [u8] {
        names.get(self.name.clone()).unwrap_or_default()
    }
}

impl Touched {
    /// Where a row is; `committed` reads it if it was not touched yet.
    fn touch<E>(&mut self, name: &[u8], committed: impl FnOnce() -> Result<Cell, E>) -> Result<usize, E> {
        let Self { rows, names, index, hasher, read, .. } = self;
        let name_at = |at: &usize| rows.get(*at).map_or(&[][..], |row| row.name(names));
        let hash = hasher.hash_one(name);
        if let Some(at) = index.find(hash, |at| name_at(at) == name) {
            return Ok(*at);
        }
        let cell = committed()?;
        *read += cell.as_ref().map_or(0, Bytes::len);
        index.insert_unique(hash, rows.len(), |at| hasher.hash_one(name_at(at)));
        rows.push(Row { name: names.len()..names.len() + name.len(), cell, committed: None });
        names.extend_from_slice(name);
        Ok(rows.len() - 1)
    }

    /// Where a row is that need not be read: a new or a node-local one.
    fn touch_unread(&mut self, name: &[u8]) -> usize {
        let Ok(at) = self.touch(name, || Ok::<_, Infallible>(None));
        at
    }

    fn clear(&mut self) {
        if self.names.len() > KEEP_BYTES {
            *self = Self::default();
        }
        self.rows.clear();
        self.names.clear();
        self.index.clear();
        (self.read, self.replaced) = (0, 0);
    }
}

impl Staging {
    fn write(&mut self, at: usize, cell: Cell) {
        let Some(row) = self.rows.get_mut().rows.get_mut(at) else { return };
        let mut before = Some(std::mem::replace(&mut row.cell, cell));
        if row.committed.is_none() {
            row.committed = before.take();
        }
        self.rows.get_mut().replaced += before.iter().flatten().map(Bytes::len).sum::<usize>();
        self.undo.push((at, before));
    }

    /// Writes a row; reads it first if that has not happened yet.
    fn put(&mut self, shared: &Shared, name: &[u8], cell: Cell) -> Result<(), KvError> {
        let at = self.rows.get_mut().touch(name, || shared.get_to_write(name))?;
        self.write(at, cell);
        Ok(())
    }

    /// Writes a row without reading it: a new or a node-local one.
    pub(crate) fn put_unread(&mut self, name: &[u8], cell: Cell) {
        let at = self.rows.get_mut().touch_unread(name);
        self.write(at, cell);
    }

    /// The staged row, or else the committed one; may block.
    fn get(&self, shared: &Shared, name: &[u8]) -> Result<Cell, KvError> {
        let mut touched = self.rows.borrow_mut();
        let at = touched.touch(name, || shared.get_to_write(name))?;
        Ok(touched.rows.get(at).and_then(|row| row.cell.clone()))
    }

    /// Bytes of committed rows that the group has read.
    pub(crate) fn read_bytes(&self) -> usize {
        self.rows.borrow().read
    }

    /// The same with the names of all that it has touched. Those can take hundreds of times what they take in a batch.
    /// Each small write copies a large concurrent value in its row; that is cheaper than reading it, and counts a quarter.
    pub(crate) fn touched_bytes(&self) -> usize {
        let touched = self.rows.borrow();
        touched.read + touched.names.len() + touched.replaced / 4
    }

    /// The [`footprint`] of the rows that the group has written.
    pub(crate) fn written_bytes(&self) -> u64 {
        let bytes = |row: &Row| footprint(row.name.len(), row.cell.as_ref().map_or(0, Bytes::len)) as u64;
        self.rows.borrow().rows.iter().filter(|row| row.committed.is_some()).map(bytes).sum()
    }

    /// Whether the group has written a value that a layer has too.
    pub(crate) fn writes_under_layers(&self, shared: &Shared) -> bool {
        let touched = self.rows.borrow();
        let state = shared.state();
        let written =
            touched.rows.iter().filter(|row| row.committed.is_some()).map(|row| row.name(&touched.names));
        let mut values = written.filter_map(|name| name.get(..value_prefix_len(name)?));
        values.any(|value| state.layers.values().any(|layer| layer.values.contains(value)))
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
        while let Some((at, before)) = self.undo.pop() {
            if let Some(row) = touched.rows.get_mut(at) {
                row.cell = before.or_else(|| row.committed.take()).flatten();
            }
        }
    }

    /// Makes the rows visible to readers, of whom none can see more than what lies before `position` in the log, and
    /// leaves the area empty. Returns by how much the sum of all rows changes.
    pub(crate) fn publish(&mut self, shared: &Shared, position: u64) -> u64 {
        let Touched { rows, names, .. } = self.rows.get_mut();
        let mut change = 0_u64;
        let mut grown = 0;
        // Before the lock is taken, for which readers wait.
        for row in &*rows {
            let (Some(old), Some((Table::Rows, key))) = (&row.committed, table_and_key(row.name(names)))
            else {
                continue;
            };
            change = change.wrapping_add(sum::change(key, old.as_deref(), row.cell.as_deref()));
            grown += growth::of_row(key, old.as_deref(), row.cell.as_deref());
            if row.cell.as_ref().is_some_and(|cell| cell.len() > CROWDED_ROW) {
                self.crowded.insert(Bytes::copy_from_slice(row.name(names)));
            }
        }
        let mut state = shared.state_mut();
        shared.shows(position);
        state.active.replicated_growth += grown;
        for origin in self.new_origins.drain(..) {
            state.origins.push(origin);
        }
        for row in rows.iter_mut().filter(|row| row.committed.is_some()) {
            state.active.put(row.name(names), row.cell.take());
        }
        if let Some(layers) = &mut self.layers {
            std::mem::swap(layers, &mut state.layers);
        }
        drop(state);
        self.clear();
        change
    }

    /// Forgets everything but which texts are due.
    pub(crate) fn clear(&mut self) {
        self.rows.get_mut().clear();
        self.undo.clear();
        self.new_origins.clear();
        self.numbers.clear();
        self.layers = None;
        self.folds.bytes = 0;
        self.folds.ahead.clear();
    }
}

/// The rows of one value, for a family to change within a group. Reads may block.
pub(crate) struct StagedRows<'a> {
    shared: &'a Shared,
    staging: &'a mut Staging,
    name: NameBuffer,
    layer: Option<&'a mut Overlay>,
}

impl<'a> StagedRows<'a> {
    pub(crate) fn new(shared: &'a Shared, staging: &'a mut Staging, kind: Kind, key: &Key) -> Self {
        let name = NameBuffer::within(std::mem::take(&mut staging.scratch), kind, key);
        Self { shared, staging, name, layer: None }
    }

    /// The same rows under a layer, which is read first and takes all writes.
    pub(crate) fn under(mut self, layer: Option<&'a mut Overlay>) -> Self {
        self.layer = layer;
        self
    }

    /// Takes a row for one that is not there and was not read: so nobody need look.
    pub(crate) fn expect_nothing(&mut self, sub: &[u8]) {
        self.name.with(sub, |row| self.staging.rows.get_mut().touch_unread(row));
    }

    fn write(&mut self, sub: &[u8], cell: Cell) -> Result<(), RowError> {
        if let Some(layer) = &mut self.layer {
            self.name.with(sub, |row| layer.put(row, cell));
            return Ok(());
        }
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
        let get = |row: &[u8]| match self.layer.as_ref().and_then(|layer| layer.get(row)) {
            Some(cell) => Ok(cell.clone()),
            None => self.staging.get(self.shared, row),
        };
        self.name.with(sub, get).map_err(|error| row_error(&error))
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
        if self.layer.is_some() {
            return self.write(sub, Some(value));
        }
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

    fn folds(&mut self) -> &mut Folds {
        &mut self.staging.folds
    }
}
