//! The engine that holds rows, as a trait: ordered tables of bytes with atomic batches.

use std::{io, ops::Bound, sync::Arc};

use bytes::Bytes;
use numax_os::process::is_out_of_files;

use crate::room::Low;

/// A table of the engine. The number is part of the disk format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Table {
    /// The replica's own notes: the log position its rows include, and the like.
    Meta = 0,
    /// The rows of replicated values.
    Rows = 1,
    /// The node-local key-value store, which never leaves the node.
    Local = 2,
    /// Which origin has which number in rows.
    Origins = 3,
}

impl Table {
    /// Every table, by number.
    pub const ALL: [Self; 4] = [Self::Meta, Self::Rows, Self::Local, Self::Origins];
}

/// Bytes of one row, key and value together, that every engine takes. A register holds all values of 1 MiB that were
/// written to it at the same time: this is one from each of 250 nodes.
pub const MAX_ROW: usize = 256 << 20;

/// Writes that become visible together, or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WriteBatch {
    writes: Vec<(Table, Bytes, Option<Bytes>)>,
}

impl WriteBatch {
    /// A batch without writes.
    pub fn new() -> Self {
        Self::default()
    }

    /// Writes a row; of several writes to one key the last counts.
    pub fn put(&mut self, table: Table, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.writes.push((table, key.into(), Some(value.into())));
    }

    /// Removes a row; that it is not there is no error.
    pub fn delete(&mut self, table: Table, key: impl Into<Bytes>) {
        self.writes.push((table, key.into(), None));
    }

    /// How many writes there are.
    pub fn len(&self) -> usize {
        self.writes.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.writes.is_empty()
    }

    /// The writes in order; a value of none removes.
    pub fn writes(&self) -> &[(Table, Bytes, Option<Bytes>)] {
        &self.writes
    }

    /// The writes, taken out.
    pub fn into_writes(self) -> Vec<(Table, Bytes, Option<Bytes>)> {
        self.writes
    }

    /// Bytes of all keys and values.
    pub fn size(&self) -> usize {
        self.writes.iter().map(size).sum()
    }

    /// The [`footprint`] of all rows.
    pub(crate) fn footprint(&self) -> usize {
        self.writes
            .iter()
            .map(|(_, key, value)| {
                value.as_ref().map_or(key.len(), |value| footprint(key.len(), value.len()))
            })
            .sum()
    }

    /// Whether every row is within [`MAX_ROW`]. Engines call this first.
    ///
    /// # Errors
    /// [`KvError::TooLarge`].
    pub fn check(&self) -> Result<(), KvError> {
        match self.writes.iter().map(size).max() {
            Some(size) if size > MAX_ROW => Err(KvError::TooLarge { size, limit: MAX_ROW }),
            _ => Ok(()),
        }
    }
}

/// Bytes of a write's key and value.
fn size((_, key, value): &(Table, Bytes, Option<Bytes>)) -> usize {
    key.len() + value.as_ref().map_or(0, Bytes::len)
}

/// Bytes beyond which engines may cut a key into segments. Seven fit a page of 4 KiB.
pub(crate) const LONG_KEY: usize = 512;

/// Bytes beyond which they may cut a value into pieces. Two rows fit a page, so no small row is left alone in one.
pub(crate) const LARGE_VALUE: usize = 1400;

/// What a row counts as on a disk, of which an engine may take twice as much. A long key is many rows there,
/// which take their time and stand in the inner pages of a tree too; so does any key with the pieces of a large value.
#[must_use]
pub fn footprint(key: usize, value: usize) -> usize {
    /// Lengths, and its place in a page.
    const ROW: usize = 16;
    ROW + value + if key > LONG_KEY || value > LARGE_VALUE { 4 * key } else { key }
}

/// Bytes of rows after which a scan may stop: a thousand rows can be a gibibyte.
pub(crate) const SCAN_BYTES: usize = 4 << 20;

/// Whether more rows may follow those that a [scan](KvRead::scan) with this limit gave.
#[must_use]
pub fn scan_goes_on(rows: &[(Bytes, Bytes)], limit: usize) -> bool {
    rows.len() >= limit
        || rows.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>() >= SCAN_BYTES
}

/// Ordered tables to be read. All calls block; none may run on an async worker.
pub trait KvRead: Send + Sync {
    /// The value of a key.
    ///
    /// # Errors
    /// See [`KvError`], as for every function here.
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError>;

    /// Up to `limit` rows with keys between two bounds, in key order; with `back` the greatest first. An engine may stop
    /// earlier when they are large: [`scan_goes_on`] says whether there may be more.
    ///
    /// # Errors
    /// See [`KvError`].
    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError>;
}

/// The bounds of some keys.
pub type Between<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// Those of all keys.
pub const ALL_KEYS: Between<'static> = (Bound::Unbounded, Bound::Unbounded);

