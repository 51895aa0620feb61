//! Decides who uses a file's one write transaction: the follower or a turn.
//!
//! A turn has the lock only during a statement, never while its guest runs or waits. So no turn can block the others for long,
//! and the lock is in no deadlock. The price is that a turn must load its rows again if somebody else has had the lock. A turn
//! with many rows therefore gets a lease, for which the others wait. The lease lasts a few times as long as loading takes, so
//! loading again costs only a fixed part of the turn's time.

use std::{
    thread,
    time::{Duration, Instant},
};

use numax_replica::{Moment, WriterId};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};

use crate::{
    error::{Error, Fault},
    shared::{CATCH_UP_TIMEOUT, Shared},
    tracker::Tracker,
    view::View,
};

/// About how long it takes to load one row.
const ROW_TIME: Duration = Duration::from_micros(10);

/// A turn with fewer rows gets no lease, because loading them takes less time than waking a thread.
const MIN_LEASED_ROWS: usize = 16;

/// The rows from which on a lease grows no longer. A turn cannot write more.
const MAX_LEASED_ROWS: usize = numax_crdt::limits::MAX_BATCH_OPS;

/// The length of a lease, as a multiple of the time that loading takes.
const LEASE_FACTOR: u32 = 4;

/// A turn with more rows is rolled back for the next one. With fewer, it is cheaper to load its rows again one by one.
const MAX_REVERTED_ROWS: usize = 64;

const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// How long a statement that may not wait tries to get a lock. It covers another short statement, or a group of small commits.
const SHORT_WAIT: Duration = Duration::from_micros(200);

/// The turn whose rows are loaded.
#[derive(Debug, Clone, Copy)]
struct Lease {
    /// `None` once the lease was ended. The rows can still be loaded.
    writer: Option<WriterId>,
    rows: usize,
    began: Instant,
    last_used: Instant,
}

impl Lease {
    /// How long the others must still wait. The lease ends early if the turn is idle.
    fn time_left(&self) -> Option<Duration> {
        let load_time = ROW_TIME * self.rows.min(MAX_LEASED_ROWS) as u32;
        let end = (self.began + LEASE_FACTOR * load_time).min(self.last_used + load_time);
        end.checked_duration_since(Instant::now())
            .filter(|_| self.writer.is_some() && self.rows >= MIN_LEASED_ROWS)
    }
}

#[derive(Default)]
pub(crate) struct WriteLock {
    /// `None` while the follower opens or rebuilds the file.
    tracker: Mutex<Option<Tracker>>,
    lease: Mutex<Option<Lease>>,
}

/// The lock during one statement of a turn, whose rows are loaded.
pub(crate) struct Entered<'a> {
    pub tracker: MappedMutexGuard<'a, Tracker>,
    lease: &'a Mutex<Option<Lease>>,
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        if let Some(lease) = &mut *self.lease.lock() {
            lease.last_used = Instant::now();
        }
    }
}

