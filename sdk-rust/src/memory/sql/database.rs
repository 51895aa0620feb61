//! Creates and fills the tables. Declared names are plain identifiers, so brackets are enough to quote them.

use super::{MAX_BYTES, Table, math_functions, rows, search};
use crate::memory::node::Node;
use rusqlite::config::DbConfig;
use rusqlite::functions::FunctionFlags;
use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result, params_from_iter};

pub(super) fn build(tables: &[Table], node: &Node) -> Result<Connection> {
    let database = Connection::open_in_memory()?;
    math_functions::register(&database)?;
    // SQLite's own `lower` and `upper` convert only ASCII.
    define(&database, "lower", str::to_lowercase)?;
    define(&database, "upper", str::to_uppercase)?;
    define(&database, "_indexed", search::indexed)?;
    database.execute_batch("BEGIN")?;
    tables.iter().try_for_each(|table| add(&database, table, node))?;
    database.execute_batch("COMMIT")?;
    database.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, false)?;
    database.set_limit(Limit::SQLITE_LIMIT_LENGTH, MAX_BYTES as i32)?;
    Ok(database)
}

/// Adds a function that converts a text.
fn define(database: &Connection, name: &str, convert: fn(&str) -> String) -> Result<()> {
    database.create_scalar_function(
        name,
        1,
        FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC,
        move |call| {
            Ok(match call.get_raw(0) {
                ValueRef::Null => None,
                ValueRef::Integer(number) => Some(number.to_string()),
                ValueRef::Real(number) => Some(convert(&format!("{number:?}"))),
                ValueRef::Text(bytes) | ValueRef::Blob(bytes) => {
                    Some(convert(&String::from_utf8_lossy(bytes)))
                }
            })
        },
    )
}

pub(super) fn remove(database: &Connection, table: &Table) -> Result<()> {
    table.names().iter().try_for_each(|name| database.execute_batch(&format!("DROP TABLE [{name}]")))
}

fn list(names: &[String]) -> String {
    format!("[{}]", names.join("], ["))
}

fn add(database: &Connection, table: &Table, node: &Node) -> Result<()> {
    let name = &table.name;
    let key = match table.source {
        "fields" => "id, field",
        "sets" => "id, element",
        _ => "id",
    };
    let mut columns = Vec::from_iter(key.split(", ").map(|column| format!("{column} text")));
    columns.extend(table.source.ends_with("counters").then(|| "value integer".to_owned()));
    columns.extend(
        table.columns.iter().map(|(column, ty)| format!("[{column}] {}", ty.replace("json", "text"))),
    );
    database
        .execute_batch(&format!("CREATE TABLE [{name}] ({}, PRIMARY KEY ({key}))", columns.join(", ")))?;

    let mut insert = database
        .prepare(&format!("INSERT INTO [{name}] VALUES ({})", vec!["?"; columns.len()].join(", ")))?;
    for row in rows::of(table, node) {
        insert.execute(params_from_iter(row))?;
    }
    for (number, index) in table.indexes.iter().enumerate() {
        database.execute_batch(&format!("CREATE INDEX [{name} {number}] ON [{name}] ({})", list(index)))?;
    }
    for column in &table.each {
        let definitions = key.replace(',', " text,");
        let own_key = key.replace(", ", ", t.");
        database.execute_batch(&format!(
            "CREATE TABLE [{name}_{column}] ({definitions} text, value, PRIMARY KEY ({key}, value)) WITHOUT ROWID;
             INSERT OR IGNORE INTO [{name}_{column}] SELECT t.{own_key}, e.atom FROM [{name}] t, json_each(t.[{column}]) e
             WHERE typeof(e.key) = 'integer' AND e.atom NOT NULL"
        ))?;
    }
    if !table.search.is_empty() {
        let unindexed = key.replace(',', " UNINDEXED,");
        let indexed = list(&table.search);
        let tokenizer = search::TOKENIZER;
        let texts = table.search.join("]), _indexed([");
        database.execute_batch(&format!(
            "CREATE VIRTUAL TABLE [{name}_search] USING fts5({unindexed} UNINDEXED, {indexed}, tokenize = {tokenizer});
             INSERT INTO [{name}_search] SELECT {key}, _indexed([{texts}]) FROM [{name}]"
        ))?;
    }
    Ok(())
}
