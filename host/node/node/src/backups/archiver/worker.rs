//! The two threads of the archiver. One copies the log. The other takes snapshots and prunes, which can take longer than the
//! time between two copies.

use parking_lot::{Condvar, Mutex};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use numax_history::archive::{Copied, Writer};
use numax_replica::Replica;

/// The longest time between two copies. It leaves half a minute for a slow upload.
const COPY_INTERVAL: Duration = Duration::from_secs(30);
/// Bytes of new log that are copied without waiting for the interval: one log file.
const COPY_BYTES: u64 = 8 << 20;
/// How often the threads check whether work is due.
const TICK: Duration = Duration::from_secs(1);
/// The pause after a copy that failed or had to wait, and between two snapshots.
const PAUSE: Duration = Duration::from_secs(5);
/// The longest time between two checks of all files, which also prune the archives of retired nodes. Each span costs a few requests.
const SURVEY_INTERVAL: Duration = Duration::from_secs(3600);
/// The longest pause after failed snapshots or prunings. Each attempt at a snapshot may read all rows.
const MAX_BACKOFF: Duration = Duration::from_secs(15 * 60);

/// What keeps the archive from being complete.
#[derive(Debug, Clone, Default)]
pub(super) struct Failures {
    /// Why the last copy failed.
    pub copy: Option<String>,
    /// Why the last snapshot failed.
    pub snapshot: Option<String>,
    /// Why the last pruning failed.
    pub prune: Option<String>,
    /// Why the last pruning of retired nodes' archives failed.
    pub retired: Option<String>,
    /// How many steps have failed in this process.
    pub count: u64,
}

/// The pause after a step, which doubles with each failure.
#[derive(Clone, Copy)]
struct Backoff {
    shortest: Duration,
    pause: Duration,
    until: Instant,
}

impl Backoff {
    fn new(shortest: Duration) -> Self {
        Self { shortest, pause: shortest, until: Instant::now() }
    }

    fn is_over(&self) -> bool {
        Instant::now() >= self.until
    }

    fn after(&mut self, succeeded: bool) {
        self.pause = if succeeded { self.shortest } else { (self.pause * 2).min(MAX_BACKOFF) };
        self.until = Instant::now() + self.pause;
    }
}

pub(super) struct Worker {
    pub writer: Writer,
    replica: Replica,
    interval: Duration,
    survey_interval: Duration,
    failures: Mutex<Failures>,
    is_stopping: Mutex<bool>,
    wake: Condvar,
    has_copied_all: AtomicBool,
}

impl Worker {
    pub(super) fn new(writer: Writer, replica: Replica, period: Duration) -> Arc<Self> {
        let interval = (period / 20).clamp(Duration::from_millis(100), COPY_INTERVAL);
        let survey_interval = (period / 20).clamp(interval, SURVEY_INTERVAL);
        let (failures, is_stopping, wake, has_copied_all) = Default::default();
        Arc::new(Self {
            writer,
            replica,
            interval,
            survey_interval,
            failures,
            is_stopping,
            wake,
            has_copied_all,
        })
    }

    pub(super) fn failures(&self) -> Failures {
        self.failures.lock().clone()
    }

    /// Makes [`run`](Self::run) copy the rest of the log and return.
    pub(super) fn stop(&self) {
        *self.is_stopping.lock() = true;
        self.wake.notify_all();
    }

    /// Archives until it is stopped. Blocks.
    pub(super) fn run(&self) {
        self.writer.hold_log();
        // The first copy reads the index, which the other thread needs.
        let mut position = self.copy();
        thread::scope(|scope| {
            let named = thread::Builder::new().name("numax-archive-snapshots".to_owned());
            if let Err(error) = named.spawn_scoped(scope, || self.maintain()) {
                self.fail(&error);
            }
            let durable = self.replica.durable();
            let mut last = Instant::now();
            let began = last;
            while self.pause(TICK.min(self.interval)) {
                let is_due = match position {
                    Some(copied) => durable.borrow().position.saturating_sub(copied) >= COPY_BYTES,
                    None => last.elapsed() >= PAUSE,
                };
                // Until a restored node has archived what its peers sent back, a later restore could take it for a rollback.
                let is_rejoining =
                    began.elapsed() < COPY_INTERVAL && position.is_some() && self.writer.was_restored();
                if is_due || is_rejoining || last.elapsed() >= self.interval {
                    last = Instant::now();
                    position = self.copy();
                }
            }
            self.has_copied_all.store(self.copy().is_some(), Ordering::Release);
        });
        // Without a snapshot, the log of this run could not be read.
        if !self.writer.is_current() && self.failures().copy.is_none() && !self.replica.is_closed() {
            self.has_copied_all.store(self.snapshot(), Ordering::Release);
        }
    }

