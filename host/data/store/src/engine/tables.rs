//! Tables on an engine's one map, the same for all engines: a row's key there is the table's number and then the key.
//!
//! No engine can be trusted with more writes after one has failed, and most cannot even read then. So a failure ends
//! writing until the engine is reopened, which finds what was synced, or its rows are rebuilt from the log. To avoid
//! that on a full disk, a batch for which there is no [`Room`] is refused before anything is written.

use parking_lot::Mutex;
use std::{
    any::Any,
    collections::BTreeMap,
    fs,
    ops::Bound,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;

use super::{
    Home,
    map::{Map, Read, cross, io_failed},
};
use crate::{
    kv::{Between, KvBackend, KvError, KvRead, SCAN_BYTES, Table, WriteBatch},
    room::{Room, Use},
};

/// An open engine with tables.
struct Tables<M> {
    open: Arc<Open<M>>,
    room: Option<Arc<Room>>,
    /// Commits and syncs one at a time.
    writing: Mutex<()>,
    /// Why no more writes are taken.
    failed: OnceLock<String>,
    /// Bytes that were committed and not synced: they may take room on the disk only then.
    unsynced: AtomicU64,
}

/// The engine, and then its directory: that may go when nobody has files in it any more.
struct Open<M> {
    map: M,
    home: Arc<Home>,
}

/// The tables at one moment.
struct View<M: Map> {
    rows: M::View,
    open: Arc<Open<M>>,
}

/// Opens or creates an engine in its directory.
pub(super) fn open<M: Map + Read>(
    home: &Arc<Home>,
    room: Option<Arc<Room>>,
) -> Result<Arc<dyn KvBackend>, KvError> {
    fs::create_dir_all(&home.dir).map_err(|error| io_failed(&home.dir, error))?;
    let map = guard(&home.dir, || M::open(&home.dir))?;
    Ok(Arc::new(Tables {
        open: Arc::new(Open { map, home: home.clone() }),
        room,
        writing: Mutex::default(),
        failed: OnceLock::new(),
        unsynced: AtomicU64::new(0),
    }))
}

/// Calls an engine. A panic inside, as damaged files may cause, becomes [`KvError::Corrupt`].
fn guard<T>(dir: &Path, act: impl FnOnce() -> Result<T, KvError>) -> Result<T, KvError> {
    catch_unwind(AssertUnwindSafe(act)).unwrap_or_else(|panic| {
        let detail = format!("{}: {}", dir.display(), panic_text(panic.as_ref()));
        Err(KvError::Corrupt { detail })
    })
}

fn panic_text(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("panic without a message")
}

/// A row's key in the engine.
fn full_key(table: Table, key: &[u8]) -> Vec<u8> {
    let mut full = Vec::with_capacity(1 + key.len());
    full.push(table as u8);
    full.extend_from_slice(key);
    full
}

fn scan_table(
    rows: &impl Read,
    table: Table,
    (from, to): Between<'_>,
    back: bool,
    limit: usize,
) -> Result<Vec<(Bytes, Bytes)>, KvError> {
    let mut out = Vec::new();
    let mut bytes = 0;
    if limit == 0 {
        return Ok(out);
    }
    let full = |bound: Bound<&[u8]>, table_end| match bound {
        Bound::Unbounded => table_end,
        key => key.map(|key| full_key(table, key)),
    };
    let from = full(from, Bound::Included(vec![table as u8]));
    let to = full(to, Bound::Excluded(vec![table as u8 + 1]));
    let keys: Between<'_> = (from.as_ref().map(Vec::as_slice), to.as_ref().map(Vec::as_slice));
    if cross(keys) {
        return Ok(out);
    }
    rows.scan(keys, back, &mut |key, value| {
        let key = Bytes::copy_from_slice(key.get(1..).unwrap_or_default());
        bytes += key.len() + value.len();
        out.push((key, value));
        Ok(out.len() < limit && bytes < SCAN_BYTES)
    })?;
    Ok(out)
}

impl<M: Map> Tables<M> {
    fn check_room(&self, bytes: u64) -> Result<(), KvError> {
        let low = self.room.as_ref().and_then(|room| room.check(Use::Rows, bytes).err());
        low.map_or(Ok(()), |low| Err(KvError::Low { low, path: self.open.home.dir.display().to_string() }))
    }

    /// Calls the engine for a write: after an error no more are taken.
    fn write(&self, act: impl FnOnce(&M) -> Result<(), KvError>) -> Result<(), KvError> {
        let _writing = self.writing.lock();
        if let Some(reason) = self.failed.get() {
            return Err(KvError::ReadOnly { reason: reason.clone() });
        }
        guard(&self.open.home.dir, || act(&self.open.map)).inspect_err(|error| {
            let _ = self.failed.set(error.to_string());
        })
    }
}

impl<M: Map + Read> KvRead for Tables<M> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        guard(&self.open.home.dir, || self.open.map.get(&full_key(table, key)))
    }

    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        guard(&self.open.home.dir, || scan_table(&self.open.map, table, keys, back, limit))
    }
}

impl<M: Map> KvRead for View<M> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        guard(&self.open.home.dir, || self.rows.get(&full_key(table, key)))
    }

    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        guard(&self.open.home.dir, || scan_table(&self.rows, table, keys, back, limit))
    }
}

impl<M: Map + Read> KvBackend for Tables<M> {
    fn commit(&self, batch: WriteBatch) -> Result<(), KvError> {
        batch.check()?;
        let bytes = batch.footprint() as u64;
        let unwritten = self.unwritten_bytes();
        if let Err(low) = self.check_room(bytes + unwritten) {
            // Only a sync ends the claim of earlier batches, and callers sync after a commit: they would wait for ever.
            if unwritten == 0 || self.check_room(unwritten).is_err() {
                return Err(low);
            }
            self.sync()?;
            self.check_room(bytes)?;
        }
        // One write for a key: what engines do with two of one batch differs.
        let writes = batch.into_writes().into_iter();
        let writes: BTreeMap<_, _> =
            writes.map(|(table, key, value)| (full_key(table, &key), value)).collect();
        self.write(|map| map.apply(writes.into_iter().collect()))?;
        self.unsynced.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    fn sync(&self) -> Result<(), KvError> {
        // Commits have seen to it that there is room. Others may have taken it since.
        self.check_room(0)?;
        let synced = self.unsynced.load(Ordering::Relaxed);
        self.write(M::sync)?;
        self.unsynced.fetch_sub(synced, Ordering::Relaxed);
        // The system's last answer still counts as free what the sync has taken.
        self.room.iter().for_each(|room| room.forget());
        Ok(())
    }

    fn view(&self) -> Result<Arc<dyn KvRead>, KvError> {
        let rows = guard(&self.open.home.dir, || self.open.map.view())?;
        Ok(Arc::new(View { rows, open: self.open.clone() }))
    }

    fn compact(&self) -> Result<(), KvError> {
        self.sync()?;
        let mut is_done = false;
        // The check allows for twice the bytes.
        let fits = |bytes: u64| self.check_room(bytes / 2).is_ok();
        self.write(|map| map.compact(&fits).map(|done| is_done = done))?;
        self.room.iter().for_each(|room| room.forget());
        if is_done { Ok(()) } else { Err(KvError::Busy) }
    }

    fn disk_bytes(&self) -> u64 {
        guard(&self.open.home.dir, || Ok(self.open.map.disk_bytes())).unwrap_or(0)
    }

    fn unwritten_bytes(&self) -> u64 {
        self.unsynced.load(Ordering::Relaxed).min(M::MAX_UNWRITTEN)
    }
}
