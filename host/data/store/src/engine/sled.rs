//! The sled engine.
//!
//! - sled has no views of its own. So a batch first keeps, in memory, what the rows were that it overwrites, for each view
//!   that is open: a view costs one more read for each row written while it lives, and the memory of those rows.
//! - A flush of sled does not sync large values, which have files of their own, so all files are synced after it.
//! - The files of overwritten large values are removed only when the segment of sled's log is full that has said so, which
//!   takes gigabytes of them. So segments are filled up.
//! - sled writes by itself, twice a second: that is turned off, so that a failure has somebody who is told.
//! - On a full disk a flush may wait for ever. The reserve of [`Room`](crate::Room) keeps from that, as long as others do
//!   not take it; the node then has to be killed, and finds what was synced.
//! - sled takes damage for the end of its log, drops what follows and says nothing: rows then go back to an earlier
//!   position, which the replica notices, because the position is a row, too.

use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    fs::{File, TryLockError},
    ops::Bound,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;

use super::cache;
use super::map::{Map, Read, Visit, Writes, dir_bytes, io_failed, sync_tree};
use crate::{
    kv::{Between, KvError},
    layers::{directed, overlaid},
};

/// Memory for sled's page cache. The replica caches rows itself; this is for pages on the way to and from the disk.
const CACHE_BYTES: u64 = 64 << 20;
/// Rows, and bytes, of a view that are read before one looks which of them were overwritten.
const STEP: usize = 256;
const STEP_BYTES: usize = 1 << 20;
/// Bytes by which the files of large values may grow before the old ones are cleared away.
const BLOB_GROWTH: u64 = 8 << 20;
/// A value that is small enough for sled's log, and how many of them fill two of its segments.
const FILLER: (usize, usize) = (100_000, 11);
/// How long the end of a database waits for sled's threads, which a full disk can stop for good.
const CLOSING: Duration = Duration::from_secs(5);

/// Whoever holds this may apply a batch, flush, open or close a database. A flush and the end of a database hold sled's
/// process-wide lock shared while they wait for that database's own flusher, which wants it shared, too; a batch wants it
/// alone, and the lock lets no reader pass a waiting writer. Reads wait for nobody and need no turn.
static TURN: Mutex<()> = Mutex::new(());

/// An open sled database.
pub(super) struct Sled {
    /// Only the end of this takes it out, in its turn.
    db: Option<sled::Db>,
    dir: Arc<Path>,
    views: Mutex<Vec<Weak<Kept>>>,
    /// The least that the files of large values have taken since they were last cleared.
    blob_bytes: Mutex<u64>,
}

/// What rows were before they were overwritten.
type Kept = Mutex<BTreeMap<Vec<u8>, Option<Bytes>>>;

/// The rows at one moment: those of now, under what was kept since.
pub(super) struct View {
    rows: sled::Tree,
    kept: Arc<Kept>,
    dir: Arc<Path>,
}

fn failed(dir: &Path, error: sled::Error) -> KvError {
    let path = dir.display().to_string();
    match error {
        // sled tells a held lock only by its text.
        sled::Error::Io(source) if source.to_string().contains("could not acquire lock") => {
            KvError::Locked { path }
        }
        sled::Error::Io(source) => io_failed(dir, source),
        other => KvError::Corrupt { detail: format!("{path}: {other}") },
    }
}

fn get(dir: &Path, rows: &sled::Tree, key: &[u8]) -> Result<Option<Bytes>, KvError> {
    let value = rows.get(key).map_err(|error| failed(dir, error))?;
    Ok(value.map(|value| Bytes::copy_from_slice(&value)))
}

fn scan(
    dir: &Path,
    rows: &sled::Tree,
    keys: Between<'_>,
    back: bool,
    visit: &mut Visit<'_>,
) -> Result<(), KvError> {
    let rows = rows.range::<&[u8], _>(keys);
    for row in directed(rows, back) {
        let (key, value) = row.map_err(|error| failed(dir, error))?;
        if !visit(&key, Bytes::copy_from_slice(&value))? {
            break;
        }
    }
    Ok(())
}

impl Sled {
    fn rows(&self) -> Result<&sled::Tree, KvError> {
        self.db.as_deref().ok_or(KvError::Closed)
    }

    /// Has sled remove the files of overwritten values. Those of the new ones must be synced. True if it has written.
    fn clear_blobs(&self) -> sled::Result<bool> {
        let mut least = self.blob_bytes.lock();
        let bytes = || dir_bytes(&self.dir.join("blobs"));
        let now = bytes();
        *least = now.min(*least);
        let Some(db) = self.db.as_ref().filter(|_| now > *least + BLOB_GROWTH) else { return Ok(false) };
        let _turn = TURN.lock();
        let filler = db.open_tree("filler")?;
        for _ in 0..FILLER.1 {
            filler.insert([], vec![0; FILLER.0])?;
            filler.remove([])?;
        }
        db.flush()?;
        *least = bytes();
        Ok(true)
    }

    /// Hands the views what these rows are, before they change.
    fn keep(&self, writes: &Writes) -> Result<(), KvError> {
        let mut views = self.views.lock();
        views.retain(|view| view.strong_count() > 0);
        for view in views.iter().filter_map(Weak::upgrade) {
            let mut kept = view.lock();
            for (key, _) in writes {
                if !kept.contains_key(key) {
                    kept.insert(key.clone(), get(&self.dir, self.rows()?, key)?);
                }
            }
        }
        Ok(())
    }
}

