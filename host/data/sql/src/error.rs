//! Errors of queries and of the follower.

use numax_crdt::{ApplyError, CodecError};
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
}

impl Error {
    /// The error after a wait of [`CATCH_UP_TIMEOUT`](crate::CATCH_UP_TIMEOUT).
    #[must_use]
    pub fn catching_up() -> Self {
        Self::Unavailable("the SQL tables are catching up or being rebuilt; try again".to_string())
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

    /// Whether the connection must not be used again. An interruption can hit SQLite at any allocation.
    pub(crate) fn spoils_connection(&self) -> bool {
        matches!(self, Self::Damaged(_) | Self::Failed(Error::Interrupted))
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
