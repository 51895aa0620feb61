//! Runs one untrusted statement within limits.

use std::time::{Duration, Instant};

use rusqlite::{Connection, ErrorCode, Statement, StatementStatus, config::DbConfig, limits::Limit};

use crate::{
    clock, environment,
    error::{Error, QueryFault, is_from_system},
    math_functions,
    query::{Answer, MAX_BYTES, Query, Value},
    sqlite::{self, Budget},
    text_functions,
};

/// The memory of one query. Sorts and temporary tables count, because they never go to disk.
const HEAP_MIB: i64 = 64;

const MAX_STATEMENT_BYTES: usize = 64 << 10;

/// rusqlite recurses once for each further statement in a text.
const MAX_SEMICOLONS: usize = 100;

/// The statements that a connection keeps compiled.
pub(crate) const CACHED_STATEMENTS: usize = 64;

/// The instructions between two looks at the clock. One instruction can take milliseconds if its values are large.
const PROGRESS_INSTRUCTIONS: i32 = 100;
const CALLBACK_INTERVAL: Duration = Duration::from_millis(1);

const LIMITS: [(Limit, i32); 11] = [
    (Limit::SQLITE_LIMIT_LENGTH, MAX_BYTES as i32),
    (Limit::SQLITE_LIMIT_SQL_LENGTH, 2 * MAX_STATEMENT_BYTES as i32),
    (Limit::SQLITE_LIMIT_COLUMN, 200),
    (Limit::SQLITE_LIMIT_EXPR_DEPTH, 100),
    (Limit::SQLITE_LIMIT_COMPOUND_SELECT, 50),
    (Limit::SQLITE_LIMIT_VDBE_OP, 25_000),
    (Limit::SQLITE_LIMIT_FUNCTION_ARG, 100),
    (Limit::SQLITE_LIMIT_ATTACHED, 0),
    (Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 256),
    (Limit::SQLITE_LIMIT_VARIABLE_NUMBER, 1_000),
    (Limit::SQLITE_LIMIT_PARSER_DEPTH, 200),
];

/// Libraries generate statements with many columns and parameters, and triggers add to a program.
const DATABASE_LIMITS: [(Limit, i32); 3] = [
    (Limit::SQLITE_LIMIT_COLUMN, 1_000),
    (Limit::SQLITE_LIMIT_VDBE_OP, 250_000),
    (Limit::SQLITE_LIMIT_VARIABLE_NUMBER, 32_766),
];

const FLAGS: [(DbConfig, bool); 7] = [
    (DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true),
    (DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, false),
    (DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, false),
    (DbConfig::SQLITE_DBCONFIG_ENABLE_VIEW, false),
    (DbConfig::SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, false),
    // Otherwise a misspelt column in double quotes is a string.
    (DbConfig::SQLITE_DBCONFIG_DQS_DML, false),
    // Otherwise SQLite compiles a statement again for new parameters.
    (DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true),
];

const SETTINGS: &str = "
    PRAGMA temp_store = MEMORY; PRAGMA cache_size = -8192; PRAGMA cell_size_check = ON; PRAGMA mmap_size = 0;";

/// Sets the limits and the functions of a connection that runs untrusted statements.
pub(crate) fn restrict(sqlite: &mut Connection, has_database: bool) -> rusqlite::Result<()> {
    FLAGS.into_iter().try_for_each(|(flag, value)| sqlite.set_db_config(flag, value).map(drop))?;
    sqlite.execute_batch(SETTINGS)?;
    sqlite.set_prepared_statement_cache_capacity(CACHED_STATEMENTS);
    sqlite.progress_handler(PROGRESS_INSTRUCTIONS, Some(sqlite::must_stop))?;
    let more_limits = DATABASE_LIMITS.into_iter().filter(|_| has_database);
    LIMITS
        .into_iter()
        .chain(more_limits)
        .try_for_each(|(limit, value)| sqlite.set_limit(limit, value).map(drop))?;
    if has_database {
        sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER, true)?;
        return allow_schema(sqlite);
    }
    text_functions::register(sqlite)?;
    math_functions::register(sqlite)?;
    clock::refuse_omitted_times(sqlite)
}

/// Gives a connection what the schema of a `[database]` needs. The host has checked the functions that the schema calls.
pub(crate) fn allow_schema(sqlite: &Connection) -> rusqlite::Result<()> {
    sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, true)?;
    sqlite.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_VIEW, true)?;
    text_functions::register(sqlite)?;
    math_functions::register(sqlite)?;
    environment::register(sqlite)
}

pub(crate) fn check_size(sql: &str) -> Result<(), QueryFault> {
    if sql.len() > MAX_STATEMENT_BYTES || sql.contains('\0') || sql.matches(';').count() > MAX_SEMICOLONS {
        return Err(QueryFault::invalid(format!(
            "a query is one statement with at most {} KiB, {MAX_SEMICOLONS} semicolons and no NUL character; pass values as parameters",
            MAX_STATEMENT_BYTES >> 10
        )));
    }
    Ok(())
}

/// Runs `work` under the heap limit, and interrupts it when `keep_going` returns false.
pub(crate) fn limited<T>(
    mut keep_going: impl FnMut() -> bool + Send + 'static,
    work: impl FnOnce() -> Result<T, QueryFault>,
) -> Result<T, QueryFault> {
    let mut last_call = Instant::now();
    let must_stop = move || {
        let is_due = last_call.elapsed() >= CALLBACK_INTERVAL;
        if is_due {
            last_call = Instant::now();
        }
        is_due && !keep_going()
    };
    let budget = Budget::new(HEAP_MIB << 20, Box::new(must_stop));
    let result = work();
    if budget.has_stopped() {
        return Err(QueryFault::Failed(Error::Interrupted));
    }
    result
}

