//! Checks `merge`: concurrent writes of the listed tables and columns must not be able to break a rule.

use std::collections::BTreeSet;

use rusqlite::{Connection, ffi};

use super::schema::{Schema, StoredTable};
use crate::{error::Refusal, schema::quote};

/// What a statement can break or cause.
#[derive(Debug, Default)]
struct Rules {
    fires_trigger: bool,
    has_unique: bool,
    has_foreign_key: bool,
    /// The CHECK and NOT NULL constraints, by the names that their errors have.
    checks: BTreeSet<String>,
}

/// Marks what the declaration lists.
pub(super) fn apply(sqlite: &Connection, schema: &mut Schema) -> Result<(), Refusal> {
    let mut listed = Vec::new();
    for entry in schema.declaration.merge.clone() {
        let unknown =
            || Refusal(format!("`database.merge` lists {entry}, which is not a table or a stored column"));
        let (table, column) =
            entry.split_once('.').map_or((&*entry, None), |(table, column)| (table, Some(column)));
        let index = schema.table(table).ok_or_else(unknown)?;
        let table = &mut schema.tables[index];
        let column = column.map(|name| table.column(name).ok_or_else(unknown)).transpose()?;
        match column {
            Some(column) => table.columns[column].merges = true,
            None => table.merges = true,
        }
        listed.push((entry, index, column));
    }
    for (entry, table, column) in listed {
        let obstacle = match column {
            Some(column) => column_obstacle(sqlite, &schema.tables[table], column)?,
            None => table_obstacle(sqlite, schema, table)?,
        };
        if let Some(obstacle) = obstacle {
            return Err(Refusal(format!("{entry} cannot be in `database.merge`, because {obstacle}")));
        }
    }
    Ok(())
}

fn column_obstacle(
    sqlite: &Connection,
    table: &StoredTable,
    column: usize,
) -> Result<Option<String>, Refusal> {
    let rules = update_rules(sqlite, table, column)?;
    let obstacle = if column < table.key_length {
        "it is part of the primary key"
    } else if rules.fires_trigger {
        "its update fires a trigger"
    } else if rules.has_unique {
        "it is in a UNIQUE index"
    } else if rules.has_foreign_key {
        "it is in a foreign key"
    } else {
        return shared_check(sqlite, table, column);
    };
    Ok(Some(obstacle.to_owned()))
}

fn table_obstacle(sqlite: &Connection, schema: &Schema, index: usize) -> Result<Option<String>, Refusal> {
    let table = &schema.tables[index];
    if table.has_unique {
        return Ok(Some("it has a UNIQUE rule besides a primary key with the BINARY collation".to_owned()));
    }
    for reference in &schema.references {
        let parent = &schema.tables[reference.parent];
        let child = &schema.tables[reference.child];
        let names_key = reference.targets.iter().all(|target| *target < parent.key_length);
        if reference.child == index && !(reference.cascades && names_key) {
            return Ok(Some(format!(
                "its foreign key to {} is not ON DELETE CASCADE to a primary key",
                parent.name
            )));
        }
        if reference.parent == index && !child.merges {
            return Ok(Some(format!("the table {} refers to it and does not merge", child.name)));
        }
    }
    let name = quote(&table.name);
    for statement in [format!("INSERT INTO {name} DEFAULT VALUES"), format!("DELETE FROM {name}")] {
        if rules(sqlite, &statement)?.fires_trigger {
            return Ok(Some("an insert or a delete fires a trigger".to_owned()));
        }
    }
    for column in table.key_length..table.columns.len() {
        if let Some(obstacle) = shared_check(sqlite, table, column)? {
            return Ok(Some(obstacle));
        }
    }
    Ok(None)
}

/// Merging can combine the values of two writes, which a rule over both columns has never seen together.
fn shared_check(sqlite: &Connection, table: &StoredTable, column: usize) -> Result<Option<String>, Refusal> {
    let own = update_rules(sqlite, table, column)?.checks;
    for other in (table.key_length..table.columns.len()).filter(|other| *other != column && !own.is_empty()) {
        if !own.is_disjoint(&update_rules(sqlite, table, other)?.checks) {
            let [a, b] = [column, other].map(|column| &table.columns[column].name);
            return Ok(Some(format!("the columns {a} and {b} share a CHECK")));
        }
    }
    Ok(None)
}

fn update_rules(sqlite: &Connection, table: &StoredTable, column: usize) -> rusqlite::Result<Rules> {
    rules(
        sqlite,
        &format!("UPDATE OR ABORT {} SET {} = ?", quote(&table.name), quote(&table.columns[column].name)),
    )
}

/// SQLite compiles only the rules that a statement can break. See sqlite.org/opcode.html.
fn rules(sqlite: &Connection, statement: &str) -> rusqlite::Result<Rules> {
    let mut rules = Rules::default();
    let mut explain = sqlite.prepare(&format!("EXPLAIN {statement}"))?;
    let mut program = explain.raw_query();
    while let Some(step) = program.next()? {
        let text: String = step.get("p4").unwrap_or_default();
        match (&*step.get::<_, String>("opcode")?, step.get::<_, i32>("p1")?) {
            // The program of a trigger begins with its name. That of a cascade has none.
            ("Init", _) if text.starts_with("-- TRIGGER") => rules.fires_trigger = true,
            ("Halt", ffi::SQLITE_CONSTRAINT_UNIQUE) => rules.has_unique = true,
            ("FkCounter", _) | ("Halt", ffi::SQLITE_CONSTRAINT_FOREIGNKEY) => rules.has_foreign_key = true,
            ("Halt" | "HaltIfNull", ffi::SQLITE_CONSTRAINT_CHECK | ffi::SQLITE_CONSTRAINT_NOTNULL) => {
                rules.checks.insert(text);
            }
            _ => {}
        }
    }
    Ok(rules)
}
