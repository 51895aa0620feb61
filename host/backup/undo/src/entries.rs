//! Registers, maps, sets, lists and expiring values: entries that get their earlier rows back.

use bytes::Bytes;
use numax_api_types::{UndoEntry, UndoOutcome};
use numax_crdt::{Key, Kind, Position, family::lists};
use numax_expiry::{Row as ExpiringRow, Timer};
use numax_store_tools::{
    extended::readable,
    import::{NO_RESTORE, is_id_field},
};

use crate::{
    UndoError,
    diff::{RowPair, for_each_row},
    later::LaterWrites,
    period::{Period, writes},
    report::{self, shown},
    row::{Row, outcome},
    windows,
    writer::{RowWrite, Writer},
};

pub(crate) fn undo(
    past: (Period<'_>, &LaterWrites),
    writer: &mut Writer<'_>,
    kind: Kind,
    key: &Key,
) -> Result<(), UndoError> {
    if kind == Kind::Register {
        return undo_entry(past, writer, kind, key, Bytes::new());
    }
    // A session that has ended must not come back, and neither must an earlier deadline or count of attempts.
    if kind == Kind::Map && !writes(past.0.before, kind, key, NO_RESTORE.as_bytes())?.is_empty() {
        return Ok(());
    }
    let mut last_element = None;
    for_each_row(past.0, kind, key, |RowPair { name, before, after }| {
        writer.progress()?;
        if kind == Kind::EXPIRING
            && let Some(write) = before.as_ref().or(after.as_ref())
            && let Some(ExpiringRow::Count(window, _)) = ExpiringRow::decode(&name, write)
        {
            return windows::undo(past, writer, key, name, window);
        }
        if before == after || kind == Kind::EXPIRING && Timer::target(&name).is_some() {
            return Ok(());
        }
        if kind == Kind::Map && is_id_field(key, &name) {
            return Ok(());
        }
        // The two rows of a list element are neighbours.
        let name = if kind == Kind::List { lists::element_of(&name) } else { name };
        if last_element.replace(name.clone()).as_ref() == Some(&name) {
            return Ok(());
        }
        undo_entry(past, writer, kind, key, name)
    })
}

fn undo_entry(
    past: (Period<'_>, &LaterWrites),
    writer: &mut Writer<'_>,
    kind: Kind,
    key: &Key,
    name: Bytes,
) -> Result<(), UndoError> {
    let id = (kind == Kind::List).then(|| Position::parse(name.clone())).flatten();
    let names = [name.clone()].into_iter().chain(id.as_ref().map(lists::place_row));
    let mut rows: Vec<Row> =
        names.map(|name| Row::read(past, writer, kind, key, name)).collect::<Result<_, _>>()?;
    let Some(outcome) = outcome(&rows) else { return Ok(()) };
    let entry = UndoEntry {
        entry: match kind {
            Kind::Map | Kind::Set => Some(shown(&name)),
            _ => id.map(|id| id.to_string()),
        },
        outcome,
        ..report::entry(kind, key, describe(&rows, Row::value), describe(&rows, Row::earlier))
    };
    if outcome != UndoOutcome::Restored {
        return writer.report(entry);
    }
    // A value comes back with its timer, because its deadline can be wrong.
    if kind == Kind::EXPIRING && rows.iter().any(|row| row.earlier().is_some()) {
        rows.push(Row::read(past, writer, kind, key, Timer::name(&name).into())?);
    }
    let differing = rows.into_iter().filter(|row| row.value() != row.earlier());
    let writes = differing.map(|row| RowWrite { put: row.put(), name: row.name, seen: row.current });
    writer.restore(entry, kind, key, writes.collect())
}

/// The entry's value. That of a moved list element includes its place.
fn describe(rows: &[Row], value_of: fn(&Row) -> Option<Bytes>) -> Option<String> {
    let row = rows.first()?;
    let value = shown(&readable(row.kind, &row.name, &value_of(row)?));
    Some(match rows.get(1).and_then(value_of).and_then(Position::parse) {
        Some(place) => format!("{value} (moved to {place})"),
        None if row.kind == Kind::Set => "present".to_owned(),
        None => value,
    })
}