/// Runs the host's own statements. A row can be larger than the values that a query may compute.
pub(crate) fn with_large_rows<T, E: From<rusqlite::Error>>(
    sqlite: &Connection,
    work: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    let limit = sqlite.set_limit(Limit::SQLITE_LIMIT_LENGTH, i32::MAX)?;
    let result = work();
    sqlite.set_limit(Limit::SQLITE_LIMIT_LENGTH, limit)?;
    result
}

/// A callback for [`limited`] that allows this much time from now.
pub(crate) fn within(timeout: Duration) -> impl FnMut() -> bool + Send + 'static {
    let began = Instant::now();
    move || began.elapsed() < timeout
}

/// Runs a statement that has been checked. The answer's `tables` and `version` are left empty.
pub(crate) fn run(sqlite: &Connection, query: &Query<'_>, has_database: bool) -> Result<Answer, QueryFault> {
    let fault: fn(_) -> _ = if has_database { QueryFault::of_statement } else { QueryFault::from };
    let mut statement = sqlite.prepare_cached(query.statement.trim()).map_err(fault)?;
    bind(&mut statement, query.parameters)?;
    let columns = statement.column_names().map(str::to_string).collect();
    let declared = has_database.then(|| statement.columns()).into_iter().flatten();
    let types = declared.map(|column| column.decl_type().unwrap_or_default().to_owned()).collect();
    statement.reset_status(StatementStatus::FullscanStep);
    statement.reset_status(StatementStatus::AutoIndex);
    let pinned = has_database.then(|| environment::pin(sqlite, query.environment));
    let rows = collect_rows(&mut statement, query, fault);
    if let Some(grant) = pinned.and_then(|pinned| pinned.missing_grant()) {
        return Err(QueryFault::Failed(Error::Ungranted(grant)));
    }
    let steps = |counter| u64::from(statement.get_status(counter).unsigned_abs());
    let scanned = steps(StatementStatus::FullscanStep).max(steps(StatementStatus::AutoIndex));
    Ok(Answer { columns, types, rows: rows?, scanned, ..Answer::default() })
}

pub(crate) fn bind(statement: &mut Statement<'_>, parameters: &[Value]) -> Result<(), QueryFault> {
    let expected = statement.parameter_count();
    let given = parameters.len();
    if expected != given {
        return Err(QueryFault::invalid(format!(
            "the query needs one parameter for each placeholder: expected {expected}, got {given}"
        )));
    }
    for (value, index) in parameters.iter().zip(1_usize..) {
        statement.raw_bind_parameter(index, value.as_sql())?;
    }
    Ok(())
}

fn collect_rows(
    statement: &mut Statement<'_>,
    query: &Query<'_>,
    fault: fn(rusqlite::Error) -> QueryFault,
) -> Result<Vec<Vec<Value>>, QueryFault> {
    let columns = statement.column_count();
    let mut source = statement.raw_query();
    let mut rows = Vec::new();
    let mut bytes = 0;
    while let Some(row) = source.next().map_err(fault)? {
        if rows.len() == query.max_rows {
            return Err(QueryFault::invalid(format!(
                "the result has more rows than {}, the limit for this query; add a LIMIT clause",
                query.max_rows
            )));
        }
        let mut cells = Vec::with_capacity(columns);
        for column in 0..columns {
            let cell = Value::from_sql(row.get_ref(column)?);
            bytes += cell.bytes();
            if bytes > query.max_bytes {
                return Err(QueryFault::invalid(format!(
                    "the result has more bytes than {}, the limit for this query; select fewer columns or rows",
                    query.max_bytes
                )));
            }
            cells.push(cell);
        }
        rows.push(cells);
        if query.truncate && rows.len() == query.max_rows {
            break;
        }
    }
    Ok(rows)
}

pub(crate) fn unreadable(error: &rusqlite::Error) -> QueryFault {
    QueryFault::Failed(Error::Unavailable(format!("cannot read the SQL tables: {error}")))
}

impl From<rusqlite::Error> for QueryFault {
    fn from(error: rusqlite::Error) -> Self {
        match (error.sqlite_error_code(), &error) {
            (Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase), _) => {
                Self::Damaged(error.to_string())
            }
            (Some(ErrorCode::OutOfMemory), _) => Self::invalid(format!(
                "the query is too complex, or needs more than {HEAP_MIB} MiB of memory; simplify it, or add an index or a LIMIT"
            )),
            (Some(ErrorCode::TooBig), _) => {
                Self::invalid(format!("a value in the query has more than {} MiB", MAX_BYTES >> 20))
            }
            (Some(ErrorCode::DiskFull), _) => {
                Self::Failed(Error::Unavailable("the disk is full; free some space".to_owned()))
            }
            _ if is_from_system(&error) => unreadable(&error),
            (_, rusqlite::Error::Empty) => Self::invalid("the query is empty; pass one SELECT statement"),
            (_, rusqlite::Error::MultipleStatement) => {
                Self::invalid("the query has several statements; pass one SELECT statement")
            }
            (_, rusqlite::Error::SqlInputError { msg, offset, .. }) => {
                Self::invalid(format!("{msg} (at byte {offset} of the query)"))
            }
            _ => Self::invalid(error.to_string()),
        }
    }
}
