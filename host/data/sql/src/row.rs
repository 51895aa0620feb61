//! Writes one row to a declared table and to its `each` and `search` tables.

use rusqlite::{Connection, OptionalExtension, Result, params_from_iter, types::ValueRef};

use crate::{columns::scalars, query::Value, schema::Statements};

/// A row that is in the table.
pub(crate) struct Existing {
    rowid: i64,
    /// For each cell, whether it equals the new one.
    unchanged: Vec<bool>,
}

pub(crate) struct RowWrite<'a> {
    pub connection: &'a Connection,
    /// The values of the key columns.
    pub key: &'a [ValueRef<'a>],
}

impl RowWrite<'_> {
    /// Looks the row up, and compares it with `cells`. They are empty if the row is to be deleted.
    pub(crate) fn find(&self, statements: &Statements, cells: &[Value]) -> Result<Option<Existing>> {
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
    pub(crate) fn apply(
        &self,
        statements: &Statements,
        old: Option<&Existing>,
        new: Option<&[Value]>,
    ) -> Result<bool> {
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
