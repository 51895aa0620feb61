//! Registers, maps and sets: rows that are read one by one, or in order.

use bytes::Bytes;

use super::{
    ENTRY,
    head::{Count, counted},
    named,
};
use crate::{
    id::Dot,
    kind::{Kind, OpKind},
    row,
    rows::{ApplyError, Range, Rows, RowsInOrder, RowsMut},
};

/// The visible value under a name.
///
/// # Errors
/// When rows cannot be read or are damaged, as for every read here.
pub fn get(rows: &dyn Rows, kind: Kind, name: &[u8]) -> Result<Option<Bytes>, ApplyError> {
    rows.get(&named(kind, name))?.map(|row| row::value(kind, &row)).transpose()
}

/// Whether there is an entry with a name.
///
/// # Errors
/// See [`get`].
pub fn contains(rows: &dyn Rows, kind: Kind, name: &[u8]) -> Result<bool, ApplyError> {
    Ok(rows.get(&named(kind, name))?.is_some())
}

/// The dots of the writes under a name: what a removal removes.
///
/// # Errors
/// See [`get`].
pub fn dots(rows: &dyn Rows, kind: Kind, name: &[u8]) -> Result<Vec<Dot>, ApplyError> {
    let Some(row) = rows.get(&named(kind, name))? else { return Ok(Vec::new()) };
    Ok(row::writes(kind, rows, &row)?.into_iter().map(|write| write.dot).collect())
}

/// How many entries there are. Costs one row.
///
/// # Errors
/// See [`get`].
pub fn size(rows: &dyn Rows, kind: Kind) -> Result<u64, ApplyError> {
    Ok(Count::of(kind, rows)?.live)
}

/// Up to `limit` entries of a range of names. Fewer mean that there are no more.
///
/// # Errors
/// See [`get`].
pub fn list(
    rows: &dyn RowsInOrder,
    kind: Kind,
    range: &Range,
    limit: usize,
) -> Result<Vec<(Bytes, Bytes)>, ApplyError> {
    let found = rows.scan(&range.within(&[ENTRY]), limit)?;
    found.into_iter().map(|(sub, row)| Ok((sub.slice(1..), row::value(kind, &row)?))).collect()
}

/// Updates the count of entries, and returns the change to notify watchers of.
pub(crate) fn follow(
    rows: &mut dyn RowsMut,
    kind: Kind,
    old: Option<Bytes>,
    new: Option<Bytes>,
    last: Dot,
) -> Result<Option<OpKind>, ApplyError> {
    Count::follow(kind, rows, last, |count| {
        count.live = counted(count.live, old.is_some(), new.is_some());
    })?;
    change(kind, old.as_ref(), new.as_ref())
}

/// The change to notify watchers of when a row changed; none when readers see no difference.
pub(crate) fn change(
    kind: Kind,
    old: Option<&Bytes>,
    new: Option<&Bytes>,
) -> Result<Option<OpKind>, ApplyError> {
    let [old, new] = [old, new].map(|row| row.map(|row| row::first(kind, row)).transpose());
    Ok(match (old?, new?) {
        // Adding an element again changes nothing for readers.
        (Some(_), Some(_)) if kind == Kind::Set => None,
        (old, new) => shown(kind, old, new),
    })
}

/// The change to notify watchers of when a row's visible write has changed.
pub fn shown<W: PartialEq>(kind: Kind, old: Option<W>, new: Option<W>) -> Option<OpKind> {
    match (old, new) {
        (None, None) => None,
        (_, None) => Some(if kind == Kind::Register { OpKind::Clear } else { OpKind::Remove }),
        (None, Some(_)) => Some(kind.usual_op()),
        (old, new) => (old != new).then_some(OpKind::Set),
    }
}
