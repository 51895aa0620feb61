//! The thread that opens, rebuilds and updates a database, and recovers from its failures.

use std::{
    convert::Infallible,
    path::Path,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use numax_replica::Replica;

use crate::{
    error::Fault,
    files::Files,
    pool::Pool,
    shared::{Rebuild, Shared, Target, block_on},
    tracker::{REPLACED, Tracker, check_running},
    wal,
    write_lock::WriteLock,
};

/// How long the follower collects batches for one transaction, unless a query waits.
const GROUP_WINDOW: Duration = Duration::from_millis(10);

/// The pause after a failure doubles between these bounds. A rebuild that fails for lack of space fills the disk each time.
const MIN_RETRY: Duration = Duration::from_millis(250);
const MAX_RETRY: Duration = Duration::from_secs(16);

/// How often an idle follower checks whether the replica has closed. Nothing wakes it for that.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);

/// Runs until the database or the replica is closed.
pub(crate) fn run(shared: &Arc<Shared>, pool: &Pool, lock: &WriteLock, replica: Replica, folder: &Path) {
    let _closed = MarkClosed(shared);
    let declaration = shared.tables.declaration();
    let files = loop {
        if let Some(files) = Files::claim(folder, &declaration) {
            break files;
        }
        if shared.is_stopping() {
            return;
        }
        // The previous database with this declaration is still closing.
        thread::park_timeout(GROUP_WINDOW);
    };
    Follower {
        shared,
        pool,
        lock,
        replica,
        files,
        folder,
        replacements: None,
        must_rebuild: false,
        retry: MIN_RETRY,
    }
    .run();
}

/// Wakes everybody who waits when the thread ends, also by a panic.
struct MarkClosed<'a>(&'a Shared);

impl Drop for MarkClosed<'_> {
    fn drop(&mut self) {
        self.0.state.send_modify(|state| state.closed = true);
    }
}

struct Follower<'a> {
    shared: &'a Arc<Shared>,
    pool: &'a Pool,
    lock: &'a WriteLock,
    replica: Replica,
    files: Files,
    folder: &'a Path,
    /// The [`Tracker::replacements`] of the published file.
    replacements: Option<u64>,
    must_rebuild: bool,
    retry: Duration,
}

