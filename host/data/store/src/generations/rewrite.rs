//! Moves the rows of an open engine into new files, which have no free pages.
//!
//! The rows are copied in short steps. A step and a commit never overlap, and each commit goes to both engines. So the
//! copy equals the original after the last step, without a backlog in memory or a long-lived view. Reads never wait.
//!
//! The original stays complete until the copy has replaced it. A failure of the copy cancels the rewrite, and never
//! fails a commit.

use parking_lot::{Mutex, MutexGuard, RwLock};
use std::{ops::Bound, sync::Arc, time::Duration};

use bytes::Bytes;

use crate::{
    engine::Home,
    kv::{Between, KvBackend, KvError, KvRead, Table, WriteBatch, scan_goes_on},
    room::{Low, Room, Use},
};

/// Rows that one step copies at most. A commit waits for one step.
const STEP_ROWS: usize = 1024;
/// Unsynced bytes at which the copy is synced. This keeps the final sync short, for which a commit waits too.
const SYNC_BYTES: u64 = 4 << 20;
/// Bytes by which commits may be ahead of the steps. Beyond that the engine is saturated: the rewrite would take very
/// long, and double the cost of each commit meanwhile.
const MAX_LEAD_BYTES: u64 = 64 << 20;
/// Replicated rows come last. If `CURRENT` is lost, their checksum then shows that a copy is incomplete.
const ORDER: [Table; Table::ALL.len()] = [Table::Meta, Table::Origins, Table::Local, Table::Rows];

/// An open engine and its directory.
#[derive(Clone)]
pub(super) struct Open {
    pub engine: Arc<dyn KvBackend>,
    pub home: Arc<Home>,
}

/// An engine whose files can be replaced while it is in use.
pub(super) struct Rewritable {
    open: RwLock<Open>,
    /// Held by the thread that waits for `mode`. A mutex is not fair, so the steps could otherwise starve a commit.
    next_in_line: Mutex<()>,
    /// Held during each commit, sync and step.
    mode: Mutex<Mode>,
}

enum Mode {
    /// No rewrite is running.
    Single,
    /// Commits also go to the copy.
    Mirrored(Mirror),
    /// The copy has missed a commit, for this reason. The rewrite ends at its next step.
    Cancelled(KvError),
    /// After a power loss either engine may be current, so neither may be written. Holds the reason.
    Undecided(String),
}

/// The receiving end of a rewrite.
struct Mirror {
    engine: Arc<dyn KvBackend>,
    room: Option<Arc<Room>>,
    /// Spare bytes that the copy leaves to new batches.
    margin: u64,
    committed_bytes: u64,
    copied_bytes: u64,
}

impl Mirror {
    /// Writes a batch if that leaves room for the unsynced rows of both engines.
    fn write(&self, batch: WriteBatch, original: &Open) -> Result<(), KvError> {
        let unwritten = original.engine.unwritten_bytes() + self.engine.unwritten_bytes();
        // The check doubles its argument.
        let bytes = batch.footprint() as u64 + unwritten + self.margin / 2;
        let is_low = |low: Low| KvError::Low { low, path: original.home.dir().display().to_string() };
        self.room.as_ref().map_or(Ok(()), |room| room.check(Use::Batches, bytes)).map_err(is_low)?;
        self.engine.commit(batch)
    }

    /// Repeats a commit of the original.
    fn follow(&mut self, batch: WriteBatch, original: &Open) -> Result<(), KvError> {
        self.committed_bytes += batch.footprint() as u64;
        if self.committed_bytes > self.copied_bytes + MAX_LEAD_BYTES {
            return Err(KvError::Busy);
        }
        self.write(batch, original)
    }
}

impl Mode {
    fn check_writable(&self) -> Result<(), KvError> {
        match self {
            Self::Undecided(reason) => Err(KvError::ReadOnly { reason: reason.clone() }),
            _ => Ok(()),
        }
    }

    /// Cancels a running rewrite if a write to the original has failed. It may lack the space that the copy takes.
    fn note(&mut self, written: &Result<(), KvError>) {
        if let (Self::Mirrored(_), Err(error)) = (&*self, written) {
            *self = Self::Cancelled(match error {
                KvError::Low { low, path } => KvError::Low { low: *low, path: path.clone() },
                other => KvError::ReadOnly { reason: other.to_string() },
            });
        }
    }

    /// The copy, or the reason why the rewrite was cancelled.
    fn mirror(&mut self) -> Result<&mut Mirror, KvError> {
        match self {
            Self::Mirrored(mirror) => Ok(mirror),
            Self::Cancelled(reason) => Err(std::mem::replace(reason, KvError::Closed)),
            Self::Single | Self::Undecided(_) => Err(KvError::Closed),
        }
    }
}

/// Makes the complete, synced copy the current generation, durably, and calls its argument in the same step.
type Install<'a> = dyn Fn(&dyn Fn()) -> Result<(), KvError> + 'a;

/// What a rewrite needs from its caller.
pub(super) struct Rewrite<'a> {
    /// An empty engine. It is removed if the rewrite fails.
    pub copy: Open,
    pub room: Option<Arc<Room>>,
    /// Spare bytes that the copy leaves to new batches.
    pub margin: u64,
    /// Called before each step, with no lock held.
    pub is_cancelled: &'a dyn Fn() -> bool,
    pub install: &'a Install<'a>,
}

