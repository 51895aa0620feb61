//! A connection that runs untrusted statements within limits.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use numax_policy::tables::Table;
use rusqlite::{ErrorCode, OpenFlags, Statement, StatementStatus, config::DbConfig, limits::Limit};

use crate::{
    clock,
    error::{Error, QueryFault, is_from_system},
    guard::Guard,
    math_functions,
    query::{Answer, MAX_BYTES, Query, Value},
    schema,
    shared::Target,
    sqlite::{self, Budget},
    text_functions,
};

/// The memory of one query. Sorts and temporary tables count, because they never go to disk.
const HEAP_MIB: i64 = 64;

const MAX_STATEMENT_BYTES: usize = 64 << 10;

/// rusqlite recurses once for each further statement in a text.
const MAX_SEMICOLONS: usize = 100;

/// The statements that a connection keeps compiled.
const CACHED_STATEMENTS: usize = 64;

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

pub(crate) struct Connection {
    pub target: Target,
    pub sqlite: rusqlite::Connection,
    guard: Guard,
    /// The statements that the guard has accepted, with the tables that they read.
    accepted: HashMap<String, Vec<usize>>,
}

impl Connection {
    /// Opens a read-only connection.
    pub(crate) fn open(target: &Target, tables: &[Table]) -> Result<Self, QueryFault> {
        let sqlite = sqlite::open(&target.path, OpenFlags::SQLITE_OPEN_READ_ONLY);
        let opened = sqlite.and_then(|sqlite| {
            sqlite.execute_batch("PRAGMA query_only = ON")?;
            Self::guarded(sqlite, target, tables)
        });
        opened.map_err(|error| match is_from_system(&error) && target.path.exists() {
            true => unreadable(&error),
            false => QueryFault::Damaged(error.to_string()),
        })
    }

