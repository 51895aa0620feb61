//! Errors of the log archive.

use numax_snapshots::SnapshotError;

use crate::HistoryError;

/// Why an archive cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// A file is missing, truncated or altered.
    #[error(
        "the archive file {file} is damaged: {detail}; nothing was changed. Put a good copy of the file back, or \
         use the archives of other nodes (for a restore, name them with --from)"
    )]
    Damaged {
        /// Its path or URL.
        file: String,
        /// What is wrong with it.
        detail: String,
    },
    /// A newer numax wrote a file.
    #[error(
        "the archive file {file} has version {found}, and this numax reads version {want}; use a newer numax"
    )]
    Newer {
        /// Its path or URL.
        file: String,
        /// The file's version.
        found: u32,
        /// This program's version.
        want: u32,
    },
    /// Another process has written to this node's archive.
    #[error(
        "another process with this node's identity writes to {place}; stop that copy of the datastore or give it \
         another snapshot_dir, then restart this node"
    )]
    OtherWriter {
        /// The archive's folder or URL.
        place: String,
    },
    /// No archive fits the request.
    #[error("{0}")]
    NoArchive(String),
    /// The datastore cannot be read.
    #[error("cannot read the datastore: {0}")]
    Datastore(String),
    /// The folder or bucket failed, or a snapshot in it.
    #[error(transparent)]
    Location(#[from] SnapshotError),
    /// The state at a time cannot be built.
    #[error(transparent)]
    History(#[from] HistoryError),
}

impl ArchiveError {
    pub(super) fn damaged(file: &str, detail: impl Into<String>) -> Self {
        Self::Damaged { file: file.to_owned(), detail: detail.into() }
    }

    pub(super) fn datastore(error: impl ToString) -> Self {
        Self::Datastore(error.to_string())
    }
}
