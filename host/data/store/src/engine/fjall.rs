//! The fjall engine: one keyspace, so that what a crash leaves is a prefix of the batches.
//!
//! A batch goes to fjall's journal, which the system has when [`Map::apply`] returns; [`Map::sync`] syncs it. Reads are
//! those of a snapshot, because others would show parts of a batch. As long as a view lives, rows that were overwritten
//! since are not dropped when fjall makes new files. Blocks carry checksums that are checked when they are read;
//! those of the journal do not cover the numbers of its batches, so a damaged one may bring an older value back.

use parking_lot::Mutex;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use fjall::{
    AbstractTree, Database, Keyspace, KeyspaceCreateOptions, PersistMode, Readable, Snapshot,
    config::PartitioningPolicy,
};

use super::cache;
use super::map::{Map, Read, Visit, Writes, dir_bytes, io_failed};
use crate::{
    kv::{Between, KvError},
    layers::directed,
};

/// Memory for fjall's block cache. The replica caches rows itself; this is for blocks on the way from the disk.
const CACHE_BYTES: u64 = 64 << 20;
/// Memory for rows that are not in tables yet. The journal is as long, and read at open.
const MEMTABLE_BYTES: u64 = 16 << 20;
/// Full ones at which a write waits. fjall itself would at four, and for ever if its thread fails meanwhile.
const MAX_SEALED: usize = 3;
const JOURNAL_BYTES: u64 = 64 << 20;

/// An open fjall database.
pub(super) struct Fjall {
    /// What views show while a batch is written. A new snapshot would have a part of it if fjall had just ended work in the background.
    before: Mutex<Option<Snapshot>>,
    db: Database,
    rows: Keyspace,
    dir: Arc<Path>,
}

/// The keyspace at one moment.
pub(super) struct View {
    at: Snapshot,
    rows: Keyspace,
    dir: Arc<Path>,
}

fn failed(dir: &Path, error: fjall::Error) -> KvError {
    let path = dir.display().to_string();
    match error {
        fjall::Error::Locked => KvError::Locked { path },
        fjall::Error::Io(source) | fjall::Error::Storage(fjall::LsmError::Io(source)) => {
            io_failed(dir, source)
        }
        fjall::Error::Poisoned => {
            KvError::ReadOnly { reason: "the engine failed in the background".to_owned() }
        }
        other => KvError::Corrupt { detail: format!("{path}: {other}") },
    }
}

impl Read for View {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        let value = self.at.get(&self.rows, key).map_err(|error| failed(&self.dir, error))?;
        Ok(value.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn scan(&self, keys: Between<'_>, back: bool, visit: &mut Visit<'_>) -> Result<(), KvError> {
        for row in directed(self.at.range::<&[u8], _>(&self.rows, keys), back) {
            let (key, value) = row.into_inner().map_err(|error| failed(&self.dir, error))?;
            if !visit(&key, Bytes::copy_from_slice(&value))? {
                break;
            }
        }
        Ok(())
    }
}

impl Fjall {
    /// Closes a full memtable. fjall would leave that to its thread, and during a long compaction one would take all that is written.
    fn seal(&self) -> fjall::Result<()> {
        if self.rows.tree.active_memtable().size() > cache::size(MEMTABLE_BYTES) {
            self.rows.rotate_memtable()?;
        }
        Ok(())
    }

    /// Waits until the rows in memory are few enough.
    fn make_room(&self) -> fjall::Result<()> {
        while self.rows.sealed_memtable_count() >= MAX_SEALED {
            // It fails once the thread has.
            self.db.persist(PersistMode::Buffer)?;
            std::thread::sleep(Duration::from_millis(5));
        }
        Ok(())
    }
}

impl Map for Fjall {
    type View = View;

    fn open(dir: &Path) -> Result<Self, KvError> {
        let db = Database::builder(dir)
            .cache_size(cache::size(CACHE_BYTES))
            .worker_threads(1)
            .max_journaling_size(JOURNAL_BYTES)
            .open()
            .map_err(|error| failed(dir, error))?;
        let options = || {
            KeyspaceCreateOptions::default()
                // See `seal`. Requests to do it could fill the queue of the thread, which then waits for itself.
                .max_memtable_size(u64::MAX)
                // Whole, a table's index would stay in memory beside the cache; and its filter can be too large for that, and
                // would be read anew for each look.
                .index_block_partitioning_policy(PartitioningPolicy::all(true))
                .filter_block_partitioning_policy(PartitioningPolicy::all(true))
        };
        let rows = db.keyspace("rows", options).map_err(|error| failed(dir, error))?;
        Ok(Self { before: Mutex::default(), db, rows, dir: PathBuf::from(dir).into() })
    }

    fn view(&self) -> Result<View, KvError> {
        // Held, so that no batch begins meanwhile.
        let before = self.before.lock();
        let at = before.clone().unwrap_or_else(|| self.db.snapshot());
        Ok(View { at, rows: self.rows.clone(), dir: self.dir.clone() })
    }

    fn apply(&self, writes: Writes) -> Result<(), KvError> {
        self.make_room().map_err(|error| failed(&self.dir, error))?;
        // Otherwise a part of the journal would wait in this process.
        let mut batch = self.db.batch().durability(Some(PersistMode::Buffer));
        for (key, value) in writes {
            match value {
                Some(value) => batch.insert(&self.rows, key, &value[..]),
                None => batch.remove(&self.rows, key),
            }
        }
        *self.before.lock() = Some(self.db.snapshot());
        batch.commit().map_err(|error| failed(&self.dir, error))?;
        *self.before.lock() = None;
        self.seal().map_err(|error| failed(&self.dir, error))
    }

    fn sync(&self) -> Result<(), KvError> {
        self.db.persist(PersistMode::SyncAll).map_err(|error| failed(&self.dir, error))
    }

    fn disk_bytes(&self) -> u64 {
        dir_bytes(&self.dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_memtable_takes_no_more_though_the_thread_does_not_get_to_it() {
        let dir = tempfile::tempdir().unwrap();
        let db = Database::builder(dir.path()).worker_threads_unchecked(0).open().unwrap();
        let rows = db.keyspace("rows", KeyspaceCreateOptions::default).unwrap();
        let map = Fjall { before: Mutex::default(), db, rows, dir: dir.path().into() };
        let full = vec![0; usize::try_from(MEMTABLE_BYTES).unwrap()];
        for (key, value) in [(1, full), (2, Vec::new())] {
            map.apply(vec![(vec![key], Some(value.into()))]).unwrap();
        }
        assert_eq!((map.rows.sealed_memtable_count(), map.rows.tree.active_memtable().len()), (1, 1));
    }

    #[test]
    fn work_in_the_background_shows_no_part_of_a_batch() {
        let dir = tempfile::tempdir().unwrap();
        let map = Fjall::open(dir.path()).unwrap();
        let key = |n: u16| n.to_be_bytes().to_vec();
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                for round in 0..30 {
                    map.apply((0..=10_000).map(|n| (key(n), Some(vec![round].into()))).collect()).unwrap();
                    map.rows.rotate_memtable().unwrap();
                }
            });
            while !writer.is_finished() {
                let view = map.view().unwrap();
                assert_eq!(view.get(&key(0)).unwrap(), view.get(&key(10_000)).unwrap());
            }
        });
    }
}