    /// Opens a connection that can write, but not commit.
    pub(crate) fn open_scratch(target: &Target, tables: &[Table]) -> rusqlite::Result<Self> {
        let sqlite = sqlite::open(&target.path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        let mut connection = Self::guarded(sqlite, target, tables)?;
        connection.sqlite.commit_hook(Some(|| true))?;
        connection
            .sqlite
            .set_prepared_statement_cache_capacity(CACHED_STATEMENTS + schema::statement_count(tables));
        Ok(connection)
    }

    /// Runs the host's own statements. A row can be larger than the values that a query may compute.
    pub(crate) fn with_large_rows<T, E: From<rusqlite::Error>>(
        &self,
        work: impl FnOnce(&rusqlite::Connection) -> Result<T, E>,
    ) -> Result<T, E> {
        let limit = self.sqlite.set_limit(Limit::SQLITE_LIMIT_LENGTH, i32::MAX)?;
        let result = work(&self.sqlite);
        self.sqlite.set_limit(Limit::SQLITE_LIMIT_LENGTH, limit)?;
        result
    }

    /// Sets the limits and the guard of an open connection.
    pub(crate) fn guarded(
        mut sqlite: rusqlite::Connection,
        target: &Target,
        tables: &[Table],
    ) -> rusqlite::Result<Self> {
        FLAGS.into_iter().try_for_each(|(flag, value)| sqlite.set_db_config(flag, value).map(drop))?;
        sqlite.execute_batch(SETTINGS)?;
        sqlite.set_prepared_statement_cache_capacity(CACHED_STATEMENTS);
        sqlite.progress_handler(PROGRESS_INSTRUCTIONS, Some(sqlite::must_stop))?;
        text_functions::register(&sqlite)?;
        math_functions::register(&sqlite)?;
        clock::refuse_omitted_times(&sqlite)?;
        let guard = Guard::install(&mut sqlite, tables)?;
        LIMITS.into_iter().try_for_each(|(limit, value)| sqlite.set_limit(limit, value).map(drop))?;
        Ok(Self { target: target.clone(), sqlite, guard, accepted: HashMap::new() })
    }

    /// Runs `work` under the heap limit, and interrupts it when `keep_going` returns false.
    pub(crate) fn limited<T>(
        &mut self,
        mut keep_going: impl FnMut() -> bool + Send + 'static,
        work: impl FnOnce(&mut Self) -> Result<T, QueryFault>,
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
        let result = work(self);
        if budget.has_stopped() {
            return Err(QueryFault::Failed(Error::Interrupted));
        }
        result
    }

    /// Runs a query. The answer's `version` is left at 0.
    pub(crate) fn query(&mut self, query: &Query<'_>) -> Result<Answer, QueryFault> {
        let sql = query.statement.trim();
        let tables = self.accept(sql)?;
        let mut statement = self.sqlite.prepare_cached(sql)?;
        bind(&mut statement, query.parameters)?;
        let columns: Vec<String> = statement.column_names().map(str::to_string).collect();
        statement.reset_status(StatementStatus::FullscanStep);
        statement.reset_status(StatementStatus::AutoIndex);
        let rows = collect_rows(&mut statement, query)?;
        if sqlite::was_clock_requested()
            && (tables.is_empty() || clock::is_requested_by(&self.sqlite, sql, query.parameters)?)
        {
            return Err(QueryFault::invalid(clock::REFUSAL));
        }
        let steps = |counter| u64::from(statement.get_status(counter).unsigned_abs());
        let scanned = steps(StatementStatus::FullscanStep).max(steps(StatementStatus::AutoIndex));
        Ok(Answer { columns, rows, tables, version: 0, scanned })
    }

    /// Returns the plan of a query, with each step indented below its parent.
    pub(crate) fn explain(&mut self, query: &Query<'_>) -> Result<Vec<String>, QueryFault> {
        let sql = query.statement.trim();
        self.accept(sql)?;
        let mut plan = self.sqlite.prepare(&format!("EXPLAIN QUERY PLAN {sql}"))?;
        if !query.parameters.is_empty() {
            bind(&mut plan, query.parameters)?;
        }
        let mut steps = plan.raw_query();
        let mut lines = Vec::new();
        let mut depths = HashMap::<i64, usize>::new();
        while let Some(step) = steps.next()? {
            let depth = depths.get(&step.get::<_, i64>("parent")?).map_or(0, |depth| depth + 1);
            depths.insert(step.get("id")?, depth);
            lines.push("  ".repeat(depth) + &step.get::<_, String>("detail")?);
        }
        Ok(lines)
    }

    /// Returns the tables that an allowed statement reads.
    pub(crate) fn accept(&mut self, sql: &str) -> Result<Vec<usize>, QueryFault> {
        if let Some(tables) = self.accepted.get(sql) {
            return Ok(tables.clone());
        }
        if sql.len() > MAX_STATEMENT_BYTES || sql.contains('\0') || sql.matches(';').count() > MAX_SEMICOLONS
        {
            return Err(QueryFault::invalid(format!(
                "a query is one statement with at most {} KiB, {MAX_SEMICOLONS} semicolons and no NUL character; pass values as parameters",
                MAX_STATEMENT_BYTES >> 10
            )));
        }
        let tables = self.guard.check(&self.sqlite, sql)?.map_err(QueryFault::invalid)?;
        if self.accepted.len() >= CACHED_STATEMENTS {
            self.accepted.clear();
        }
        self.accepted.insert(sql.to_string(), tables.clone());
        Ok(tables)
    }
}

fn bind(statement: &mut Statement<'_>, parameters: &[Value]) -> Result<(), QueryFault> {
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

fn collect_rows(statement: &mut Statement<'_>, query: &Query<'_>) -> Result<Vec<Vec<Value>>, QueryFault> {
    let columns = statement.column_count();
    let mut source = statement.raw_query();
    let mut rows = Vec::new();
    let mut bytes = 0;
    while let Some(row) = source.next()? {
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

fn unreadable(error: &rusqlite::Error) -> QueryFault {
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
