//! The redb engine: one file, with a table of rows and one for the pieces of large values.
//!
//! - No entry is larger than a page. redb would give it a larger one, which is read whole on the way to its neighbours, and can
//!   keep its size when the entry is gone. Keys are [short](super::long_keys) already.
//! - A commit is not durable by itself ([`Durability::None`]); the empty commit of [`Map::sync`] makes it and all before
//!   it so. A killed process loses commits that were not synced, from the end.
//! - As long as a view lives, redb does not use again the pages that the view may read: the file grows by what is written
//!   meanwhile.
//! - redb checks the sums of its pages only after a crash, and when it is asked to. Files up to [`CHECK_BYTES`] are
//!   checked whole at every open. Of larger ones damaged values are still noticed when they are read, by a checksum
//!   after each.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use redb::{
    Builder, Database, Durability, ReadOnlyTable, ReadTransaction, ReadableDatabase, ReadableTable,
    TableDefinition,
};

use super::map::{Map, Read, Visit, Writes, io_failed};
use crate::{
    kv::{Between, KvError, LARGE_VALUE},
    layers::directed,
};

const FILE: &str = "rows.redb";
const TABLE: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows");
/// By the key of their row and their number. That row has no bytes, not even a checksum.
const PIECES: TableDefinition<'_, (&[u8], u32), &[u8]> = TableDefinition::new("pieces");
/// Bytes of a piece and its row's key: a page, less what redb notes in it.
const PIECE: usize = 4096 - 32;
/// Memory for redb's page cache. The replica caches rows itself; this is for pages on the way to and from the disk.
const CACHE_BYTES: u64 = 64 << 20;
/// Larger files are not read whole at every open.
const CHECK_BYTES: u64 = 256 << 20;
/// Bytes of the checksum after a value.
const SUM: usize = 4;

/// An open redb database.
pub(super) struct Redb {
    db: Database,
    path: Arc<Path>,
}

/// The tables at one moment.
pub(super) struct View {
    read: ReadTransaction,
    rows: ReadOnlyTable<&'static [u8], &'static [u8]>,
    path: Arc<Path>,
}

impl Redb {
    fn write(&self, durability: Durability, writes: Writes) -> Result<(), redb::Error> {
        let mut write = self.db.begin_write()?;
        write.set_durability(durability)?;
        {
            let (mut rows, mut pieces) = (write.open_table(TABLE)?, write.open_table(PIECES)?);
            let mut stored = Vec::new();
            for (key, value) in writes {
                let (key, mut number) = (&key[..], 0);
                stored.clear();
                if let Some(value) = &value {
                    stored.extend_from_slice(value);
                    stored.extend_from_slice(&checksum(key, value).to_le_bytes());
                }
                let (row, outside) =
                    stored.split_at(if stored.len() <= LARGE_VALUE + SUM { stored.len() } else { 0 });
                let before = if value.is_some() { rows.insert(key, row)? } else { rows.remove(key)? };
                let before = before.map(|row| row.value().len());
                // Only a removal merges a page that has become nearly empty with the next.
                let size = |row: usize| (key.len() + row).max(32).ilog2();
                if value.is_some() && before.is_some_and(|before| size(before) > size(row.len())) {
                    rows.remove(key)?;
                    rows.insert(key, row)?;
                }
                for piece in outside.chunks(PIECE - key.len()) {
                    pieces.insert((key, number), piece)?;
                    number += 1;
                }
                let had_pieces = before == Some(0);
                while had_pieces && pieces.remove((key, number))?.is_some() {
                    number += 1;
                }
            }
        }
        Ok(write.commit()?)
    }
}

impl View {
    fn pieces(&self, key: &[u8]) -> Result<Vec<u8>, redb::Error> {
        let pieces = self.read.open_table(PIECES)?;
        let pieces = pieces.range((key, 0)..=(key, u32::MAX))?.collect::<Result<Vec<_>, _>>()?;
        Ok(pieces.iter().map(|(_, piece)| piece.value()).collect::<Vec<_>>().concat())
    }

    /// The value of a row, without the checksum after it.
    fn value(&self, key: &[u8], row: &[u8]) -> Result<Bytes, KvError> {
        if !row.is_empty() {
            return self.verified(key, row).map(Bytes::copy_from_slice);
        }
        let stored = Bytes::from(self.pieces(key).map_err(|error| failed(&self.path, error))?);
        Ok(stored.slice_ref(self.verified(key, &stored)?))
    }

    fn verified<'a>(&self, key: &[u8], stored: &'a [u8]) -> Result<&'a [u8], KvError> {
        match stored.split_last_chunk::<SUM>() {
            Some((value, sum)) if *sum == checksum(key, value).to_le_bytes() => Ok(value),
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
        redb::Error::PreviousIo => KvError::ReadOnly { reason: "an I/O error before".to_owned() },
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
            .set_cache_size(numax_os::memory::for_storage(CACHE_BYTES) as usize)
            .set_check_integrity_on_open(bytes > 0 && bytes <= CHECK_BYTES)
            .create(&path)
            .map_err(|error| failed(&path, error))?;
        let this = Self { db, path: path.into() };
        // So that there are tables to be read.
        this.apply(Writes::new())?;
        Ok(this)
    }

    fn view(&self) -> Result<View, KvError> {
        let read = self.db.begin_read().map_err(|error| failed(&self.path, error))?;
        let rows = read.open_table(TABLE).map_err(|error| failed(&self.path, error))?;
        Ok(View { read, rows, path: self.path.clone() })
    }

    fn apply(&self, writes: Writes) -> Result<(), KvError> {
        self.write(Durability::None, writes).map_err(|error| failed(&self.path, error))
    }

    fn sync(&self) -> Result<(), KvError> {
        self.write(Durability::Immediate, Writes::new()).map_err(|error| failed(&self.path, error))
    }

    fn disk_bytes(&self) -> u64 {
        self.path.metadata().map_or(0, |data| data.len())
    }
}
