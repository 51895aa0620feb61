//! SQL, in SQLite's dialect, on the tables that the policy declares under `[database]` and `[tables]`.
//!
//! [`execute`] writes to the database. Each node derives `[tables]` from its merged values: to change such a row, write the value
//! that it comes from.
//!
//! ```no_run
//! # #[cfg(feature = "json")]
//! # fn main() -> numax::Result {
//! #[derive(serde::Deserialize)]
//! struct Article {
//!     id: String,
//!     title: Option<String>,
//! }
//!
//! let newest = "SELECT id, title FROM articles WHERE author = ? ORDER BY created DESC LIMIT ?";
//! let articles: Vec<Article> = numax::sql::query(newest, ("ada", 20))?;
//! let total: Option<u64> = numax::sql::first("SELECT count(*) FROM articles", ())?;
//! # Ok(()) }
//! # #[cfg(not(feature = "json"))]
//! # fn main() {}
//! ```

mod cause;
#[cfg(feature = "json")]
mod decode;
mod execute;
mod params;
mod search;

pub use crate::bindings::imports::numax::runtime::sql::{Rows, Value};
use crate::{Result, host};
use cause::with_cause;
pub use execute::{Changed, Failure, execute};
pub use params::{Params, ToSql};
pub use search::search_terms;

/// Runs one SELECT statement, and returns its rows as they are. It sees what this node had committed when the call began, and
/// the writes of its own turn.
///
/// # Errors
/// `Invalid` for any other statement, and for a result above 10,000 rows or 4 MiB. `Quota` when the query uses up the
/// module's CPU time.
pub fn rows(statement: impl AsRef<str>, params: impl Params) -> Result<Rows> {
    let values = params.values()?;
    host::sql::query(statement.as_ref(), &values).map_err(|error| with_cause(error, &values))
}

/// Runs one SELECT statement, and decodes each row with serde.
///
/// A struct or a map takes the columns by name, and a tuple by position. A number, a `bool` or a `String` takes the only column.
/// NULL needs an `Option`. A field that is itself a struct, a map or a sequence is parsed from its column's JSON text.
///
/// # Errors
/// As [`rows`], and `Json` when a row does not fit `T`.
#[cfg(feature = "json")]
pub fn query<T: serde::de::DeserializeOwned>(
    statement: impl AsRef<str>,
    params: impl Params,
) -> Result<Vec<T>> {
    let Rows { columns, rows } = rows(statement, params)?;
    rows.into_iter().map(|cells| decode::row(&columns, cells)).collect()
}

/// The first row of [`query`], or `None` if there is none.
///
/// # Errors
/// As [`query`].
#[cfg(feature = "json")]
pub fn first<T: serde::de::DeserializeOwned>(
    statement: impl AsRef<str>,
    params: impl Params,
) -> Result<Option<T>> {
    let Rows { columns, rows } = rows(statement, params)?;
    rows.into_iter().next().map(|cells| decode::row(&columns, cells)).transpose()
}

/// Like [`follow`](crate::follow), for a query of at most 1,000 rows. The client receives the result, and the whole result again
/// whenever it changes. Events number the queries of a request from 0.
///
/// # Errors
/// `Invalid` outside a GET request, and for anything but one SELECT statement.
pub fn follow(statement: impl AsRef<str>, params: impl Params) -> Result {
    let values = params.values()?;
    host::sql::follow(statement.as_ref(), &values).map_err(|error| with_cause(error, &values))
}

/// Like [`follow`], for at most 10,000 rows. After the first result, the client receives only the rows that differ.
/// `key` names the column that identifies a row.
///
/// # Errors
/// As for [`follow`], and `Invalid` unless each row has another integer, text or blob as its key.
pub fn follow_keyed(statement: impl AsRef<str>, params: impl Params, key: &str) -> Result {
    let values = params.values()?;
    host::sql::follow_keyed(statement.as_ref(), &values, key).map_err(|error| with_cause(error, &values))
}

impl Rows {
    /// The cell of a row in the column with this name.
    pub fn get(&self, row: usize, column: &str) -> Option<&Value> {
        self.rows.get(row)?.get(self.columns.iter().position(|name| name == column)?)
    }
}

/// Values of different types are never equal, unlike in SQL.
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Null, Self::Null) => true,
            (Self::Integer(a), Self::Integer(b)) => a == b,
            (Self::Real(a), Self::Real(b)) => a == b,
            (Self::Text(a), Self::Text(b)) => a == b,
            (Self::Blob(a), Self::Blob(b)) => a == b,
            _ => false,
        }
    }
}