impl Drop for Sled {
    fn drop(&mut self) {
        let turn = TURN.lock();
        // With a broken disk it panics.
        let closed = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| drop(self.db.take())));
        drop(turn);
        if closed.is_ok() && self.views.lock().iter().all(|view| view.strong_count() == 0) {
            wait_for_threads(&self.dir);
        }
    }
}

/// sled's threads go on removing files after its last flush, while a snapshot would list them. They have its lock until they are done.
fn wait_for_threads(dir: &Path) {
    let (Ok(file), began) = (File::open(dir.join("db")), Instant::now()) else { return };
    while matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)) && began.elapsed() < CLOSING {
        thread::sleep(Duration::from_millis(1));
    }
}

impl Read for Sled {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        get(&self.dir, self.rows()?, key)
    }

    fn scan(&self, keys: Between<'_>, back: bool, visit: &mut Visit<'_>) -> Result<(), KvError> {
        scan(&self.dir, self.rows()?, keys, back, visit)
    }
}

impl Read for View {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        // In this order: a row that changes in between was kept before.
        let now = get(&self.dir, &self.rows, key)?;
        Ok(self.kept.lock().get(key).cloned().unwrap_or(now))
    }

    fn scan(&self, keys: Between<'_>, back: bool, visit: &mut Visit<'_>) -> Result<(), KvError> {
        let (near, far) = if back { (keys.1, keys.0) } else { keys };
        let mut from = near.map(<[u8]>::to_vec);
        let far = far.map(<[u8]>::to_vec);
        loop {
            let [near, end] = [&from, &far].map(|bound| bound.as_ref().map(Vec::as_slice));
            let keys = if back { (end, near) } else { (near, end) };
            let mut page = Vec::new();
            let mut bytes = 0;
            let mut last = None;
            scan(&self.dir, &self.rows, keys, back, &mut |key, value| {
                bytes += key.len() + value.len();
                page.push((key.to_vec(), Some(value)));
                last = (page.len() == STEP || bytes >= STEP_BYTES).then(|| key.to_vec());
                Ok(last.is_none())
            })?;
            let end = last.clone().map_or_else(|| far.clone(), Bound::Included);
            let kept = self.kept.lock();
            let range = if back { (end, from) } else { (from, end) };
            let before: Vec<_> =
                directed(kept.range(range), back).map(|(key, value)| (key.clone(), value.clone())).collect();
            drop(kept);
            for (key, value) in overlaid(before, page, back) {
                if let Some(value) = value
                    && !visit(&key, value)?
                {
                    return Ok(());
                }
            }
            match last {
                Some(last) => from = Bound::Excluded(last),
                None => return Ok(()),
            }
        }
    }
}

impl Map for Sled {
    type View = View;

    fn open(dir: &Path) -> Result<Self, KvError> {
        let config =
            sled::Config::new().path(dir).cache_capacity(cache::size(CACHE_BYTES)).flush_every_ms(None);
        let _turn = TURN.lock();
        let db = config.open().map_err(|error| failed(dir, error))?;
        Ok(Self {
            db: Some(db),
            dir: PathBuf::from(dir).into(),
            views: Mutex::default(),
            blob_bytes: Mutex::default(),
        })
    }

    fn view(&self) -> Result<View, KvError> {
        let kept = Arc::<Kept>::default();
        let rows = self.rows()?.clone();
        // Not in the middle of a batch.
        let _turn = TURN.lock();
        self.views.lock().push(Arc::downgrade(&kept));
        Ok(View { rows, kept, dir: self.dir.clone() })
    }

    fn apply(&self, writes: Writes) -> Result<(), KvError> {
        let _turn = TURN.lock();
        self.keep(&writes)?;
        let mut batch = sled::Batch::default();
        for (key, value) in writes {
            match value {
                Some(value) => batch.insert(key, &value[..]),
                None => batch.remove(key),
            }
        }
        self.rows()?.apply_batch(batch).map_err(|error| failed(&self.dir, error))
    }

    fn sync(&self) -> Result<(), KvError> {
        {
            let _turn = TURN.lock();
            self.rows()?.flush().map_err(|error| failed(&self.dir, error))?;
        }
        sync_tree(&self.dir)?;
        if self.clear_blobs().map_err(|error| failed(&self.dir, error))? {
            // With any write sled may move other rows to new files.
            sync_tree(&self.dir)?;
        }
        Ok(())
    }

    fn disk_bytes(&self) -> u64 {
        self.db.as_ref().and_then(|db| db.size_on_disk().ok()).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[test]
    fn closing_waits_for_a_thread_that_still_has_the_files() {
        let dir = tempfile::tempdir().unwrap();
        let sled = Sled::open(dir.path()).unwrap();
        let rows = sled.rows().unwrap().clone();
        let (done, is_done) = mpsc::channel();
        thread::spawn(move || {
            thread::sleep(Duration::from_millis(200));
            done.send(()).unwrap();
            let _turn = TURN.lock();
            drop(rows);
        });
        drop(sled);
        is_done.try_recv().unwrap();
    }
}
