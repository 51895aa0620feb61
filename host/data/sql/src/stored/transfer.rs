//! Converts between the maps of a database and an ordinary SQLite file, for `numax import` and `numax export`.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use bytes::Bytes;
use rusqlite::{Connection, OpenFlags, OptionalExtension, params_from_iter};

use super::{
    cache,
    format::{PRESENCE, decode_cell, decode_key, encode_cell, encode_key},
    ids::counter_field,
    loader::{
        self, Loader, Mode,
        aside::{self, SetAside},
    },
    schema::{Row, Schema, StoredTable},
};
use crate::{
    error::{Error, Refusal},
    math_functions,
    query::Value,
    schema::quote,
    sqlite,
};

/// The index of a table, and the key of one of its rows.
type RowName = (usize, String);

/// The fields of a map.
pub type Fields = BTreeMap<Vec<u8>, Bytes>;

/// A copy of a database's tables in a temporary file. First give it the stored maps.
pub struct Transfer {
    schema: Arc<Schema>,
    sqlite: Connection,
    loader: Loader,
    /// The fields of the map with the counters for ids.
    counters: Fields,
}

impl Transfer {
    pub(crate) fn create(schema: &Arc<Schema>, path: &Path) -> Result<Self, Error> {
        let sqlite = loader::create_copy(schema, path).map_err(Refusal::from)?;
        Ok(Self {
            schema: schema.clone(),
            sqlite,
            loader: Loader::new(schema, Mode::Following),
            counters: Fields::new(),
        })
    }

    /// Adds a stored map. One that is not a row of the schema's tables is ignored.
    ///
    /// # Errors
    /// If the temporary file cannot be written, as for every function here.
    pub fn add_stored(&mut self, map: &str, fields: Fields) -> Result<(), Error> {
        if map == self.schema.declaration.counters_key() {
            self.counters = fields;
            return Ok(());
        }
        for (index, table) in self.schema.tables.iter().enumerate() {
            if let Some(key) = map.strip_prefix(&table.prefix) {
                let cells = Vec::from_iter(
                    table.source().columns.iter().map(|it| fields.get(it.name.as_bytes()).cloned()),
                );
                self.loader.put(&self.sqlite, index, key, &cells).map_err(Refusal::from)?;
            }
        }
        Ok(())
    }

