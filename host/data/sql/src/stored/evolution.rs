//! Decides whether a new version of a schema can run beside the old one. `trial` tries it on the stored rows.

use super::schema::{Schema, StoredTable};
use crate::query::Value;

/// Returns why the change is refused, whatever rows there are.
pub(crate) fn obstacle(old: &Schema, new: &Schema) -> Option<String> {
    let lacks = |schema: &Schema, table: &StoredTable| {
        !schema.tables.iter().any(|other| other.prefix == table.prefix)
    };
    let dropped = old.tables.iter().find(|table| lacks(new, table));
    let added = new.tables.iter().find(|table| lacks(old, table));
    if old.declaration.name != new.declaration.name {
        let name = &old.declaration.name;
        return Some(format!(
            "the database has a new name, which would hide all rows; keep the name {name:?}"
        ));
    }
    if let Some((dropped, added)) = dropped.zip(added) {
        return Some(format!(
            "it drops the table {} and adds {}. A table cannot be renamed. Add the new table first, copy the rows with a job, and drop \
             the old one in a later deployment",
            dropped.name, added.name
        ));
    }
    pairs(old, new).find_map(|(old, new)| table_obstacle(old, new))
}

/// The tables that both versions have.
pub(crate) fn pairs<'a>(
    old: &'a Schema,
    new: &'a Schema,
) -> impl Iterator<Item = (&'a StoredTable, &'a StoredTable)> {
    old.tables.iter().filter_map(|old| Some((old, new.tables.iter().find(|new| new.prefix == old.prefix)?)))
}

fn table_obstacle(old: &StoredTable, new: &StoredTable) -> Option<String> {
    let name = &old.name;
    let key = |table: &StoredTable| {
        Vec::from_iter(table.key().iter().map(|column| column.name.to_ascii_lowercase()))
    };
    if key(old) != key(new) {
        return Some(format!(
            "it changes the primary key of {name}. Add a new table, and copy the rows with a job"
        ));
    }
    let lacks = |table: &StoredTable, field: &str| !table.fields().iter().any(|column| column.field == field);
    let dropped = old.fields().iter().find(|column| lacks(new, &column.field));
    let is_declared = |name: &str| new.fields().iter().any(|column| column.name == name);
    if let Some(column) = dropped.filter(|column| column.name != column.field && is_declared(&column.name)) {
        return Some(format!(
            "it would hide the values of {name}.{0}. Keep `renamed = {{ \"{name}.{0}\" = {1:?} }}` under [database]",
            column.name, column.field
        ));
    }
    let mut added = new.fields().iter().filter(|column| lacks(old, &column.field));
    if let Some((dropped, added)) = dropped.zip(added.clone().next()) {
        return Some(format!(
            "it drops {name}.{} and adds {name}.{}. For a rename, set `renamed = {{ \"{name}.{}\" = {:?} }}` under [database]. Otherwise \
             deploy the two changes one after the other",
            dropped.name, added.name, added.name, dropped.field
        ));
    }
    let required = added.find(|column| column.is_required && column.missing == Value::Null)?;
    Some(format!(
        "the new column {name}.{} is NOT NULL, but rows that the running version writes have no value for it. Give it a constant DEFAULT",
        required.name
    ))
}