    /// Whether the archive has everything that was written before [`stop`](Self::stop).
    pub(super) fn is_complete(&self) -> bool {
        self.has_copied_all.load(Ordering::Acquire) && self.writer.is_current()
    }

    /// Reports that one of the threads cannot be started.
    pub(super) fn fail(&self, error: &std::io::Error) {
        let error = Err::<(), _>(format!("cannot start a thread: {error}; restart the node"));
        self.record("take a snapshot", |failures| &mut failures.snapshot, error);
    }

    /// Copies all new log. Returns the position up to which the archive has it.
    fn copy(&self) -> Option<u64> {
        while !self.replica.is_closed() {
            let copied = self.writer.copy().map_err(|error| error.to_string());
            match self.record("copy the log", |failures| &mut failures.copy, copied)? {
                Copied::All(position) => return Some(position),
                Copied::Part => {}
                Copied::NeedsSnapshot | Copied::InTransfer => break,
            }
        }
        None
    }

    fn maintain(&self) {
        let [mut pruning, mut snapshots] = [Backoff::new(PAUSE.min(self.interval)); 2];
        let [mut checks, mut surveys] = [self.interval, self.survey_interval].map(Backoff::new);
        loop {
            if checks.is_over() && self.failures().copy.is_none() {
                // A location that cannot be read is reported by the next copy.
                let is_checked = self.writer.verify(surveys.is_over()).is_ok();
                checks.after(true);
                if is_checked && surveys.is_over() {
                    let pruned = self.writer.prune_retired().map_err(|error| error.to_string());
                    self.record("prune for retired nodes", |failures| &mut failures.retired, pruned);
                    surveys.after(true);
                }
            }
            // Pruning comes first, because it may free the space for the snapshot.
            if pruning.is_over() && self.writer.is_pruning_due() {
                let pruned = self.writer.prune().map_err(|error| error.to_string());
                pruning.after(self.record("prune", |failures| &mut failures.prune, pruned).is_some());
            }
            // While the location is down, only the cheap copy tries it. The gap then ends as soon as it is back.
            if snapshots.is_over() && self.writer.is_snapshot_due() && self.failures().copy.is_none() {
                snapshots.after(self.snapshot());
            }
            if !self.pause(TICK.min(self.interval)) {
                return;
            }
        }
    }

    /// Returns whether it succeeded.
    fn snapshot(&self) -> bool {
        let taken = self.writer.snapshot().map_err(|error| error.to_string());
        self.record("take a snapshot", |failures| &mut failures.snapshot, taken).is_some()
    }

    /// Keeps a step's error for `status`. Logs when the step begins to fail, and when it works again.
    fn record<T>(
        &self,
        step: &str,
        slot: fn(&mut Failures) -> &mut Option<String>,
        result: Result<T, String>,
    ) -> Option<T> {
        let mut failures = self.failures.lock();
        failures.count += u64::from(result.is_err());
        let before = std::mem::replace(slot(&mut failures), result.as_ref().err().cloned());
        match (&result, before) {
            (Err(error), None) if !self.replica.is_closed() => {
                tracing::error!("the log archive cannot {step}: {error}");
            }
            (Ok(_), Some(_)) => tracing::info!("the log archive can {step} again"),
            _ => {}
        }
        result.ok()
    }

    /// Waits, and returns whether to go on.
    fn pause(&self, time: Duration) -> bool {
        let mut is_stopping = self.is_stopping.lock();
        self.wake.wait_while_for(&mut is_stopping, |is_stopping| !*is_stopping, time);
        !*is_stopping && !self.replica.is_closed()
    }
}
