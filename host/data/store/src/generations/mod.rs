//! Generations of rows, for whatever replaces them all: a state transfer, a restored snapshot, another engine, a
//! repair.
//!
//! New rows are written into an engine of their own, which becomes current in one step. So after a crash there are
//! the old rows or the new ones, never parts of both.

pub mod fs;
pub mod mem;
mod rewrite;

use std::sync::Arc;

use crate::{
    kv::{KvBackend, KvError, KvRead},
    rows::copy_rows,
};

/// The disk space that generations take. Holes in files do not count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FileBytes {
    /// Bytes of the current rows.
    pub rows: u64,
    /// Bytes of the checkpoint; 0 if there is none, or if the system does not tell.
    pub checkpoint: u64,
}

/// The current engine, perhaps one that is being filled to replace it, and perhaps a checkpoint. All calls block.
pub trait Generations: Send + Sync {
    /// The current rows.
    fn current(&self) -> Arc<dyn KvBackend>;

    /// A number that survives restarts, and changes whenever all rows are replaced. It is 0 for generations without files.
    fn number(&self) -> u64 {
        0
    }

    /// The engine that is being filled, perhaps since an earlier process. It has at least what was synced.
    ///
    /// # Errors
    /// When it cannot be opened: then it is of no use any more.
    fn next(&self) -> Result<Option<Arc<dyn KvBackend>>, KvError>;

    /// Starts filling an empty engine; one that was being filled is discarded.
    ///
    /// # Errors
    /// See [`KvError`]: the current rows are as they were.
    fn begin(&self) -> Result<Arc<dyn KvBackend>, KvError>;

    /// Syncs the engine that is being filled, and makes it current. The old one is removed when nobody uses it any
    /// more.
    ///
    /// # Errors
    /// [`KvError::Undecided`]: nothing may be written to either until the next start. After any other error the old one counts,
    /// and the new one waits on; it may not be whole, unless the error [passes](KvError::passes). [`KvError::Closed`] when
    /// none was begun.
    fn switch(&self) -> Result<Arc<dyn KvBackend>, KvError>;

    /// Discards the engine that is being filled, if there is one.
    ///
    /// # Errors
    /// See [`KvError`].
    fn discard(&self) -> Result<(), KvError>;

    /// The checkpoint, if there is one.
    ///
    /// # Errors
    /// When it cannot be opened.
    fn saved(&self) -> Result<Option<Arc<dyn KvRead>>, KvError>;

    /// When the checkpoint was made, in Unix milliseconds. None if there is no checkpoint, or its time is not known.
    fn saved_ms(&self) -> Option<u64> {
        None
    }

    /// Copies all rows of a view as the new checkpoint, synced: from it and the log after it damaged rows can be
    /// rebuilt. Takes long.
    ///
    /// # Errors
    /// Those of both engines, [`KvError::Low`] if it does not fit: the last copy is there as it was.
    fn save(&self, view: &dyn KvRead) -> Result<(), KvError>;

    /// The same, but if it does not fit beside the last one, that goes first, once all rows have been read.
    ///
    /// # Errors
    /// Those of both engines. [`KvError::NoCheckpoint`]: all rows were read, not even one copy fits, and there is none now.
    fn save_instead(&self, view: &dyn KvRead) -> Result<(), KvError> {
        self.save(view)
    }

    /// Bytes of the disk that are free beyond its reserve.
    fn spare(&self) -> u64 {
        u64::MAX
    }

    /// The disk space in use. Generations without files take none.
    fn file_bytes(&self) -> FileBytes {
        FileBytes::default()
    }

    /// Moves the current rows into new files, which frees the space of deleted rows. Their engine stays usable
    /// throughout, and its handle stays valid. Takes long. Generations without files have nothing to do.
    ///
    /// The first argument is the [`total_footprint`](crate::total_footprint) of the rows. The second is called between
    /// the steps of the copy, and cancels it by returning true.
    ///
    /// # Errors
    /// [`KvError::Undecided`]: the engine takes no writes until the next start. After any other error it continues on
    /// the old files. [`KvError::Low`]: the copy does not fit. [`KvError::Busy`]: commits leave no time for it.
    /// [`KvError::Closed`]: it was cancelled, or [`switch`](Self::switch) has replaced the rows.
    fn rewrite(&self, _live_bytes: u64, _is_cancelled: &dyn Fn() -> bool) -> Result<(), KvError> {
        Ok(())
    }

    /// Replaces damaged rows by the checkpoint, or by none: the log has the rest.
    ///
    /// # Errors
    /// As [`switch`](Self::switch), and when the copy cannot be read.
    fn start_over(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        let next = self.begin()?;
        if let Some(saved) = self.saved()? {
            copy_rows(&*saved, &*next)?;
        }
        self.switch()
    }
}
