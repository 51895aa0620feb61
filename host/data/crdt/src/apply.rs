//! Applying operations: the one place where rows change.

use bytes::Bytes;

use crate::{
    family::{counters, entries, lists, subkey, text},
    id::Dot,
    kind::{Kind, OpKind},
    op::Op,
    row,
    rows::{ApplyError, RowsMut},
};

/// Applies one operation of the batch named `dot` to the rows of its key. Returns the change to notify watchers of,
/// or none when readers see no difference.
///
/// The caller has applied all that the batch's writer had, and not the batch itself.
///
/// # Errors
/// When rows cannot be read or written, or are damaged. Rows may then be half written; the caller drops them.
pub fn apply(rows: &mut dyn RowsMut, dot: Dot, op: &Op) -> Result<Option<OpKind>, ApplyError> {
    if op.kind == Kind::Doc {
        return text::apply(rows, dot, op);
    }
    let sub = subkey(op.kind, &op.row, &dot.origin);
    let old = rows.get(&sub)?;
    let new = row::changed(rows, old.as_deref().unwrap_or_default(), dot, op)?;
    replace(rows, op.kind, &sub, old, new, dot)
}

/// Replaces a row, and updates what is derived from it: the value's head, and a list's order. `last` is the batch
/// that did it. Returns the same as [`apply`].
///
/// # Errors
/// See [`apply`].
pub fn replace(
    rows: &mut dyn RowsMut,
    kind: Kind,
    sub: &[u8],
    old: Option<Bytes>,
    new: Option<Bytes>,
    last: Dot,
) -> Result<Option<OpKind>, ApplyError> {
    if old == new {
        return Ok(None);
    }
    match (&old, &new) {
        (None, Some(row)) => rows.add(sub, row.clone())?,
        (_, Some(row)) => rows.put(sub, row.clone())?,
        (_, None) => rows.delete(sub)?,
    }
    match kind {
        Kind::Heads => Ok(None),
        Kind::Counter => counters::follow::<1>(rows, kind, old, new, last),
        Kind::PnCounter => counters::follow::<2>(rows, kind, old, new, last),
        Kind::Register => Ok(entries::change(kind, old.as_ref(), new.as_ref())?),
        Kind::List => lists::follow(rows, sub, old, new, last),
        _ => entries::follow(rows, kind, old, new, last),
    }
}
