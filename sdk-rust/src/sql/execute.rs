//! Statements on the database that the policy declares under `[database]`.

use super::{Params, Value};
use crate::bindings::imports::numax::runtime::database::{Cells, Outcome};
use crate::{Error, Result, host};

/// What a statement has returned and changed.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Changed {
    /// The names of the columns. Several can have the same name.
    pub columns: Vec<String>,
    /// The rows of a query or of a RETURNING clause, each with one value for each column.
    pub rows: Vec<Vec<Value>>,
    /// How many rows the statement itself has inserted, updated or deleted.
    pub changes: u64,
    /// The id of the last row that the statement has inserted into a table with an INTEGER PRIMARY KEY.
    pub last_id: Option<i64>,
}

impl Changed {
    /// Decodes the rows as [`query`](super::query) does. A tuple takes the columns by position.
    ///
    /// # Errors
    /// `Json` when a row does not fit `T`.
    #[cfg(feature = "json")]
    pub fn decode<T: serde::de::DeserializeOwned>(self) -> Result<Vec<T>> {
        self.rows.into_iter().map(|cells| super::decode::row(&self.columns, cells)).collect()
    }
}

/// An error of SQLite, such as a violated constraint or an unknown column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// SQLite's extended result code, such as 787 for a violated foreign key.
    pub code: u32,
    /// SQLite's message.
    pub message: String,
}

const CONSTRAINT: u32 = 19;
const CONSTRAINT_PRIMARY_KEY: u32 = 1555;
const CONSTRAINT_UNIQUE: u32 = 2067;

impl Failure {
    /// Whether the statement has violated a constraint of any kind.
    pub fn is_constraint(&self) -> bool {
        self.code & 0xff == CONSTRAINT
    }

    /// Whether it has violated a UNIQUE constraint or a primary key.
    pub fn is_duplicate(&self) -> bool {
        matches!(self.code, CONSTRAINT_PRIMARY_KEY | CONSTRAINT_UNIQUE)
    }
}

/// Runs one statement on the module's database: a query, INSERT, UPDATE or DELETE, or one that controls a transaction or a
/// savepoint. Its writes belong to the turn, so a handler's error rolls them back without a transaction.
///
/// ```no_run
/// use numax::{Error, sql};
///
/// # fn main() -> numax::Result {
/// match sql::execute("INSERT INTO users (name) VALUES (?)", ["ada"]) {
///     Ok(inserted) => println!("the id is {:?}", inserted.last_id),
///     Err(Error::Sql(failure)) if failure.is_duplicate() => println!("the name is taken"),
///     Err(error) => return Err(error),
/// }
/// # Ok(()) }
/// ```
///
/// # Errors
/// `Sql` for an error of SQLite. `Invalid` for a statement that would change the schema. `Unavailable` when a write does not
/// merge, and the node reaches no majority.
pub fn execute(statement: impl AsRef<str>, params: impl Params) -> Result<Changed> {
    let done = match host::database::execute(statement.as_ref(), &params.values()?)? {
        Outcome::Done(done) => done,
        Outcome::Failed(failed) => {
            return Err(Error::Sql(Failure { code: failed.code, message: failed.message }));
        }
    };
    let Cells::Values(rows) = done.rows else {
        return Err(Error::Json("the node has packed the rows of a statement as JSON".to_owned()));
    };
    Ok(Changed { columns: done.columns, rows, changes: done.changes, last_id: done.last_id })
}
