//! What can go wrong, by who has to act.

use numax_api_types::Problem;
use numax_replica::{DraftError, LogError, OpenError};
use numax_store::{DiskError, KvError};

/// Why a datastore at rest could not be looked at or changed.
#[derive(Debug, thiserror::Error)]
pub enum DatastoreError {
    /// An argument cannot be.
    #[error("{0}")]
    Usage(String),
    /// There is nothing of what was asked for.
    #[error("{0}")]
    Nothing(String),
    /// There is none.
    #[error("{path} holds no datastore")]
    NoDatastore {
        /// The directory.
        path: String,
    },
    /// A running node has it.
    #[error("{path} is open in a running node; stop it first, or look at a copy of the directory")]
    InUse {
        /// The directory.
        path: String,
    },
    /// It is damaged, another program's, or cannot be read.
    #[error("{path}: {source}")]
    Open {
        /// The directory.
        path: String,
        /// What is wrong.
        source: OpenError,
    },
    /// The datastore cannot be opened or made.
    #[error(transparent)]
    Datastore(#[from] OpenError),
    /// Rows cannot be read or are damaged.
    #[error("the rows cannot be read: {0}; run `numax repair` for details")]
    Rows(String),
    /// The log cannot be read.
    #[error(transparent)]
    Log(#[from] LogError),
    /// A line of an exported log is none.
    #[error("line {line} of the log cannot be read: {detail}")]
    Line {
        /// The line's number, from 1.
        line: u64,
        /// What is wrong with it.
        detail: String,
    },
    /// The log does not lead to a datastore.
    #[error("{0}")]
    Unfit(String),
    /// A file could not be read or written.
    #[error("{what} failed: {source}")]
    Io {
        /// What was being done, with the path.
        what: String,
        /// The system's word.
        source: std::io::Error,
    },
}

impl DatastoreError {
    /// For a cursor that no page has given.
    #[must_use]
    pub fn invalid_cursor() -> Self {
        Self::Usage("the cursor is invalid; pass the `next` field of the previous page".to_owned())
    }

    /// For files.
    pub fn io(what: impl Into<String>) -> impl FnOnce(std::io::Error) -> Self {
        let what = what.into();
        move |source| Self::Io { what, source }
    }
}

impl From<KvError> for DatastoreError {
    fn from(error: KvError) -> Self {
        OpenError::from(error).into()
    }
}

impl From<DiskError> for DatastoreError {
    fn from(error: DiskError) -> Self {
        LogError::from(error).into()
    }
}

impl From<numax_crdt::ApplyError> for DatastoreError {
    fn from(error: numax_crdt::ApplyError) -> Self {
        Self::Rows(error.to_string())
    }
}

impl From<numax_crdt::RowError> for DatastoreError {
    fn from(error: numax_crdt::RowError) -> Self {
        Self::Rows(error.to_string())
    }
}

impl From<DraftError> for DatastoreError {
    fn from(error: DraftError) -> Self {
        Self::Rows(error.to_string())
    }
}

impl From<DatastoreError> for Problem {
    fn from(error: DatastoreError) -> Self {
        match error {
            DatastoreError::Usage(detail) => Self::usage(detail),
            DatastoreError::Nothing(detail) => Self::absent(detail),
            other => Self::unavailable(other.to_string()),
        }
    }
}