impl WriteLock {
    /// Takes the lock at once, without regard to a lease. Blocks during a statement.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Option<Tracker>> {
        self.tracker.lock()
    }

    /// Takes the lock when the current lease has ended. The caller may then roll the turn's rows back.
    pub(crate) fn lock_after_lease(&self) -> MutexGuard<'_, Option<Tracker>> {
        let mut awaited = None;
        loop {
            let tracker = self.tracker.lock();
            match self.lease_left(None, &mut awaited) {
                Some(left) => {
                    drop(tracker);
                    thread::sleep(left.min(POLL_INTERVAL));
                }
                None => return tracker,
            }
        }
    }

    /// How long `writer` must wait for another turn's lease. Each caller waits for only one lease, so none starves.
    fn lease_left(&self, writer: Option<WriterId>, awaited: &mut Option<Instant>) -> Option<Duration> {
        let lease = self.lease.lock().filter(|lease| lease.writer != writer)?;
        lease.time_left().filter(|_| *awaited.get_or_insert(lease.began) == lease.began)
    }

    /// Whether this writer's rows are loaded, and it is worth keeping them.
    pub(crate) fn is_leased_to(&self, writer: WriterId) -> bool {
        self.lease.lock().is_some_and(|lease| lease.writer == Some(writer) && lease.rows >= MIN_LEASED_ROWS)
    }

    /// Counts the rows that a statement of this writer has changed. It must have the lock.
    pub(crate) fn add_rows(&self, writer: WriterId, rows: usize) {
        if let Some(lease) = self.lease.lock().as_mut().filter(|lease| lease.writer == Some(writer)) {
            lease.rows += rows;
        }
    }

    /// Ends the lease of this writer, or any lease.
    pub(crate) fn end_lease(&self, writer: Option<WriterId>) {
        if let Some(lease) = &mut *self.lease.lock()
            && (writer.is_none() || writer == lease.writer)
        {
            lease.writer = None;
        }
    }

    /// Takes the lock, and loads the turn's rows and every batch that the node has applied by now. Blocks.
    pub(crate) fn enter(
        &self,
        shared: &Shared,
        view: &mut View<'_>,
        keep_going: &impl Fn() -> bool,
    ) -> Result<Entered<'_>, Error> {
        let wanted = shared.reader.moment();
        let writer = view.draft.writer();
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        let mut awaited = None;
        loop {
            if let Some(slot) = self.tracker.try_lock_for(10 * POLL_INTERVAL) {
                if let Some(left) = self.lease_left(Some(writer), &mut awaited) {
                    drop(slot);
                    thread::sleep(left.min(POLL_INTERVAL));
                } else {
                    match MutexGuard::try_map(slot, Option::as_mut) {
                        Ok(tracker) => match self.enter_with(tracker, (shared, wanted), view, None) {
                            Err(Error::Busy) => {}
                            entered => return entered,
                        },
                        Err(empty) => {
                            drop(empty);
                            thread::sleep(POLL_INTERVAL);
                        }
                    }
                    shared.wait_for(wanted, deadline, keep_going)?;
                }
            }
            if !keep_going() {
                return Err(Error::Interrupted);
            }
            if Instant::now() >= deadline {
                return Err(Error::catching_up());
            }
        }
    }

    /// The same, but it waits only for a moment.
    pub(crate) fn try_enter(&self, shared: &Shared, view: &mut View<'_>) -> Result<Entered<'_>, Error> {
        let wanted = shared.reader.moment();
        let slot = self.tracker.try_lock_for(SHORT_WAIT).ok_or(Error::Busy)?;
        if self.lease_left(Some(view.draft.writer()), &mut None).is_some() {
            return Err(Error::Busy);
        }
        let tracker = MutexGuard::try_map(slot, Option::as_mut).map_err(|_| Error::Busy)?;
        self.enter_with(tracker, (shared, wanted), view, Some(SHORT_WAIT))
    }

    /// Fails with [`Error::Busy`] if the follower must go first, or if the committer does not pause within the `patience`.
    fn enter_with<'a>(
        &'a self,
        mut tracker: MappedMutexGuard<'a, Tracker>,
        (shared, wanted): (&Shared, Moment),
        view: &mut View<'_>,
        patience: Option<Duration>,
    ) -> Result<Entered<'a>, Error> {
        let is_current = shared.state.borrow().includes(wanted);
        match self.load(&mut tracker, view, patience) {
            Ok(is_complete) if is_complete || is_current => Ok(Entered { tracker, lease: &self.lease }),
            Ok(_) => {
                self.end_lease(None);
                Err(Error::Busy)
            }
            Err(fault) => Err(self.fail(shared, &mut tracker, fault)),
        }
    }

    /// Returns whether the scratch connection has every applied batch.
    fn load(
        &self,
        tracker: &mut Tracker,
        view: &mut View<'_>,
        patience: Option<Duration>,
    ) -> Result<bool, Fault> {
        let writer = Some(view.draft.writer());
        let previous = self.lease.lock().filter(|_| tracker.has_open_scratch());
        if previous.is_some_and(|lease| lease.writer != writer && lease.rows > MAX_REVERTED_ROWS) {
            tracker.roll_back_scratch();
        }
        let loaded = tracker.load_scratch(view, patience)?;
        let now = Instant::now();
        let new = Lease { writer, rows: 0, began: now, last_used: now };
        let mut lease = previous.filter(|lease| lease.writer == writer).unwrap_or(new);
        lease.rows += loaded.own_rows;
        *self.lease.lock() = Some(lease);
        Ok(loaded.is_complete)
    }

    /// Discards the scratch connection after a fault, and returns the error for the turn.
    fn fail(&self, shared: &Shared, tracker: &mut Tracker, fault: Fault) -> Error {
        self.end_lease(None);
        tracker.close_scratch();
        match fault {
            Fault::Damaged(damage) => shared.report_damage(&tracker.path, &damage),
            Fault::Failed(reason) => Error::Unavailable(format!("cannot update the SQL tables: {reason}")),
            Fault::Stopped | Fault::Stale(_) => Error::catching_up(),
        }
    }
}
