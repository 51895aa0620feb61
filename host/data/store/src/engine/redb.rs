//! The redb engine: one file, one table.
//!
//! - A commit is not durable by itself ([`Durability::None`]); the empty commit of [`Map::sync`] makes it and all before
//!   it so. A killed process loses commits that were not synced, from the end.
//! - As long as a view lives, redb does not use again the pages that the view may read: the file grows by what is written
//!   meanwhile.
//! - redb checks the sums of its pages only after a crash, and when it is asked to. Files up to [`CHECK_BYTES`] are
//!   checked whole at every open. Of larger ones damaged values are still noticed when they are read, by a checksum
//!   after each.

use parking_lot::RwLock;
use std::{
    fs::File,
    io::{BufReader, Read as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use redb::{
    Builder, CompactionError, CompactionMode, Database, Durability, ReadOnlyTable, ReadableDatabase,
    ReadableTable, TableDefinition,
};

use super::cache;
use super::map::{Map, Read, Visit, Writes, io_failed};
use crate::{
    kv::{Between, KvError},
    layers::directed,
};

const FILE: &str = "rows.redb";
const TABLE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows");
/// Memory for redb's page cache. The replica caches rows itself; this is for pages on the way to and from the disk. It is small
/// because redb cannot keep pages out of it, so the chunks of one large file would fill any size.
const CACHE_BYTES: u64 = 16 << 20;
/// Larger files are not read whole at every open.
const CHECK_BYTES: u64 = 256 << 20;
/// Bytes of the checksum after a value.
const SUM: usize = 4;
/// How many milliseconds a compaction waits for open views. Those of single reads end well within that time.
const VIEW_WAIT_MS: usize = 100;

/// An open redb database.
pub(super) struct Redb {
    /// Only a compaction needs exclusive access.
    db: RwLock<Database>,
    path: Arc<Path>,
}

/// The table at one moment.
pub(super) struct View {
    rows: ReadOnlyTable<&'static [u8], &'static [u8]>,
    path: Arc<Path>,
}

impl Redb {
    /// The most bytes that a compaction takes from the disk before it shrinks the file.
    ///
    /// It moves all used pages to the start of the file. The file is sparse, so the holes there take space when they are filled.
    fn compaction_bytes(&self) -> Result<u64, redb::Error> {
        // The pages that a commit frees count as used until two more commits.
        for _ in 0..2 {
            self.write(Durability::Immediate, Writes::new())?;
        }
        let write = self.db.read().begin_write()?;
        let stats = write.stats()?;
        write.abort()?;
        // Branch pages are copied while their children move.
        let pages = stats.allocated_pages() + stats.branch_pages();
        // An error here would end all writes, although the engine is sound.
        let Ok(file) = File::open(&self.path) else { return Ok(u64::MAX) };
        let mut file = BufReader::new(file);
        let mut page = vec![0; stats.page_size()];
        let mut holes = 0;
        for _ in 0..pages {
            // A page that was ever written begins with its type, and a hole reads as zeros.
            let is_written = file.read_exact(&mut page).is_ok() && page.iter().any(|byte| *byte != 0);
            holes += u64::from(!is_written);
        }
        Ok(holes * page.len() as u64)
    }

    fn write(&self, durability: Durability, writes: Writes) -> Result<(), redb::Error> {
        let mut write = self.db.read().begin_write()?;
        write.set_durability(durability)?;
        {
            let mut table = write.open_table(TABLE)?;
            let mut stored = Vec::new();
            for (key, value) in writes {
                let Some(value) = value else {
                    table.remove(&key[..])?;
                    continue;
                };
                stored.clear();
                stored.extend_from_slice(&value);
                stored.extend_from_slice(&checksum(&key, &value).to_le_bytes());
                let before = table.insert(&key[..], &stored[..])?.map_or(0, |row| row.value().len());
                // Only a removal merges a page that has become nearly empty with the next.
                let size = |value: usize| (key.len() + value).max(32).ilog2();
                if size(before) > size(stored.len()) {
                    table.remove(&key[..])?;
                    table.insert(&key[..], &stored[..])?;
                }
            }
        }
        Ok(write.commit()?)
    }
}

impl View {
    /// Verifies the checksum after a value, and removes it.
    fn value(&self, key: &[u8], stored: &[u8]) -> Result<Bytes, KvError> {
        match stored.split_last_chunk::<SUM>() {
            Some((value, sum)) if *sum == checksum(key, value).to_le_bytes() => {
                Ok(Bytes::copy_from_slice(value))
            }
            _ => Err(KvError::Corrupt {
                detail: format!("{}: a row's checksum does not match", self.path.display()),
            }),
        }
    }
}

fn checksum(key: &[u8], value: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(key), value)
}

fn failed(path: &Path, error: impl Into<redb::Error>) -> KvError {
    match error.into() {
        redb::Error::DatabaseAlreadyOpen | redb::Error::LockProtocolMismatch => {
            KvError::Locked { path: path.display().to_string() }
        }
        redb::Error::Io(source) => io_failed(path, source),
        redb::Error::PreviousIo => KvError::ReadOnly { reason: "an earlier I/O error".to_owned() },
        other => KvError::Corrupt { detail: format!("{}: {other}", path.display()) },
    }
}

impl Read for View {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        let found = self.rows.get(key).map_err(|error| failed(&self.path, error))?;
        found.map(|found| self.value(key, found.value())).transpose()
    }

    fn scan(&self, keys: Between<'_>, back: bool, visit: &mut Visit<'_>) -> Result<(), KvError> {
        let rows = self.rows.range(keys).map_err(|error| failed(&self.path, error))?;
        for row in directed(rows, back) {
            let (key, value) = row.map_err(|error| failed(&self.path, error))?;
            if !visit(key.value(), self.value(key.value(), value.value())?)? {
                break;
            }
        }
        Ok(())
    }
}

