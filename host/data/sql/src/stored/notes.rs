//! Finds out which rows a statement has written.
//!
//! Temporary triggers call a function for each row. REPLACE fires no trigger for the rows that it removes, so a table with a UNIQUE
//! rule also has an index that stays empty, and whose condition calls the function. SQLite's preupdate hook would need libclang at
//! build time.

use std::{cell::RefCell, collections::BTreeMap};

use numax_crdt::limits::MAX_BATCH_OPS;
use rusqlite::{
    Connection, ffi,
    functions::{Context, FunctionFlags},
    types::{Null, ValueRef},
};

use super::{
    format,
    schema::{Schema, StoredTable},
};
use crate::{query::Value, schema::quote};

/// It takes the index of a table, an event or the index of an assigned column, and the row's key.
pub(crate) const FUNCTION: &str = "_nx_note";

const INSERTED: i64 = -1;
const DELETED: i64 = -2;
/// The index cannot tell whether a row is added or removed, or whether the change then takes place.
const TOUCHED: i64 = -3;

/// Bytes of the notes of one statement. A turn cannot write that many rows.
const MAX_BYTES: usize = 1024 * MAX_BATCH_OPS;

/// What a statement has done to one row. If nothing is set, it may have removed the row.
#[derive(Debug, Default)]
pub(super) struct Note {
    pub key: Vec<Value>,
    pub is_inserted: bool,
    pub assigned: Vec<usize>,
}

/// The notes by table and encoded key.
#[derive(Debug, Default)]
pub(super) struct Notes {
    pub rows: BTreeMap<(usize, String), Note>,
    bytes: usize,
}

thread_local! {
    /// `None` while the host loads rows.
    static NOTES: RefCell<Option<Notes>> = const { RefCell::new(None) };
}

/// Runs a statement, and returns its notes too.
pub(super) fn collect<T>(run: impl FnOnce() -> T) -> (T, Notes) {
    NOTES.set(Some(Notes::default()));
    let result = run();
    (result, NOTES.take().unwrap_or_default())
}

pub(crate) fn register(sqlite: &Connection) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    sqlite.create_scalar_function(FUNCTION, -1, flags, |call| {
        NOTES.with_borrow_mut(|notes| notes.as_mut().map_or(Ok(()), |notes| notes.add(call))).map(|()| Null)
    })
}

impl Notes {
    fn add(&mut self, call: &Context<'_>) -> rusqlite::Result<()> {
        let fail = |code, message: &str| {
            Err(rusqlite::Error::SqliteFailure(ffi::Error::new(code), Some(message.into())))
        };
        let table = call.get::<u32>(0)? as usize;
        let event = call.get::<i64>(1)?;
        let parts = || (2..call.len()).map(|index| call.get_raw(index));
        let is_valid =
            parts().all(|part| !matches!(part, ValueRef::Text(text) if str::from_utf8(text).is_err()));
        let key: Vec<Value> = parts().map(Value::from_sql).collect();
        let Some(encoded) = format::encode_key(&key).filter(|_| is_valid) else {
            return match event {
                TOUCHED => Ok(()),
                _ => fail(
                    ffi::SQLITE_CONSTRAINT_NOTNULL,
                    "a primary key cannot be NULL, infinite or invalid UTF-8",
                ),
            };
        };
        let note = self.rows.entry((table, encoded)).or_insert_with_key(|(_, encoded)| {
            self.bytes += size_of::<Note>() + 2 * encoded.len();
            Note { key, ..Note::default() }
        });
        note.is_inserted |= event == INSERTED;
        if let Ok(column) = usize::try_from(event)
            && !note.assigned.contains(&column)
        {
            note.assigned.push(column);
        }
        if self.bytes > MAX_BYTES {
            return fail(
                ffi::SQLITE_ERROR,
                "the statement changes too many rows for one turn; change them in parts",
            );
        }
        Ok(())
    }
}

/// The call of the function for a row, whose columns have this prefix.
fn call(index: usize, table: &StoredTable, event: i64, row: &str) -> String {
    let key = String::from_iter(table.key().iter().map(|column| format!(", {row}{}", quote(&column.name))));
    format!("{FUNCTION}({index}, {event}{key})")
}

/// The statement that creates a table's empty index.
pub(super) fn create_index(index: usize, table: &StoredTable) -> String {
    let column = quote(&table.columns[0].name);
    let condition = call(index, table, TOUCHED, "");
    format!("CREATE INDEX _nx_touched_{index} ON {} ({column}) WHERE {condition}", quote(&table.name))
}

/// The statements that create the triggers. They fire before those of the schema.
pub(crate) fn create_triggers(schema: &Schema) -> Vec<String> {
    let mut triggers = Vec::new();
    for (index, table) in schema.tables.iter().enumerate() {
        let inserted = call(index, table, INSERTED, "new.");
        let deleted = call(index, table, DELETED, "old.");
        let key = Vec::from_iter(table.key().iter().map(|column| quote(&column.name)));
        let differs =
            Vec::from_iter(key.iter().map(|name| format!("old.{name} IS NOT new.{name} COLLATE BINARY")));
        let moved = format!("{deleted}, {inserted} WHERE {}", differs.join(" OR "));
        let mut events = vec![("INSERT".to_owned(), inserted), ("DELETE".to_owned(), deleted)];
        events.push((format!("UPDATE OF {}", key.join(", ")), moved));
        for (number, column) in (0..).zip(&table.columns).skip(table.key_length) {
            events.push((format!("UPDATE OF {}", quote(&column.name)), call(index, table, number, "new.")));
        }
        for (number, (event, select)) in events.into_iter().enumerate() {
            triggers.push(format!(
                "CREATE TEMP TRIGGER _nx_{index}_{number} AFTER {event} ON main.{} BEGIN SELECT {select}; END",
                quote(&table.name)
            ));
        }
    }
    triggers
}
