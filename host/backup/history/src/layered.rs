//! An engine that keeps changes above rows which it never writes, so that a base need not be copied.

use parking_lot::Mutex;
use std::{
    fs,
    ops::Bound,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use numax_store::{
    Between, Engine, KvBackend, KvError, KvRead, Reserve, Room, Table, WriteBatch, copy_rows,
    mem::MemBackend, overlaid, scan_goes_on,
};
use numax_store_tools::scratch::Scratch;

/// Bytes of changes after which they move from memory to a scratch directory, and between two syncs there. An engine keeps
/// what it has replaced until a sync.
const SPILL_BYTES: usize = 16 << 20;
/// Changes stop at half of this, which is above a node's own reserve. A read then fails before the node's writes do.
const RESERVE: Reserve = Reserve { bytes: 192 << 20 };
/// What a row takes in memory besides its bytes.
const ROW_BYTES: usize = 128;
/// The first byte of a changed row. A removed row is empty.
const PRESENT: u8 = 1;

/// Writable rows above a base.
pub(crate) struct Layered {
    base: Arc<dyn KvRead>,
    within: PathBuf,
    upper: Mutex<Upper>,
}

struct Upper {
    engine: Arc<dyn KvBackend>,
    /// Present once the changes are on disk. It is dropped after the engine.
    scratch: Option<Arc<Scratch>>,
    unsynced_bytes: usize,
}

impl Layered {
    /// Changes that outgrow memory go to a new directory in `scratch`.
    pub(crate) fn new(base: Arc<dyn KvRead>, scratch: &Path) -> Self {
        let upper = Upper { engine: Arc::new(MemBackend::new()), scratch: None, unsynced_bytes: 0 };
        Self { base, within: scratch.to_owned(), upper: Mutex::new(upper) }
    }

    fn current(&self) -> Layers {
        let upper = self.upper.lock();
        Layers { changes: upper.engine.clone(), base: self.base.clone(), _scratch: upper.scratch.clone() }
    }

    fn spill(&self, upper: &mut Upper) -> Result<(), KvError> {
        let scratch = fs::create_dir_all(&self.within).and_then(|()| Scratch::make(&self.within)).map_err(
            |source| KvError::Io {
                what: format!("making a scratch directory in {}", self.within.display()),
                source,
            },
        )?;
        let room = Arc::new(Room::watch(scratch.path(), RESERVE));
        let engine = numax_store::open(Engine::default(), &scratch.path().join("rows"), Some(room))?;
        copy_rows(&*upper.engine, &*engine)?;
        (upper.engine, upper.scratch) = (engine, Some(Arc::new(scratch)));
        Ok(())
    }
}

impl KvRead for Layered {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.current().get(table, key)
    }

    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        self.current().scan(table, keys, back, limit)
    }
}

impl KvBackend for Layered {
    fn commit(&self, batch: WriteBatch) -> Result<(), KvError> {
        let mut upper = self.upper.lock();
        upper.unsynced_bytes += batch.size() + batch.len() * ROW_BYTES;
        let mut marked = WriteBatch::new();
        for (table, key, value) in batch.into_writes() {
            marked.put(table, key, value.map_or_else(Vec::new, |value| [&[PRESENT], &value[..]].concat()));
        }
        upper.engine.commit(marked)?;
        if upper.unsynced_bytes < SPILL_BYTES {
            return Ok(());
        }
        upper.unsynced_bytes = 0;
        if upper.scratch.is_some() { upper.engine.sync() } else { self.spill(&mut upper) }
    }

    /// The changes need not survive a crash.
    fn sync(&self) -> Result<(), KvError> {
        Ok(())
    }

    fn view(&self) -> Result<Arc<dyn KvRead>, KvError> {
        let changes = self.upper.lock().engine.view()?;
        Ok(Arc::new(Layers { changes, ..self.current() }))
    }