impl Map for Redb {
    type View = View;

    /// redb writes pages out when they take half of its cache, and a footprint stands for twice its bytes.
    const MAX_UNWRITTEN: u64 = CACHE_BYTES / 4;

    fn open(dir: &Path) -> Result<Self, KvError> {
        let path: PathBuf = dir.join(FILE);
        let bytes = path.metadata().map_or(0, |data| data.len());
        let db = Builder::new()
            .set_cache_size(cache::size(CACHE_BYTES) as usize)
            .set_check_integrity_on_open(bytes > 0 && bytes <= CHECK_BYTES)
            .create(&path)
            .map_err(|error| failed(&path, error))?;
        let this = Self { db: RwLock::new(db), path: path.into() };
        // So that there is a table to be read.
        this.apply(Writes::new())?;
        Ok(this)
    }

    fn view(&self) -> Result<View, KvError> {
        let read = self.db.read().begin_read().map_err(|error| failed(&self.path, error))?;
        let rows = read.open_table(TABLE).map_err(|error| failed(&self.path, error))?;
        Ok(View { rows, path: self.path.clone() })
    }

    fn apply(&self, writes: Writes) -> Result<(), KvError> {
        self.write(Durability::None, writes).map_err(|error| failed(&self.path, error))
    }

    fn sync(&self) -> Result<(), KvError> {
        self.write(Durability::Immediate, Writes::new()).map_err(|error| failed(&self.path, error))
    }

    fn compact(&self, fits: &dyn Fn(u64) -> bool) -> Result<bool, KvError> {
        if !fits(self.compaction_bytes().map_err(|error| failed(&self.path, error))?) {
            return Ok(true);
        }
        let mut db = self.db.write();
        for _ in 0..VIEW_WAIT_MS {
            match db.compact(CompactionMode::Balanced) {
                Err(CompactionError::TransactionInProgress) => std::thread::sleep(Duration::from_millis(1)),
                compacted => return compacted.map(|_| true).map_err(|error| failed(&self.path, error)),
            }
        }
        Ok(false)
    }

    fn disk_bytes(&self) -> u64 {
        self.path.metadata().map_or(0, |data| data.len())
    }
}
