//! What an engine holds, read as a whole: to copy it, to compare two, and to see whether everything can be read.

use std::ops::Bound;

use bytes::Bytes;
use sha2::{Digest, Sha256};

use crate::kv::{KvBackend, KvError, KvRead, Table, WriteBatch, footprint, scan_goes_on};

/// Rows read at once.
const STEP: usize = 1024;
/// Bytes that are written in one batch, and synced: until then engines keep what they have replaced, and want twice as much room.
const BATCH_BYTES: usize = 4 << 20;

/// Rows and a digest of each table. Equal for engines that hold the same rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fingerprint {
    /// By table: how many rows there are, and the SHA-256 of all keys and values, each behind its length.
    pub tables: Vec<(Table, u64, [u8; 32])>,
}

impl Fingerprint {
    /// Rows of all tables.
    #[must_use]
    pub fn rows(&self) -> u64 {
        self.tables.iter().map(|(_, rows, _)| rows).sum()
    }
}

/// Reads every row of a table, in order. Blocks, long.
///
/// # Errors
/// The engine's, or those of `visit`.
pub fn for_each_row<E: From<KvError>>(
    engine: &dyn KvRead,
    table: Table,
    mut visit: impl FnMut(Bytes, Bytes) -> Result<(), E>,
) -> Result<(), E> {
    let mut last: Option<Bytes> = None;
    loop {
        let from = last.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let rows = engine.scan(table, (from, Bound::Unbounded), false, STEP)?;
        let is_full = scan_goes_on(&rows, STEP);
        last = rows.last().map(|(key, _)| key.clone());
        rows.into_iter().try_for_each(|(key, value)| visit(key, value))?;
        if !is_full {
            return Ok(());
        }
    }
}

/// Reads all rows, and returns the sum of their [`footprint`]s. Blocks, long.
///
/// # Errors
/// The engine's.
pub fn total_footprint(engine: &dyn KvRead) -> Result<u64, KvError> {
    let mut bytes = 0;
    for table in Table::ALL {
        for_each_row(engine, table, |key, value| {
            bytes += footprint(key.len(), value.len()) as u64;
            Ok::<_, KvError>(())
        })?;
    }
    Ok(bytes)
}

/// Writes many rows into an engine.
pub struct Filler<'a> {
    engine: &'a dyn KvBackend,
    batch: WriteBatch,
    bytes: usize,
}

impl<'a> Filler<'a> {
    /// Of this engine.
    pub fn new(engine: &'a dyn KvBackend) -> Self {
        Self { engine, batch: WriteBatch::new(), bytes: 0 }
    }

    /// Takes a row, and writes those that have gathered.
    ///
    /// # Errors
    /// The engine's, as for every function here.
    pub fn put(&mut self, table: Table, key: Bytes, value: Bytes) -> Result<(), KvError> {
        self.bytes += key.len() + value.len();
        self.batch.put(table, key, value);
        if self.bytes >= BATCH_BYTES {
            self.bytes = 0;
            self.engine.commit(std::mem::take(&mut self.batch))?;
            self.engine.sync()?;
        }
        Ok(())
    }

    /// Writes the rest, and syncs all.
    ///
    /// # Errors
    /// See [`put`](Self::put).
    pub fn finish(self) -> Result<(), KvError> {
        self.engine.commit(self.batch)?;
        self.engine.sync()
    }
}

/// Copies every row into an engine, and syncs that. Blocks, long.
///
/// # Errors
/// Those of both engines.
pub fn copy_rows(from: &dyn KvRead, to: &dyn KvBackend) -> Result<(), KvError> {
    let mut filler = Filler::new(to);
    for table in Table::ALL {
        for_each_row(from, table, |key, value| filler.put(table, key, value))?;
    }
    filler.finish()
}

/// Reads every row of every table; tells `progress` how many there were so far. Blocks, long.
///
/// # Errors
/// The engine's: also the way to find out whether all of it can be read.
pub fn fingerprint(engine: &dyn KvRead, mut progress: impl FnMut(u64)) -> Result<Fingerprint, KvError> {
    let mut out = Fingerprint::default();
    let mut seen = 0_u64;
    for table in Table::ALL {
        let mut rows = 0_u64;
        let mut sum = Sha256::new();
        for_each_row(engine, table, |key, value| {
            for part in [&key, &value] {
                sum.update((part.len() as u64).to_be_bytes());
                sum.update(part);
            }
            rows += 1;
            seen += 1;
            if seen.is_multiple_of(STEP as u64) {
                progress(seen);
            }
            Ok::<_, KvError>(())
        })?;
        out.tables.push((table, rows, sum.finalize().into()));
    }
    progress(seen);
    Ok(out)
}
