//! Tries a statement without a node.

use std::{path::Path, time::Duration};

use rusqlite::OpenFlags;

use crate::{
    connection::Connection,
    error::Error,
    layout::Layout,
    query::{Answer, Environment, Query},
    shared::Target,
    sqlite, statement,
    stored::loader,
};

/// Only a statement that generates its own rows can take this long on empty tables.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Runs a statement on empty tables in memory, with the guards of any query, and returns at most one row. Blocks.
///
/// # Errors
/// [`Error::Invalid`] if a node would refuse the statement, and [`Error::Interrupted`] after two seconds.
pub fn dry_run(layout: &Layout, statement: &str) -> Result<Answer, Error> {
    let target = Target { path: Path::new(":memory:").into(), analyses: 0 };
    let create = || {
        let sqlite = sqlite::open(&target.path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        if layout.tables.schema.is_some() {
            loader::prepare(&sqlite)?;
        }
        layout.tables.create().try_for_each(|statement| sqlite.execute_batch(&statement))?;
        Connection::guarded(sqlite, &target, &layout.tables)
    };
    let mut connection =
        create().map_err(|error| Error::Unavailable(format!("cannot create the tables: {error}")))?;
    let environment = Environment { now_ms: Some(0), seed: Some(0), ..Environment::default() };
    let query = Query { environment, ..Query::first_rows(statement, 1) };
    Ok(connection.limited(statement::within(TIMEOUT), |it| it.query(&query))?)
}
