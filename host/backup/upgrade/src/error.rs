//! Why a migration failed.

use std::{io, path::Path};

use numax_crdt::{ApplyError, CodecError};
use numax_replica::OpenError;
use numax_snapshots::SnapshotError;
use numax_store::{DiskError, KvError};

pub(crate) type Result<T> = std::result::Result<T, UpgradeError>;

/// Why a migration failed. The old data is whole after each of these.
#[derive(Debug, thiserror::Error)]
pub enum UpgradeError {
    /// The old data cannot be read.
    #[error(
        "the data is damaged: {0}; nothing was changed. Run `numax repair` of the build that wrote it, or migrate another copy"
    )]
    Damaged(String),
    /// The old program was stopped during work that only it can finish.
    #[error(
        "the data was saved during {0}; nothing was changed. Run a node on it with the build that wrote it, stop that \
         node with Ctrl-C, and migrate its datastore"
    )]
    Unfinished(&'static str),
    /// The path names no backup.
    #[error(
        "this is neither a snapshot's folder nor an exported file; to migrate a datastore, name it with --data"
    )]
    NoBackup,
    /// A backup is newer than this program.
    #[error(
        "the backup has {what} {found}, and this program reads up to {known}; use the release that wrote it"
    )]
    Newer {
        /// Which version number.
        what: &'static str,
        /// The backup's.
        found: u64,
        /// This program's.
        known: u64,
    },
    /// The new data is not what was written.
    #[error("verification failed: {0}; nothing was changed. Check the disk and try again")]
    Mismatch(String),
    /// The disk is nearly full.
    #[error(
        "the disk has {} MiB free, and the next step needs {} MiB; nothing was changed. Free some space and try again",
        free >> 20,
        needed.div_ceil(1 << 20)
    )]
    NoSpace {
        /// Free bytes.
        free: u64,
        /// Bytes needed.
        needed: u64,
    },
    /// The folder for the old files is in use.
    #[error("{0} exists, and the old files would go there; nothing was changed. Move it away and try again")]
    Occupied(String),
    /// A file operation failed.
    #[error("{what} failed: {source}; no data is lost. Fix the cause and try again")]
    Io {
        /// The operation, with its path.
        what: String,
        /// The system's error.
        source: io::Error,
    },
    /// A datastore cannot be opened or written.
    #[error(transparent)]
    Datastore(#[from] OpenError),
    /// A storage engine failed.
    #[error(transparent)]
    Store(#[from] KvError),
    /// Files cannot be copied.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The new snapshot cannot be written.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
}

impl From<CodecError> for UpgradeError {
    fn from(error: CodecError) -> Self {
        damaged(error)
    }
}

impl From<ApplyError> for UpgradeError {
    fn from(error: ApplyError) -> Self {
        Self::Mismatch(error.to_string())
    }
}

pub(crate) fn damaged(detail: impl ToString) -> UpgradeError {
    UpgradeError::Damaged(detail.to_string())
}

pub(crate) fn failed(what: &str, path: &Path) -> impl FnOnce(io::Error) -> UpgradeError {
    move |source| UpgradeError::Io { what: format!("{what} {}", path.display()), source }
}