    /// Fills an empty file with the schema and the rows. Returns the number of rows, and those that it lacks because they are set aside.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_file(mut self, path: &Path) -> Result<(u64, Vec<SetAside>), Error> {
        let set_aside = self.settled_aside(false)?;
        Ok((self.copy_rows(path)?, set_aside))
    }

    fn copy_rows(&self, path: &Path) -> Result<u64, Refusal> {
        // The indexes must be those that SQLite's own functions give.
        let file = sqlite::open(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        math_functions::register(&file)?;
        file.execute_batch("PRAGMA journal_mode = MEMORY; PRAGMA foreign_keys = OFF; BEGIN")?;
        let (tables, others) = self.schema.definitions.split_at(self.schema.tables.len());
        let mut rows = 0;
        for (index, (table, definition)) in self.schema.tables.iter().zip(tables).enumerate() {
            file.execute_batch(definition)?;
            let mut insert = file.prepare(&cache::TableStatements::new(index, table).insert)?;
            for_each_row(&self.sqlite, table, &all_columns(table), |row| {
                rows += 1;
                Ok(insert.query_row(params_from_iter(row.iter().map(Value::as_sql)), |_| Ok(()))?)
            })?;
            if let Some(Value::Integer(id)) = self.counter(table)
                && sequence(&file, table)?.unwrap_or(0) < id
                && definition.to_ascii_lowercase().contains("autoincrement")
            {
                file.execute("DELETE FROM sqlite_sequence WHERE name = ?", [&table.name])?;
                file.execute("INSERT INTO sqlite_sequence VALUES (?, ?)", (&table.name, id))?;
            }
        }
        others.iter().try_for_each(|definition| file.execute_batch(definition))?;
        file.execute_batch("COMMIT")?;
        Ok(rows)
    }

    fn counter(&self, table: &StoredTable) -> Option<Value> {
        decode_cell(self.counters.get(counter_field(&table.name).as_bytes())?)
    }

    /// Passes the rows of a SQLite file to `emit` as maps, after that of the counters. Returns the file's tables that the schema lacks.
    ///
    /// # Errors
    /// Before any call of `emit`, if a row would break a rule beside the stored rows, or has a column that the schema lacks.
    pub fn read_file(
        mut self,
        path: &Path,
        mut emit: impl FnMut(&str, &Fields),
    ) -> Result<Vec<String>, Error> {
        let known: BTreeSet<_> =
            self.settled_aside(true)?.into_iter().map(|row| (row.table, row.key)).collect();
        let file = sqlite::open(path, OpenFlags::SQLITE_OPEN_READ_ONLY).map_err(Refusal::from)?;
        let (rows, skipped) = self.load_file(&file)?;
        let set_aside = self.settled_aside(true)?;
        let is_new = |row: &SetAside| {
            let is_imported =
                self.schema.table(&row.table).is_some_and(|table| rows.contains(&(table, row.key.clone())));
            is_imported || !known.contains(&(row.table.clone(), row.key.clone()))
        };
        if let Some(SetAside { table, key, reason }) = set_aside.into_iter().find(is_new) {
            return Err(Error::Invalid(format!("the row {key} of {table} would break a rule: {reason}")));
        }
        emit(&self.schema.declaration.counters_key(), &self.counters);
        for (index, key) in rows {
            let table = &self.schema.tables[index];
            let found = self.loader.find(&self.sqlite, index, &decode_key(&key).unwrap_or_default());
            let row = found.map_err(Refusal::from)?.unwrap_or_default();
            let cells = table.columns.iter().zip(&row).skip(table.key_length);
            let mut fields = Fields::from_iter(
                cells.map(|(column, value)| (column.field.clone().into(), encode_cell(value))),
            );
            fields.insert(PRESENCE.into(), Bytes::new());
            emit(&format!("{}{key}", table.prefix), &fields);
        }
        Ok(skipped)
    }

    /// Returns the table and key of each row, and the names of the other tables.
    fn load_file(&mut self, file: &Connection) -> Result<(BTreeSet<RowName>, Vec<String>), Refusal> {
        file.execute_batch("BEGIN")?;
        let listing = "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'virtual') AND name NOT GLOB 'sqlite_*'";
        let names: Vec<String> =
            file.prepare(listing)?.query_map([], |row| row.get(0))?.collect::<Result<_, _>>()?;
        let schema = self.schema.clone();
        let mut rows = BTreeSet::new();
        let mut skipped = Vec::new();
        self.counters.clear();
        for name in names {
            let Some(index) = schema.table(&name) else {
                skipped.push(name);
                continue;
            };
            let table = &schema.tables[index];
            let columns = file_columns(file, table)?;
            let mut greatest = sequence(file, table)?.unwrap_or(0);
            for_each_row(file, table, &columns, |values| {
                let mut row = Vec::from_iter(table.columns.iter().map(|column| column.missing.clone()));
                columns.iter().zip(values).for_each(|(column, value)| row[*column] = value);
                let (key, fields) = row.split_at(table.key_length);
                if let [Value::Integer(id)] = key {
                    greatest = greatest.max(*id);
                }
                let key = encode_key(key)
                    .ok_or_else(|| Refusal(format!("a row of {name} has NULL in its primary key")))?;
                let cells = Vec::from_iter(
                    [Bytes::new()].into_iter().chain(fields.iter().map(encode_cell)).map(Some),
                );
                self.loader.put(&self.sqlite, index, &key, &cells)?;
                match rows.replace((index, key)) {
                    Some((_, key)) => {
                        Err(Refusal(format!("several rows of {name} have the primary key {key}")))
                    }
                    None => Ok(()),
                }
            })?;
            if table.has_id {
                self.counters
                    .insert(counter_field(&table.name).into(), encode_cell(&Value::Integer(greatest)));
            }
        }
        if rows.is_empty() && !skipped.is_empty() {
            return Err(Refusal(format!(
                "it has no rows in the schema's tables; its other tables are {}",
                skipped.join(", ")
            )));
        }
        Ok((rows, skipped))
    }

    fn settled_aside(&mut self, with_cascades: bool) -> Result<Vec<SetAside>, Refusal> {
        self.loader.settle(&self.sqlite)?;
        Ok(aside::list(&self.sqlite, &self.schema, with_cascades, u32::MAX)?)
    }
}

fn all_columns(table: &StoredTable) -> Vec<usize> {
    (0..table.columns.len()).collect()
}

/// The columns that a table has in a file, as indexes into the schema's.
fn file_columns(file: &Connection, table: &StoredTable) -> Result<Vec<usize>, Refusal> {
    let mut listing = file.prepare("SELECT name FROM pragma_table_info(?)")?;
    let names: Vec<String> = listing.query_map([&table.name], |row| row.get(0))?.collect::<Result<_, _>>()?;
    let place = |name: &String| {
        let lacking = || {
            Refusal(format!(
                "the schema has no column {}.{name}; add it there, or drop it from the file",
                table.name
            ))
        };
        table.column(name).ok_or_else(lacking)
    };
    names.iter().map(place).collect()
}

/// The greatest id that an AUTOINCREMENT table of a file has had.
fn sequence(file: &Connection, table: &StoredTable) -> rusqlite::Result<Option<i64>> {
    if !file.table_exists(None, "sqlite_sequence")? {
        return Ok(None);
    }
    file.query_row("SELECT seq FROM sqlite_sequence WHERE name = ? COLLATE NOCASE", [&table.name], |row| {
        row.get(0)
    })
    .optional()
}

fn for_each_row(
    sqlite: &Connection,
    table: &StoredTable,
    columns: &[usize],
    mut visit: impl FnMut(Row) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    let names = Vec::from_iter(columns.iter().map(|column| quote(&table.columns[*column].name)));
    let mut scan = sqlite.prepare(&format!("SELECT {} FROM {}", names.join(", "), quote(&table.name)))?;
    let read = |row: &rusqlite::Row<'_>| {
        (0..columns.len()).map(|column| row.get_ref(column).map(Value::from_sql)).collect()
    };
    scan.query_map([], read)?.try_for_each(|row| visit(row?))
}
