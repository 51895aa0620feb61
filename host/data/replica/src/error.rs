//! What can go wrong, by who has to act on it.

use numax_crdt::{ApplyError, CodecError, RowError};
use numax_store::{DiskError, KvError};

/// Why the log could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The disk refused.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A record or header is damaged and was not the torn end of the log.
    #[error(
        "the log is damaged: {file} at byte {offset}: {detail}; run `numax repair` to see what is lost and \
         continue without it, or restore a snapshot"
    )]
    Corrupt {
        /// The segment's file.
        file: String,
        /// Where in the file.
        offset: u64,
        /// What is wrong there.
        detail: String,
    },
    /// A file in the log's directory is not ours.
    #[error(
        "{file} is not a numax log segment; move it out of the log's directory, or run `numax repair` if it is a damaged segment"
    )]
    Foreign {
        /// The file.
        file: String,
    },
    /// A segment of another version.
    #[error(
        "{file} has version {found} of the log's format, this program reads {want}; use the program that wrote it, \
         or a newer one"
    )]
    Schema {
        /// The segment's file.
        file: String,
        /// The version found.
        found: u32,
        /// The version wanted.
        want: u32,
    },
    /// The reader asks for what the log no longer has.
    #[error("the log no longer contains the requested batches; the peer needs a state transfer")]
    Behind,
}

/// Why a datastore could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process holds it.
    #[error(
        "{path} is in use by another process; stop that node first, or choose another datastore with --data"
    )]
    Locked {
        /// The directory.
        path: String,
    },
    /// There is none, where one is needed.
    #[error("{path} holds no datastore")]
    NoDatastore {
        /// The directory.
        path: String,
    },
    /// It belongs to another node, or to no numax node.
    #[error(
        "{path} is not this node's datastore: {detail}; give the node its own directory, or put its old key back into identity/"
    )]
    Foreign {
        /// The directory or file.
        path: String,
        /// What does not fit.
        detail: String,
    },
    /// The file that says whose datastore it is, is damaged. Nothing that was written stands in it.
    #[error("{file} is damaged ({detail}); no data is lost: `numax repair --data DIR` recreates the file")]
    Meta {
        /// The file.
        file: &'static str,
        /// What is wrong with it.
        detail: String,
    },
    /// It was written by a program with another schema.
    #[error(
        "the datastore has schema {found}, but {this} supports schema {want}. It was last opened by {by}; start \
         it with that program, or restore a snapshot that this program can read"
    )]
    Schema {
        /// The datastore's schema.
        found: u64,
        /// The one of this program.
        want: u64,
        /// This program.
        this: &'static str,
        /// The program that had it open last.
        by: String,
    },
    /// A pre-release build wrote it. Its format carries the same version number as the first released one.
    #[error(
        "this datastore was written by a pre-release numax (such as commit 57b55d5) and has an older format; nothing \
         was changed. Convert it with `numax migrate --data DIR`"
    )]
    Prerelease,
    /// A migration is replacing its files, or was interrupted there.
    #[error(
        "a migration of this datastore has not finished; no data is lost. Finish it with `numax migrate --data DIR`"
    )]
    Migrating,
    /// The directory is not a datastore, and has a file where a datastore would write its own.
    #[error(
        "{path} is not part of a numax datastore, and a datastore needs that name; nothing was changed. Move it, or \
         choose an empty directory for the datastore"
    )]
    Occupied {
        /// The file or directory.
        path: String,
    },
    /// Rows are missing that cannot be rebuilt from the log.
    #[error(
        "rows are lost, and cannot be rebuilt from the log: {detail}; restore a snapshot, or run `numax repair \
         --data DIR` to keep the remaining rows and fetch the rest from peers"
    )]
    RowsLost {
        /// Why not.
        detail: String,
    },
    /// A repair would lose data that no peer may have, and was not allowed to.
    #[error("{detail}; to continue without it, run `numax repair --accept-loss --data DIR`")]
    WouldLose {
        /// What would be lost.
        detail: String,
    },
    /// Its parts do not fit together.
    #[error("the datastore is damaged: {detail}; run `numax repair` for details, or restore a snapshot")]
    Corrupt {
        /// What does not fit.
        detail: String,
    },
    /// The log.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The engine.
    #[error(transparent)]
    Store(#[from] KvError),
    /// It is open, and cannot do what was asked.
    #[error(transparent)]
    Busy(#[from] CommitError),
    /// A file or thread could not be made.
    #[error("{what} failed: {detail}")]
    Io {
        /// What was being done, with the path.
        what: String,
        /// The operating system's word.
        detail: String,
    },
}

impl OpenError {
    /// The same where the log does not bring back what is damaged.
    pub(crate) fn without_log(self) -> Self {
        match self {
            Self::Store(damage) => Self::RowsLost { detail: damage.to_string() },
            other => other,
        }
    }
}

impl From<DiskError> for OpenError {
    fn from(error: DiskError) -> Self {
        Self::Log(LogError::Disk(error))
    }
}

/// Why a batch was not committed. Nothing of it is there, now or later; of batches of peers that were appended before a
/// sync failed ([`ReadOnly`](Self::ReadOnly)) nobody knows until the next start.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommitError {
    /// The batch cannot be committed as it is, for example because a counter would overflow.
    #[error("{0}")]
    Invalid(String),
    /// Not now: the disk is full, or an engine call failed. Nothing was changed; a later try may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// The datastore takes no more writes until the node is started again.
    #[error("the datastore is read-only: {0}; fix the disk and restart the node")]
    ReadOnly(String),
    /// The replica was shut down.
    #[error("the datastore is closed")]
    Closed,
}

