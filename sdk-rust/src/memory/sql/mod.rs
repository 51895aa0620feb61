//! `sql` on a node in memory. Each query builds an SQLite database in memory from the node's values.

mod database;
mod guard;
mod json;
mod math_functions;
mod rows;
mod search;
pub(super) mod tables;

use super::limits::require;
use super::node::{World, here};
use super::{Error, Result, add_live};
use crate::sql::{Rows, Value};
use rusqlite::types::{Value as Cell, ValueRef};
use rusqlite::{Connection, ErrorCode, params_from_iter};
use std::sync::PoisonError;
use std::time::{Duration, Instant};
use tables::Table;

const MAX_ROWS: usize = 10_000;
const MAX_BYTES: usize = 4 << 20;

/// A test node has no quotas, but an endless query must not hang the test.
const MAX_TIME: Duration = Duration::from_secs(10);

/// Sets the tables of all nodes of the test.
pub fn declare(policy: &str) -> std::result::Result<(), String> {
    *World::current().tables.lock().unwrap_or_else(PoisonError::into_inner) = tables::parse(policy)?;
    Ok(())
}

/// The tables and their database, if the statement may run on them.
fn prepare(statement: &str, parameters: &[Value]) -> Result<(Vec<Table>, Connection)> {
    let tables = World::current().tables.lock().unwrap_or_else(PoisonError::into_inner).clone();
    require(!tables.is_empty(), "the module has no tables; declare them with numax::test::tables")?;
    let database = here(|node| database::build(&tables, node))
        .map_err(|e| Error::Unavailable(format!("cannot build the SQL tables: {e}")))?;
    guard::check(&database, &tables, statement, parameters)?;
    Ok((tables, database))
}

pub fn query(statement: &str, parameters: &[Value]) -> Result<Rows> {
    let (tables, database) = prepare(statement, parameters)?;
    let written = here(|node| Vec::from_iter(node.uncommitted().iter().map(|write| write.row.clone())));
    for table in
        tables.iter().filter(|table| written.iter().any(|(family, key)| table.id(family, key).is_some()))
    {
        // The statement reads a table exactly if it does not compile without it.
        database::remove(&database, table).map_err(refusal)?;
        let why =
            format!("the query reads the table {}, to which this turn has uncommitted writes", table.name);
        require(database.prepare(statement).is_ok(), why + "; commit first")?;
    }
    let (statement, parameters) = search::with_search_terms(statement, parameters);
    run(database, &statement, &parameters)
}

pub fn follow(statement: &str, parameters: &[Value]) -> Result {
    add_live("sql", "", Some(&format!("{statement} {parameters:?}")))?;
    prepare(statement, parameters).map(drop)
}

fn run(mut database: Connection, statement: &str, parameters: &[Value]) -> Result<Rows> {
    let began = Instant::now();
    database.progress_handler(10_000, Some(move || began.elapsed() > MAX_TIME)).map_err(refusal)?;
    let mut statement = database.prepare(statement).map_err(refusal)?;
    let columns = Vec::from_iter(statement.column_names().map(String::from));
    let mut source = statement.query(params_from_iter(parameters.iter().map(parameter))).map_err(refusal)?;
    let mut rows = Vec::new();
    let mut bytes = 0;
    while let Some(row) = source.next().map_err(refusal)? {
        let cells = (0..columns.len()).map(|column| row.get_ref(column).map(value).map_err(refusal));
        let cells: Vec<Value> = cells.collect::<Result<_>>()?;
        bytes += cells.iter().map(size).sum::<usize>();
        require(
            rows.len() < MAX_ROWS,
            format_args!("the result has more than {MAX_ROWS} rows; add a LIMIT clause"),
        )?;
        require(bytes <= MAX_BYTES, format_args!("the result has more than {MAX_BYTES} bytes; select less"))?;
        rows.push(cells);
    }
    Ok(Rows { columns, rows })
}

fn refusal(error: rusqlite::Error) -> Error {
    match error.sqlite_error_code() {
        Some(ErrorCode::OperationInterrupted) => Error::Quota(format!("the query has run for {MAX_TIME:?}")),
        _ => Error::Invalid(error.to_string()),
    }
}

fn parameter(value: &Value) -> Cell {
    match value.clone() {
        Value::Null => Cell::Null,
        Value::Integer(number) => Cell::Integer(number),
        Value::Real(number) => Cell::Real(number),
        Value::Text(text) => Cell::Text(text),
        Value::Blob(bytes) => Cell::Blob(bytes),
    }
}

fn value(cell: ValueRef<'_>) -> Value {
    match cell {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => Value::Integer(number),
        ValueRef::Real(number) => Value::Real(number),
        ValueRef::Text(text) => Value::Text(String::from_utf8_lossy(text).replace(search::SEPARATOR, "")),
        ValueRef::Blob(bytes) => Value::Blob(bytes.into()),
    }
}

/// What a value counts towards the size of a result.
fn size(value: &Value) -> usize {
    match value {
        Value::Text(text) => text.len().max(8),
        Value::Blob(bytes) => bytes.len().max(8),
        _ => 8,
    }
}