/// An engine of ordered tables.
pub trait KvBackend: KvRead {
    /// Commits a batch: visible at once, and after a crash there as a whole or not at all. After a crash a batch is
    /// there only if all batches before it are. Not necessarily durable, see [`sync`](Self::sync).
    ///
    /// # Errors
    /// [`KvError::TooLarge`], [`KvError::Low`]: nothing was written, and it goes on when there is space. After any
    /// other error nobody knows what of the batch is there, and the engine takes no more writes
    /// ([`KvError::ReadOnly`]) until it is reopened. It may not be readable either.
    fn commit(&self, batch: WriteBatch) -> Result<(), KvError>;

    /// Returns when everything committed before survives a power cut.
    ///
    /// # Errors
    /// [`KvError::Low`]: to be tried again when there is space. After any other error nobody knows what reached the disk, so
    /// the engine takes no more writes, as above.
    fn sync(&self) -> Result<(), KvError>;

    /// Everything that is committed by now, to be read while writing goes on. What it costs as long as it lives: redb's
    /// file grows by what is written meanwhile, fjall keeps overwritten rows in its files, and sled keeps them in memory
    /// and reads each row before it is overwritten.
    ///
    /// # Errors
    /// See [`KvError`].
    fn view(&self) -> Result<Arc<dyn KvRead>, KvError>;

    /// Returns free pages to the file system without copying the rows, so it works on a nearly full disk. Reads and commits wait
    /// meanwhile. An engine that cannot do this, or not in the space that is left, does nothing.
    ///
    /// # Errors
    /// [`KvError::Busy`] while a view is open. Otherwise as [`sync`](Self::sync).
    fn compact(&self) -> Result<(), KvError> {
        Ok(())
    }

    /// Bytes on disk, 0 when there is none. May be stale.
    fn disk_bytes(&self) -> u64;

    /// The [`footprint`] of committed rows that may take their room on the disk only with the next sync.
    fn unwritten_bytes(&self) -> u64 {
        0
    }
}

/// Why an engine could not do something.
#[derive(Debug, thiserror::Error)]
pub enum KvError {
    /// The disk is nearly full: nothing more is written, so that what is there stays readable. Passes by itself once
    /// there is space.
    #[error("{low}; free some space on the disk of {path}, and a running node will accept writes again")]
    Low {
        /// How much there is.
        low: Low,
        /// The engine's directory.
        path: String,
    },
    /// See [`Generations::save_instead`](crate::Generations::save_instead).
    #[error("the disk has no space for a checkpoint; free at least the size of the rows")]
    NoCheckpoint,
    /// The operating system refused, or the disk is full in spite of what is kept free.
    #[error("{what} failed: {source}; check the disk and the permissions of the datastore directory")]
    Io {
        /// What was being done, with the path.
        what: String,
        /// The operating system's word.
        source: io::Error,
    },
    /// The files are damaged.
    #[error("the rows of the datastore are damaged ({detail})")]
    Corrupt {
        /// What is wrong, and where.
        detail: String,
    },
    /// The files are another engine's.
    #[error(
        "{path} was made with the engine {found}, and the settings say {want}; set `[storage] engine = \"{found}\"`, \
         or convert the datastore with `numax migrate --to {want}`"
    )]
    OtherEngine {
        /// The directory.
        path: String,
        /// The engine that made it.
        found: &'static str,
        /// The engine wanted.
        want: &'static str,
    },
    /// This program was built without the engine.
    #[error("this program was built without the engine {engine}; use another build of numax")]
    NotBuilt {
        /// The engine.
        engine: &'static str,
    },
    /// The files are not ours.
    #[error("{path} holds files that numax did not write; choose an empty directory for the datastore")]
    Foreign {
        /// The directory.
        path: String,
    },
    /// A write or sync failed before, so no more writes are taken.
    #[error("the storage engine refuses further writes ({reason}); fix the disk and restart the node")]
    ReadOnly {
        /// What failed.
        reason: String,
    },
    /// Other rows took the place of those that counted, and after a power cut either may count.
    #[error(
        "directory sync failed; a power loss could restore the previous data: {source}; check the disk and restart the node"
    )]
    Undecided {
        /// The operating system's word.
        source: io::Error,
    },
    /// Another process has the datastore open.
    #[error(
        "{path} is in use by another process; stop that node first, or choose another datastore with --data"
    )]
    Locked {
        /// The directory.
        path: String,
    },
    /// See [`Generations::rewrite`](crate::Generations::rewrite) and [`KvBackend::compact`].
    #[error("the rows are changing faster than they can be copied")]
    Busy,
    /// The engine was closed, or crashed by a test.
    #[error("the datastore is closed")]
    Closed,
    /// A row is beyond what engines take.
    #[error("a row of {size} bytes is too large for the datastore, the limit is {limit}")]
    TooLarge {
        /// Bytes of key and value.
        size: usize,
        /// What engines take, [`MAX_ROW`].
        limit: usize,
    },
}

impl KvError {
    /// Whether it passes by itself, and nothing was lost: the disk is nearly full, or too many files are open.
    #[must_use]
    pub fn passes(&self) -> bool {
        match self {
            Self::Low { .. } => true,
            Self::Io { source, .. } => is_out_of_files(source),
            _ => false,
        }
    }
}
