//! Queries and their results.

use rusqlite::types::ValueRef;

/// The most rows in a result.
pub const MAX_ROWS: usize = 10_000;

/// The most bytes in a result, and in any value that a query computes.
pub const MAX_BYTES: usize = 4 << 20;

/// The rows from which on a full scan is worth a warning. A shorter one takes about as long as a request.
const LARGE_SCAN: u64 = 1_000;

/// A parameter, or a cell of a result.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// SQL's NULL.
    Null,
    /// A signed 64-bit integer.
    Integer(i64),
    /// A floating-point number.
    Real(f64),
    /// Unicode text.
    Text(String),
    /// Bytes.
    Blob(Vec<u8>),
}

impl Value {
    pub(crate) fn as_sql(&self) -> ValueRef<'_> {
        match self {
            Self::Null => ValueRef::Null,
            Self::Integer(number) => ValueRef::Integer(*number),
            Self::Real(number) => ValueRef::Real(*number),
            Self::Text(text) => ValueRef::Text(text.as_bytes()),
            Self::Blob(bytes) => ValueRef::Blob(bytes),
        }
    }

    /// Text is invalid UTF-8 only if a query has cast a blob. The invalid bytes become U+FFFD.
    pub(crate) fn from_sql(value: ValueRef<'_>) -> Self {
        match value {
            ValueRef::Null => Self::Null,
            ValueRef::Integer(number) => Self::Integer(number),
            ValueRef::Real(number) => Self::Real(number),
            ValueRef::Text(text) => Self::Text(String::from_utf8_lossy(text).into_owned()),
            ValueRef::Blob(bytes) => Self::Blob(bytes.to_vec()),
        }
    }

    /// What the value counts towards the size of a result. Every value counts at least 8 bytes.
    pub(crate) fn bytes(&self) -> usize {
        let length = match self {
            Self::Text(text) => text.len(),
            Self::Blob(bytes) => bytes.len(),
            _ => 0,
        };
        length.max(8)
    }
}

/// What a statement can read besides rows. A module without a `[database]` has none.
#[derive(Debug, Clone, Copy, Default)]
pub struct Environment {
    /// The time in Unix milliseconds, if the statement may read it.
    pub now_ms: Option<u64>,
    /// The seed of its random numbers, if it may have any.
    pub seed: Option<u128>,
    /// The result of `last_insert_rowid()`.
    pub last_id: i64,
    /// The result of `changes()`.
    pub changes: u64,
}

/// One statement with its parameters and limits.
#[derive(Debug, Clone, Copy)]
pub struct Query<'a> {
    /// The text of the statement.
    pub statement: &'a str,
    /// One value for each placeholder.
    pub parameters: &'a [Value],
    /// A result with more rows is an error, unless `truncate` is set.
    pub max_rows: usize,
    /// Stops after `max_rows` rows.
    pub truncate: bool,
    /// A result with more bytes is an error.
    pub max_bytes: usize,
    /// What it can read besides rows, if the module has a `[database]`.
    pub environment: Environment,
    /// Whether it may wait for other statements and for the follower. If not, it fails with [`Error::Busy`](crate::Error::Busy).
    pub may_wait: bool,
}

impl<'a> Query<'a> {
    /// A query with the limits [`MAX_ROWS`] and [`MAX_BYTES`].
    pub fn new(statement: &'a str, parameters: &'a [Value]) -> Self {
        Self {
            statement,
            parameters,
            max_rows: MAX_ROWS,
            truncate: false,
            max_bytes: MAX_BYTES,
            environment: Environment::default(),
            may_wait: true,
        }
    }

    /// A query without parameters that stops after `rows` rows.
    pub fn first_rows(statement: &'a str, rows: usize) -> Self {
        Self { max_rows: rows, truncate: true, ..Self::new(statement, &[]) }
    }
}

/// The result of a query.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Answer {
    /// The names of the columns.
    pub columns: Vec<String>,
    /// Their declared types, if the module has a `[database]`. That of an expression is empty.
    pub types: Vec<String>,
    /// One list for each row, with one value for each column.
    pub rows: Vec<Vec<Value>>,
    /// The declared tables that the query reads, as sorted indexes into [`Database::tables`](crate::Database::tables). An `each`
    /// or `search` table counts as the table that declares it.
    pub tables: Vec<usize>,
    /// The [version](crate::Database::version) of those tables before the query ran.
    pub version: u64,
    /// The rows that the query stepped through in full scans of tables or indexes.
    pub scanned: u64,
}

impl Answer {
    /// Whether the query scanned so many rows that it probably needs an index.
    pub fn scans_large_table(&self) -> bool {
        self.scanned >= LARGE_SCAN
    }
}
