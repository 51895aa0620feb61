//! Loads the stored rows into two versions of a schema, and looks for a row that the new one would hide or change.
//!
//! Both versions get their rows from the same pass over the maps, so writes during the trial cause no difference.

use std::{path::Path, sync::Arc};

use numax_replica::Reader;
use rusqlite::Connection;

use super::{
    evolution,
    format::encode_key,
    loader::{self, Loader, Mode},
    schema::{Schema, StoredTable},
};
use crate::{columns::Content, error::Fault, query::Value, schema::quote, source};

struct Version<'a> {
    schema: &'a Schema,
    sqlite: Connection,
    loader: Loader,
}

/// Describes the first such row. It creates two files in `folder`. Blocks.
pub(crate) fn changed_row(
    reader: &Reader,
    [old, new]: [&Arc<Schema>; 2],
    folder: &Path,
) -> Result<Option<String>, Fault> {
    let mut versions =
        [Version::create(old, &folder.join("old"))?, Version::create(new, &folder.join("new"))?];
    let only_new =
        new.tables.iter().filter(|table| old.tables.iter().all(|other| other.prefix != table.prefix));
    for table in old.tables.iter().chain(only_new) {
        load(reader, table, &mut versions)?;
    }
    for version in &mut versions {
        version.loader.settle(&version.sqlite)?;
    }
    let [old, new] = &mut versions;
    for (old_table, new_table) in evolution::pairs(old.schema, new.schema) {
        if let Some(difference) = compare((old, old_table), (new, new_table))? {
            return Ok(Some(difference));
        }
    }
    Ok(None)
}

impl<'a> Version<'a> {
    fn create(schema: &'a Arc<Schema>, path: &Path) -> rusqlite::Result<Self> {
        let sqlite = loader::create_copy(schema, path)?;
        Ok(Self { schema, sqlite, loader: Loader::new(schema, Mode::Building) })
    }
}

/// Gives the rows of a table to each version that has it.
fn load(reader: &Reader, table: &StoredTable, versions: &mut [Version<'_>]) -> Result<(), Fault> {
    let mut source = table.source();
    let mut targets = Vec::new();
    for version in versions {
        let Some(index) = version.schema.tables.iter().position(|other| other.prefix == table.prefix) else {
            continue;
        };
        let mut places = Vec::new();
        for field in version.schema.tables[index].source().columns {
            places.push(source.columns.iter().position(|known| *known == field).unwrap_or_else(|| {
                source.columns.push(field);
                source.columns.len() - 1
            }));
        }
        targets.push((version, index, places));
    }
    source::scan(reader, &source, |map, _, content| {
        let Content::Fields(fields) = content else { return Ok(()) };
        let key = String::from_utf8_lossy(source.id_of(map.as_bytes()).unwrap_or_default());
        for (version, index, places) in &mut targets {
            let own = Vec::from_iter(places.iter().map(|place| fields[*place].clone()));
            version.loader.put(&version.sqlite, *index, &key, &own)?;
        }
        Ok(())
    })
}

fn compare(
    (old, old_table): (&Version<'_>, &StoredTable),
    (new, new_table): (&mut Version<'_>, &StoredTable),
) -> rusqlite::Result<Option<String>> {
    let name = &old_table.name;
    let index = new.schema.table(name).unwrap_or_default();
    let columns = Vec::from_iter(old_table.columns.iter().map(|column| quote(&column.name)));
    let mut scan = old.sqlite.prepare(&format!("SELECT {} FROM {}", columns.join(", "), quote(name)))?;
    let read = |row: &rusqlite::Row<'_>| {
        (0..columns.len()).map(|column| row.get_ref(column).map(Value::from_sql)).collect()
    };
    for before in scan.query_map([], read)? {
        let before: Vec<Value> = before?;
        let (key_values, values) = before.split_at(old_table.key_length);
        let key = encode_key(key_values).unwrap_or_default();
        let Some(after) = new.loader.find(&new.sqlite, index, key_values)? else {
            let reason = new.loader.reason_aside(&new.sqlite, index, &key)?.unwrap_or_default().0;
            return Ok(Some(format!(
                "it would hide the row {key} of {name} ({reason}). Correct or delete such rows first"
            )));
        };
        for (column, value) in old_table.fields().iter().zip(values) {
            let place = new_table.fields().iter().position(|other| other.field == column.field);
            if place.is_some_and(|place| after[new_table.key_length + place] != *value) {
                return Ok(Some(format!(
                    "it would change {name}.{} in the row {key}. Keep the column's type and default, or add a new column and fill it \
                     with a job",
                    column.name
                )));
            }
        }
    }
    Ok(None)
}
