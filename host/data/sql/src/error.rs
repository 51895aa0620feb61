//! Errors of queries and of the follower.

use numax_crdt::{ApplyError, CodecError};
use numax_policy::Capability;
use numax_replica::DraftError;
use rusqlite::ErrorCode;

/// Why a query has no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The statement, its parameters or the size of its result are not allowed.
    #[error("{0}")]
    Invalid(String),
    /// The caller's callback stopped the query.
    #[error("the query was interrupted")]
    Interrupted,
    /// The tables cannot be read now. A later attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// The statement would have to wait, and [may not](crate::Query::may_wait). It has changed nothing.
    #[error("the SQL tables are busy; try again")]
    Busy,
    /// SQLite has refused a statement on a `[database]`, which has changed nothing.
    #[error("{message}")]
    Failed {
        /// SQLite's extended result code.
        code: u32,
        /// SQLite's message.
        message: String,
        /// Whether the statement asks to roll the open transaction back, as `OR ROLLBACK` does.
        ends_transaction: bool,
    },
    /// The statement needs the time or random numbers, and its environment has none.
    #[error("this statement cannot read the clock or random numbers; pass the value as a parameter")]
    Ungranted(Capability),
    /// The statement stores something, but its draft takes only removals.
    #[error("the module's storage is full")]
    Full,
}

impl Error {
    /// The error after a wait of [`CATCH_UP_TIMEOUT`](crate::CATCH_UP_TIMEOUT).
    #[must_use]
    pub fn catching_up() -> Self {
        Self::Unavailable("the SQL tables are catching up or being rebuilt; try again".to_string())
    }

    /// The error for a statement of a module without a `[database]`.
    #[must_use]
    pub fn no_database() -> Self {
        Self::Invalid("the module has no database; declare one under [database] in its policy".to_string())
    }

    pub(crate) fn closed() -> Self {
        Self::Unavailable("the SQL tables are closed".to_string())
    }
}

/// Why a connection has no result.
#[derive(Debug)]
pub(crate) enum QueryFault {
    /// The file is intact, as far as the query can tell.
    Failed(Error),
    /// The file must be rebuilt.
    Damaged(String),
}

impl QueryFault {
    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::Failed(Error::Invalid(message.into()))
    }

    /// Keeps SQLite's code for an error that a guest's statement has caused. Drivers need it.
    pub(crate) fn of_statement(error: rusqlite::Error) -> Self {
        let found = match &error {
            rusqlite::Error::SqlInputError { error, .. } | rusqlite::Error::SqliteFailure(error, _) => *error,
            _ => return error.into(),
        };
        match found.code {
            ErrorCode::ConstraintViolation | ErrorCode::TypeMismatch | ErrorCode::Unknown => {
                Self::Failed(Error::Failed {
                    code: found.extended_code.get().unsigned_abs(),
                    message: Refusal::from(error).0,
                    ends_transaction: false,
                })
            }
            _ => error.into(),
        }
    }

    /// Whether the connection must not be used again. An interruption can hit SQLite at any allocation.
    pub(crate) fn spoils_connection(&self) -> bool {
        matches!(self, Self::Damaged(_) | Self::Failed(Error::Interrupted))
    }
}

/// For a connection without a file, which cannot be damaged.
impl From<QueryFault> for Error {
    fn from(fault: QueryFault) -> Self {
        match fault {
            QueryFault::Failed(error) => error,
            QueryFault::Damaged(damage) => Self::Unavailable(damage),
        }
    }
}

/// Why a schema or a file is refused.
#[derive(Debug)]
pub(crate) struct Refusal(pub String);

impl From<Refusal> for Error {
    fn from(Refusal(reason): Refusal) -> Self {
        Self::Invalid(reason)
    }
}

impl From<rusqlite::Error> for Refusal {
    fn from(error: rusqlite::Error) -> Self {
        match error {
            rusqlite::Error::SqlInputError { msg, .. } => Self(msg),
            error => Self(error.to_string()),
        }
    }
}

/// Why the follower cannot continue with its file.
#[derive(Debug)]
pub(crate) enum Fault {
    /// The database was closed.
    Stopped,
    /// The file no longer matches the rows, and must be rebuilt.
    Stale(&'static str),
    /// The file must be rebuilt.
    Damaged(String),
    /// The disk or the datastore failed. The follower tries again later.
    Failed(String),
}

impl From<rusqlite::Error> for Fault {
    /// The follower's statements are fixed, so any error that the system did not cause means that the file is wrong.
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            Some(ErrorCode::DiskFull) => Self::Failed("the disk is full; free some space".to_string()),
            _ if is_from_system(&error) => Self::Failed(error.to_string()),
            _ => Self::Damaged(error.to_string()),
        }
    }
}

impl From<DraftError> for Fault {
    fn from(error: DraftError) -> Self {
        Self::Failed(format!("cannot read the rows: {error}"))
    }
}

impl From<ApplyError> for Fault {
    fn from(error: ApplyError) -> Self {
        Self::Failed(format!("cannot read the rows: {error}"))
    }
}

impl From<CodecError> for Fault {
    fn from(_: CodecError) -> Self {
        Self::Stale("a batch cannot be decoded")
    }
}

/// Whether the operating system caused an error, rather than a statement or the content of the file.
pub(crate) fn is_from_system(error: &rusqlite::Error) -> bool {
    matches!(
        error.sqlite_error_code(),
        Some(
            ErrorCode::CannotOpen
                | ErrorCode::DatabaseBusy
                | ErrorCode::DatabaseLocked
                | ErrorCode::DiskFull
                | ErrorCode::FileLockingProtocolFailed
                | ErrorCode::OutOfMemory
                | ErrorCode::PermissionDenied
                | ErrorCode::ReadOnly
                | ErrorCode::SystemIoFailure
        )
    )
}
