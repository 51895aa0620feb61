//! Lists the keys and rows of two states side by side, a page at a time.

use std::collections::VecDeque;

use bytes::Bytes;
use numax_crdt::{Key, Kind, Range, family::entries};
use numax_replica::at_rest::{StateView, Value};

use crate::{UndoError, period::Period};

/// Rows that are read at once from each state. A row can have a megabyte.
const PAGE: usize = 32;

/// Visits the keys of a family that either state has under `prefix`, in order.
pub(crate) fn for_each_key(
    period: Period<'_>,
    kind: Kind,
    prefix: &[u8],
    mut visit: impl FnMut(&Key) -> Result<(), UndoError>,
) -> Result<(), UndoError> {
    let mut next = [period.before.next_key(kind, prefix, None)?, period.after.next_key(kind, prefix, None)?];
    while let Some(key) = next.iter().flatten().min().cloned() {
        visit(&key)?;
        for (next, view) in next.iter_mut().zip([period.before, period.after]) {
            if next.as_ref() == Some(&key) {
                *next = view.next_key(kind, prefix, Some(&key))?;
            }
        }
    }
    Ok(())
}

/// A row that at least one of the states has, with its visible values.
pub(crate) struct RowPair {
    pub name: Bytes,
    pub before: Option<Bytes>,
    pub after: Option<Bytes>,
}

/// Visits the named rows of a key, in order.
pub(crate) fn for_each_row(
    period: Period<'_>,
    kind: Kind,
    key: &Key,
    mut visit: impl FnMut(RowPair) -> Result<(), UndoError>,
) -> Result<(), UndoError> {
    let mut before = Cursor::new(period.before, kind, key);
    let mut after = Cursor::new(period.after, kind, key);
    while let Some(name) = [before.peek()?, after.peek()?].into_iter().flatten().min() {
        visit(RowPair { before: before.take(&name), after: after.take(&name), name })?;
    }
    Ok(())
}

struct Cursor<'a> {
    rows: Value<'a>,
    kind: Kind,
    page: VecDeque<(Bytes, Bytes)>,
    /// The names that have not been read.
    rest: Option<Range>,
}

impl<'a> Cursor<'a> {
    fn new(view: &'a StateView, kind: Kind, key: &Key) -> Self {
        Self { rows: view.value(kind, key), kind, page: VecDeque::new(), rest: Some(Range::default()) }
    }

    /// The name of the next row.
    fn peek(&mut self) -> Result<Option<Bytes>, UndoError> {
        if self.page.is_empty()
            && let Some(range) = self.rest.take()
        {
            self.page = entries::list(&self.rows, self.kind, &range, PAGE)?.into();
            self.rest = self.page.get(PAGE - 1).map(|(last, _)| range.behind(last));
        }
        Ok(self.page.front().map(|(name, _)| name.clone()))
    }

    /// The value of the next row, if that has this name.
    fn take(&mut self, name: &Bytes) -> Option<Bytes> {
        self.page.front().filter(|(next, _)| next == name)?;
        self.page.pop_front().map(|(_, value)| value)
    }
}
