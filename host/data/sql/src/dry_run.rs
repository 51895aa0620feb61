//! Tries a statement without a node.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use numax_policy::tables::Table;
use rusqlite::OpenFlags;

use crate::{
    connection::Connection,
    error::{Error, QueryFault},
    query::{Answer, Query},
    schema::Statements,
    shared::Target,
    sqlite,
};

/// Only a statement that generates its own rows can take this long on empty tables.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Runs a statement on empty tables in memory, with the guards of any query, and returns at most one row. Blocks.
///
/// # Errors
/// [`Error::Invalid`] if a node would refuse the statement, and [`Error::Interrupted`] after two seconds.
pub fn dry_run(tables: &[Table], statement: &str) -> Result<Answer, Error> {
    let target = Target { path: Path::new(":memory:").into(), analyses: 0 };
    let create = || {
        let sqlite = sqlite::open(&target.path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        tables.iter().try_for_each(|table| sqlite.execute_batch(&Statements::new(table).create))?;
        Connection::guarded(sqlite, &target, tables)
    };
    let cannot_create = |error: String| Error::Unavailable(format!("cannot create the tables: {error}"));
    let mut connection = create().map_err(|error| cannot_create(error.to_string()))?;
    let query = Query::first_rows(statement, 1);
    let began = Instant::now();
    let answer = connection.limited(move || began.elapsed() < TIMEOUT, |it| it.query(&query));
    answer.map_err(|fault| match fault {
        QueryFault::Failed(error) => error,
        QueryFault::Damaged(damage) => cannot_create(damage),
    })
}
