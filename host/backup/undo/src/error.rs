//! Why an undo ended early.

use numax_crdt::{ApplyError, RowError};
use numax_replica::{CommitError, DraftError};
use numax_store::KvError;
use numax_store_tools::DatastoreError;

/// Why an undo ended early. The batches that it has committed stay, and it can be run again.
#[derive(Debug, thiserror::Error)]
pub enum UndoError {
    /// The datastore or a past state cannot be read.
    #[error("cannot read the data: {0}")]
    Read(String),
    /// A batch was refused or rolled back.
    #[error("cannot write the restored values: {0}")]
    Write(String),
    /// A write exceeds a limit.
    #[error("{0}")]
    Invalid(String),
    /// The [`Host`](crate::Host) asked it to stop.
    #[error("the undo was interrupted")]
    Interrupted,
}

impl From<DraftError> for UndoError {
    fn from(error: DraftError) -> Self {
        match error {
            DraftError::Invalid(detail) => Self::Invalid(detail),
            other => Self::Read(other.to_string()),
        }
    }
}

impl From<CommitError> for UndoError {
    fn from(error: CommitError) -> Self {
        Self::Write(error.to_string())
    }
}

impl From<numax_yjs::Error> for UndoError {
    fn from(error: numax_yjs::Error) -> Self {
        Self::Invalid(error.to_string())
    }
}

macro_rules! read_errors {
    ($($source:ty),*) => {$(
        impl From<$source> for UndoError {
            fn from(error: $source) -> Self {
                Self::Read(error.to_string())
            }
        }
    )*};
}

read_errors!(ApplyError, RowError, KvError, DatastoreError);