impl Follower<'_> {
    fn run(mut self) {
        loop {
            self.shared.mark_behind();
            let Err(fault) = self.follow();
            self.lock.lock().take();
            self.lock.end_lease(None);
            if check_running(self.shared, &self.replica).is_err() {
                return;
            }
            match fault {
                Fault::Stopped => return,
                Fault::Stale(reason) => {
                    tracing::info!(reason, "rebuilding the SQL tables");
                    self.must_rebuild = true;
                }
                Fault::Damaged(damage) if !self.must_rebuild => {
                    tracing::warn!(
                        damage,
                        "the file of the SQL tables is damaged; rebuilding it from the rows"
                    );
                    self.must_rebuild = true;
                }
                // Damage in a file that was just written means that the disk is failing.
                Fault::Damaged(reason) | Fault::Failed(reason) => self.back_off(&reason),
            }
        }
    }

    /// Opens or builds a file, and keeps it up to date until something fails.
    fn follow(&mut self) -> Result<Infallible, Fault> {
        let newest = self.files.newest().map_err(|error| Fault::Failed(error.to_string()))?;
        let mut tracker = match newest.filter(|_| !self.must_rebuild) {
            Some(path) => self.open(&path)?,
            None => {
                self.must_rebuild = true;
                // Queries that have already begun may still need the published file.
                let published = self.shared.state.borrow().target.clone();
                self.files.keep_only(published.as_ref().map(|target| &*target.path));
                self.shared.update_quietly(|state| state.status.rebuild = Some(Rebuild::default()));
                Tracker::build(&self.files.next(), self.shared, &self.replica)?
            }
        };
        // Turns also take notices from the tracker, so this thread has its own to wake it.
        let mut notices = self.replica.applied();
        self.catch_up(&mut tracker)?;
        self.replacements = Some(tracker.replacements);
        self.must_rebuild = false;
        self.retry = MIN_RETRY;
        self.files.keep_only(Some(&tracker.path));
        self.pool.close_idle();
        let mut record_due = tracker.record_due();
        *self.lock.lock() = Some(tracker);
        loop {
            let is_due = || {
                let has_stopped = check_running(self.shared, &self.replica).is_err();
                (has_stopped || self.shared.is_urgent() || Instant::now() >= record_due).then_some(())
            };
            block_on(async { drop(notices.recv().await) }, IDLE_INTERVAL, is_due);
            check_running(self.shared, &self.replica)?;
            self.shared.mark_behind();
            self.sleep(GROUP_WINDOW, || self.shared.is_urgent());
            self.shared.clear_urgent();
            self.check_damage()?;
            notices = notices.resubscribe();
            record_due = self.update()?;
        }
    }

    /// Takes the write lock and catches up. Returns when the next record is due.
    fn update(&self) -> Result<Instant, Fault> {
        let mut slot = self.lock.lock();
        if slot.as_mut().ok_or(Fault::Stopped)?.has_changes()? {
            drop(slot);
            slot = self.lock.lock_after_lease();
        }
        // After a fault, no turn may get the tracker.
        let mut tracker = slot.take().ok_or(Fault::Stopped)?;
        self.catch_up(&mut tracker)?;
        if !tracker.has_open_scratch() {
            self.lock.end_lease(None);
        }
        Ok(slot.insert(tracker).record_due())
    }

    fn open(&self, path: &Path) -> Result<Tracker, Fault> {
        self.check_damage()?;
        let tracker = Tracker::open(path, self.shared, &self.replica)?;
        if self.replacements.is_some_and(|before| before != tracker.replacements) {
            Err(REPLACED)
        } else {
            Ok(tracker)
        }
    }

    fn check_damage(&self) -> Result<(), Fault> {
        self.shared.state.borrow().damage.clone().map_or(Ok(()), |damage| Err(Fault::Damaged(damage)))
    }

    /// Commits a transaction, and publishes it to queries.
    fn catch_up(&self, tracker: &mut Tracker) -> Result<(), Fault> {
        let path = &tracker.path.clone();
        let (moment, committed) = tracker.catch_up()?;
        let mut failure = None;
        let wal_bytes = tracker.writer.wal.bytes();
        self.shared.state.send_modify(|state| {
            match state.target.as_mut().filter(|target| target.path == *path) {
                Some(target) => {
                    target.analyses += u64::from(committed.analyzed);
                    committed.tables.iter().for_each(|table| state.versions[*table] += 1);
                }
                None => {
                    (state.target, state.damage) = (Some(Target { path: path.clone(), analyses: 0 }), None);
                    state.versions.iter_mut().for_each(|version| *version += 1);
                }
            }
            (state.moment, state.behind_since) = (moment, None);
            let status = &mut state.status;
            status.rebuilds += u64::from(status.rebuild.take().is_some());
            status.misfits = tracker.writer.misfits;
            status.set_aside = tracker.writer.set_aside;
            (status.file_bytes, status.wal_bytes) = (tracker.writer.file_bytes + wal_bytes, wal_bytes);
            failure = status.failure.take();
        });
        if failure.is_some() {
            tracing::info!("the SQL tables are up to date again");
        }
        if wal_bytes >= wal::NORMAL_BYTES {
            tracker.roll_back_scratch();
            tracker.writer.trim_wal();
            let wal_bytes = tracker.writer.wal.bytes();
            self.shared.update_quietly(|state| {
                (state.status.file_bytes, state.status.wal_bytes) =
                    (tracker.writer.file_bytes + wal_bytes, wal_bytes);
            });
        }
        Ok(())
    }

    /// Publishes a failure, and waits before the next attempt.
    fn back_off(&mut self, reason: &str) {
        if self.must_rebuild {
            self.files.keep_only(None);
            self.pool.close_idle();
        }
        let mut is_new = false;
        self.shared.state.send_modify(|state| {
            is_new = state.status.failure.replace(reason.to_string()).is_none();
            state.status.rebuild = None;
        });
        if is_new {
            let folder = self.folder.display();
            tracing::error!(reason, %folder, "cannot update the SQL tables; queries fail until a retry succeeds");
        }
        self.sleep(self.retry, || false);
        self.retry = MAX_RETRY.min(self.retry * 2);
    }

    fn sleep(&self, time: Duration, is_over: impl Fn() -> bool) {
        let end = Instant::now() + time;
        while let Some(left) = end.checked_duration_since(Instant::now())
            && !is_over()
            && check_running(self.shared, &self.replica).is_ok()
        {
            thread::park_timeout(left.min(MIN_RETRY));
        }
    }
}
