//! Writes one row to a declared table and to its `each` and `search` tables.

use numax_policy::tables::Table;
use rusqlite::{Connection, OptionalExtension, Result, params_from_iter, types::ValueRef};

use crate::{
    changes::RowId,
    columns::{Cells, Content, scalars},
    query::Value,
    schema::{self, Statements},
    stored::loader::Loader,
};

/// What [`write`] found and did.
pub(crate) struct Written<'a> {
    pub existed: bool,
    pub changed: bool,
    /// The columns whose new values did not fit.
    pub misfits: Vec<&'a str>,
}

/// Inserts or updates a row, or deletes it if there is no content. With `is_new`, the table must not have the row.
pub(crate) fn write<'a>(
    connection: &Connection,
    table: &'a Table,
    statements: &Statements,
    id: &RowId,
    content: Option<&Content>,
    is_new: bool,
) -> Result<Written<'a>> {
    let cells = content.map(|content| Cells::new(table, content));
    let names = [name_value(table.id_of(id.key.as_bytes()).unwrap_or_default()), name_value(&id.entry)];
    let row = RowWrite { connection, key: &names[..schema::key_columns(table).len()] };
    let values = cells.as_ref().map(|cells| &cells.values[..]);
    let old = if is_new { None } else { row.find(statements, values.unwrap_or_default())? };
    let changed = row.apply(statements, old.as_ref(), values)?;
    Ok(Written {
        existed: old.is_some(),
        changed,
        misfits: cells.map(|cells| cells.misfits).unwrap_or_default(),
    })
}

/// The same for a table of `[database]`, which has this index in its schema. Returns by how many rows the table has grown.
pub(crate) fn load(
    connection: &Connection,
    loader: &mut Loader,
    (index, table): (usize, &Table),
    id: &RowId,
    content: Option<&Content>,
) -> Result<i64> {
    let key = String::from_utf8_lossy(table.id_of(id.key.as_bytes()).unwrap_or_default());
    match content {
        Some(Content::Fields(fields)) => loader.put(connection, index, &key, fields),
        _ => loader.put(connection, index, &key, &[]),
    }
}

/// An id, field or element is text. Only a legacy guest can write one that is not UTF-8, and that one is a blob.
fn name_value(name: &[u8]) -> ValueRef<'_> {
    if std::str::from_utf8(name).is_ok() { ValueRef::Text(name) } else { ValueRef::Blob(name) }
}

/// A row that is in the table.
struct Existing {
    rowid: i64,
    /// For each cell, whether it equals the new one.
    unchanged: Vec<bool>,
}

struct RowWrite<'a> {
    connection: &'a Connection,
    /// The values of the key columns.
    key: &'a [ValueRef<'a>],
}

impl RowWrite<'_> {
    /// Looks the row up, and compares it with `cells`. They are empty if the row is to be deleted.
    fn find(&self, statements: &Statements, cells: &[Value]) -> Result<Option<Existing>> {
        let mut find = self.connection.prepare_cached(&statements.find)?;
        let values = self.key.iter().copied().chain(cells.iter().map(Value::as_sql));
        let values = values.chain(std::iter::repeat(ValueRef::Null)).take(find.parameter_count());
        let existing = find.query_row(params_from_iter(values), |row| {
            let unchanged = (1..=cells.len()).map(|column| row.get(column)).collect::<Result<_>>()?;
            Ok(Existing { rowid: row.get(0)?, unchanged })
        });
        existing.optional()
    }

    /// Replaces `old` by `new`, and returns whether they differ.
    fn apply(&self, statements: &Statements, old: Option<&Existing>, new: Option<&[Value]>) -> Result<bool> {
        let unchanged = old.filter(|_| new.is_some()).map(|old| &old.unchanged);
        if (old.is_none() && new.is_none()) || unchanged.is_some_and(|cells| !cells.contains(&false)) {
            return Ok(false);
        }
        let differs = |cell: &usize| unchanged.is_none_or(|cells| !cells[*cell]);
        let search = statements.search.as_ref().filter(|search| search.cells.iter().any(differs));
        if let (Some(search), Some(old)) = (search, old) {
            self.connection.prepare_cached(&search.delete)?.execute([old.rowid])?;
        }
        match (old, new) {
            (None, Some(cells)) => self.execute(&statements.insert, cells)?,
            (Some(_), Some(cells)) => self.execute(&statements.update, cells)?,
            (_, None) => self.execute(&statements.delete, &[])?,
        }
        if let (Some(search), Some(cells)) = (search, new) {
            let rowid = old.map_or_else(|| self.connection.last_insert_rowid(), |old| old.rowid);
            let texts = search.cells.iter().map(|cell| cells[*cell].as_sql());
            let values = std::iter::once(ValueRef::Integer(rowid)).chain(texts);
            self.connection.prepare_cached(&search.insert)?.execute(params_from_iter(values))?;
        }
        for each in statements.each.iter().filter(|each| differs(&each.cell)) {
            if old.is_some() {
                self.execute(&each.delete, &[])?;
            }
            for element in new.into_iter().flat_map(|cells| scalars(&cells[each.cell])) {
                self.execute(&each.insert, &[element])?;
            }
        }
        Ok(true)
    }

    fn execute(&self, sql: &str, cells: &[Value]) -> Result<()> {
        let values = self.key.iter().copied().chain(cells.iter().map(Value::as_sql));
        self.connection.prepare_cached(sql)?.execute(params_from_iter(values)).map(drop)
    }
}