impl Rewritable {
    pub(super) fn new(open: Open) -> Arc<Self> {
        Arc::new(Self {
            open: RwLock::new(open),
            next_in_line: Mutex::default(),
            mode: Mutex::new(Mode::Single),
        })
    }

    /// The directory that holds the rows now.
    pub(super) fn home(&self) -> Arc<Home> {
        self.open().home
    }

    fn open(&self) -> Open {
        self.open.read().clone()
    }

    fn engine(&self) -> Arc<dyn KvBackend> {
        self.open.read().engine.clone()
    }

    fn mode(&self) -> MutexGuard<'_, Mode> {
        let _next_in_line = self.next_in_line.lock();
        self.mode.lock()
    }

    /// Copies all rows and continues on the copy. The old files are removed when their last view ends. Blocks.
    pub(super) fn rewrite(&self, rewrite: Rewrite<'_>) -> Result<(), KvError> {
        let original = self.begin(&rewrite).inspect_err(|_| rewrite.copy.home.abandon())?;
        if let Err(error) = self.copy_all(&rewrite).and_then(|()| self.finish(&rewrite)) {
            let mut mode = self.mode();
            if !matches!(*mode, Mode::Undecided(_)) {
                *mode = Mode::Single;
                rewrite.copy.home.abandon();
            }
            return Err(error);
        }
        original.home.abandon();
        // Closing and removing large files takes time, which must not fall to a read that is still running.
        while Arc::strong_count(&original.engine) > 1 {
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }

    /// Starts mirroring commits. Returns the original.
    fn begin(&self, rewrite: &Rewrite<'_>) -> Result<Open, KvError> {
        let mut mode = self.mode();
        mode.check_writable()?;
        if !matches!(*mode, Mode::Single) {
            return Err(KvError::Busy);
        }
        let original = self.open();
        // This fails if an earlier write has: the original may then hold a part of a batch.
        original.engine.sync()?;
        *mode = Mode::Mirrored(Mirror {
            engine: rewrite.copy.engine.clone(),
            room: rewrite.room.clone(),
            margin: rewrite.margin,
            committed_bytes: 0,
            copied_bytes: 0,
        });
        Ok(original)
    }

    fn copy_all(&self, rewrite: &Rewrite<'_>) -> Result<(), KvError> {
        let copy = &rewrite.copy.engine;
        for table in ORDER {
            let mut from = Some(Bound::Unbounded);
            while let Some(bound) = from {
                if (rewrite.is_cancelled)() {
                    return Err(KvError::Closed);
                }
                from = self.copy_step(table, bound)?.map(Bound::Excluded);
                if copy.unwritten_bytes() >= SYNC_BYTES {
                    copy.sync()?;
                }
            }
        }
        Ok(())
    }

    /// Copies the next rows of a table. Returns the last key if more rows may follow.
    fn copy_step(&self, table: Table, from: Bound<Bytes>) -> Result<Option<Bytes>, KvError> {
        let mut mode = self.mode();
        let mirror = mode.mirror()?;
        let original = self.open();
        let keys = (from.as_ref().map(|key| &key[..]), Bound::Unbounded);
        let rows = original.engine.scan(table, keys, false, STEP_ROWS)?;
        let last = rows.last().filter(|_| scan_goes_on(&rows, STEP_ROWS)).map(|(key, _)| key.clone());
        let mut batch = WriteBatch::new();
        rows.into_iter().for_each(|(key, value)| batch.put(table, key, value));
        mirror.copied_bytes += batch.footprint() as u64;
        mirror.write(batch, &original)?;
        Ok(last)
    }

    /// Replaces the original by the complete copy.
    fn finish(&self, rewrite: &Rewrite<'_>) -> Result<(), KvError> {
        let mut mode = self.mode();
        mode.mirror()?.engine.sync()?;
        rewrite.copy.home.sync()?;
        let swap = || *self.open.write() = rewrite.copy.clone();
        let installed = (rewrite.install)(&swap);
        match &installed {
            Ok(()) => *mode = Mode::Single,
            Err(error @ KvError::Undecided { .. }) => *mode = Mode::Undecided(error.to_string()),
            Err(_) => {}
        }
        installed
    }
}

impl KvRead for Rewritable {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.engine().get(table, key)
    }

    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        self.engine().scan(table, keys, back, limit)
    }
}

impl KvBackend for Rewritable {
    fn commit(&self, batch: WriteBatch) -> Result<(), KvError> {
        let mut mode = self.mode();
        mode.check_writable()?;
        let original = self.open();
        let Mode::Mirrored(mirror) = &mut *mode else { return original.engine.commit(batch) };
        let written = original.engine.commit(batch.clone());
        if written.is_ok()
            && let Err(reason) = mirror.follow(batch, &original)
        {
            *mode = Mode::Cancelled(reason);
        }
        mode.note(&written);
        written
    }

    fn sync(&self) -> Result<(), KvError> {
        let mut mode = self.mode();
        mode.check_writable()?;
        let synced = self.engine().sync();
        mode.note(&synced);
        synced
    }

    fn view(&self) -> Result<Arc<dyn KvRead>, KvError> {
        self.engine().view()
    }

    fn compact(&self) -> Result<(), KvError> {
        let mut mode = self.mode();
        mode.check_writable()?;
        let compacted = self.engine().compact();
        mode.note(&compacted);
        compacted
    }

    fn disk_bytes(&self) -> u64 {
        self.engine().disk_bytes()
    }

    fn unwritten_bytes(&self) -> u64 {
        self.engine().unwritten_bytes()
    }
}