    fn disk_bytes(&self) -> u64 {
        self.upper.lock().engine.disk_bytes()
    }
}

/// Reads both layers as one.
struct Layers {
    changes: Arc<dyn KvRead>,
    base: Arc<dyn KvRead>,
    _scratch: Option<Arc<Scratch>>,
}

fn unmark(row: &Bytes) -> Option<Bytes> {
    (!row.is_empty()).then(|| row.slice(1..))
}

impl KvRead for Layers {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        match self.changes.get(table, key)? {
            Some(row) => Ok(unmark(&row)),
            None => self.base.get(table, key),
        }
    }

    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        let mut found = Vec::new();
        let mut done = None::<Bytes>;
        let mut step = limit;
        while !scan_goes_on(&found, limit) {
            let rest = match done.as_deref() {
                None => keys,
                Some(done) if back => (keys.0, Bound::Excluded(done)),
                Some(done) => (Bound::Excluded(done), keys.1),
            };
            let changes = self.changes.scan(table, rest, back, step)?;
            let base = self.base.scan(table, rest, back, step)?;
            // Beyond the last row of a layer that has more, the other layer alone is not the truth.
            let ends = [&changes, &base].into_iter().filter(|rows| scan_goes_on(rows, step));
            let ends = ends.filter_map(|rows| rows.last()).map(|(key, _)| key.clone());
            done = if back { ends.max() } else { ends.min() };
            let is_known =
                |key: &Bytes| done.as_ref().is_none_or(|done| if back { key >= done } else { key <= done });
            let changes = changes.into_iter().map(|(key, row)| (key, unmark(&row)));
            let merged = overlaid(changes, base.into_iter().map(|(key, row)| (key, Some(row))), back);
            found.extend(
                merged.take_while(|(key, _)| is_known(key)).filter_map(|(key, row)| Some((key, row?))),
            );
            if done.is_none() {
                break;
            }
            // Many removed rows may follow.
            step = step.max(step.saturating_mul(2).min(1024));
        }
        found.truncate(limit);
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use numax_store::{ALL_KEYS, fingerprint};
    use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng};

    use super::*;

    #[test]
    fn layers_read_like_one_engine_in_memory_and_on_disk() {
        let dir = tempfile::tempdir().unwrap();
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let mut batch = || {
            let mut batch = WriteBatch::new();
            for _ in 0..60 {
                let key = vec![random.random_range(0..100_u8)];
                match random.random_range(0..4) {
                    0 | 1 => batch.delete(Table::Rows, key),
                    len => batch.put(Table::Rows, key, vec![random.random::<u8>(); len - 2]),
                }
            }
            batch
        };
        let base = Arc::new(MemBackend::new());
        base.commit(batch()).unwrap();
        let model = base.snapshot();
        let before = fingerprint(&*base, drop).unwrap();
        let layered = Layered::new(base.clone(), dir.path());
        for round in 0..6 {
            if round == 3 {
                layered.upper.lock().unsynced_bytes = SPILL_BYTES;
            }
            let batch = batch();
            model.commit(batch.clone()).unwrap();
            layered.commit(batch).unwrap();
            assert_eq!(layered.disk_bytes() > 0, round >= 3);
            let view = layered.view().unwrap();
            let some = (Bound::Included(&[20][..]), Bound::Excluded(&[70][..]));
            for (keys, back, limit) in
                [(ALL_KEYS, false, usize::MAX), (some, false, 1), (some, true, 3), (some, true, 99)]
            {
                let expected = model.scan(Table::Rows, keys, back, limit).unwrap();
                assert_eq!(view.scan(Table::Rows, keys, back, limit).unwrap(), expected);
            }
            for key in 0..100 {
                assert_eq!(view.get(Table::Rows, &[key]).unwrap(), model.get(Table::Rows, &[key]).unwrap());
            }
        }
        assert_eq!(fingerprint(&*base, drop).unwrap(), before);
        drop(layered);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