/// Why a peer is not given a page of this node's state.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// The rows do not cover what the pages before do.
    #[error("this node lacks batches that it needs to continue the state transfer")]
    Behind,
    /// The checksum of the rows is being verified, once before state is sent.
    #[error("this node's rows are being checked")]
    NotYet,
    /// Rows have gone.
    #[error("{}", ROWS_LOST)]
    Lost,
    /// The rows cannot be read.
    #[error(transparent)]
    Store(#[from] KvError),
    /// A row is damaged.
    #[error(transparent)]
    Damaged(#[from] ApplyError),
}

/// The message when rows are lost, for the operator and for peers.
pub(crate) const ROWS_LOST: &str = "rows of this datastore are lost, so it cannot serve a state transfer; the node fetches the rows from peers, or \
    rebuilds them from the log at the next start";

/// What goes wrong inside the core, before it is decided whom it concerns.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CoreError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    Store(#[from] KvError),
    #[error(transparent)]
    Apply(#[from] ApplyError),
    #[error("rows are lost: {0}")]
    RowsLost(String),
    #[error("a batch in the log cannot be read: {0}")]
    Batch(#[from] CodecError),
    #[error("the rows that it changes are too large to fit in memory together")]
    Oversized,
    #[error(transparent)]
    Refused(CommitError),
}

impl From<RowError> for CoreError {
    fn from(error: RowError) -> Self {
        Self::Apply(ApplyError::Row(error))
    }
}

impl From<CoreError> for OpenError {
    fn from(error: CoreError) -> Self {
        match error {
            CoreError::Log(error) => Self::Log(error),
            CoreError::Store(error) => Self::Store(error),
            CoreError::RowsLost(detail) => Self::RowsLost { detail },
            CoreError::Apply(error) => Self::Store(KvError::Corrupt { detail: error.to_string() }),
            other => Self::Corrupt { detail: other.to_string() },
        }
    }
}

/// A request that would fail again if it were repeated.
pub(crate) fn invalid(why: &str) -> CoreError {
    CoreError::Refused(CommitError::Invalid(why.to_string()))
}
