//! A core with all that happens beside committing: when the log is synced, when rows move to the engine, when the log is
//! trimmed, when texts are folded, and which batches may leave.
//!
//! [`Machine::step`] takes the time and an [`Event`] and says what to do. The threads of a [`Replica`](crate::Replica) do it on
//! real hardware, the simulator under its own clock and disk: what it tests is what runs.

use std::{collections::VecDeque, sync::Arc};

use numax_crdt::{Key, family::text::Fold};
use numax_store::{DiskError, KvError};

use super::{
    CompactJob, Core, FlushJob, FlushOutcome, FoldJob, Read, ReadJob, ReclaimJob, Reclaimed, Request,
    Response, SaveJob, SyncJob, Told,
};
use crate::{applied::Applied, config::Durability, error::CommitError};

/// The least time between two syncs of the engine, which shares the disk with the log.
const ENGINE_SYNC_EVERY: u64 = 1_000;
/// How long a task rests after a failure.
const RETRY_AFTER: u64 = 1_000;
/// Bytes of log that may wait for a sync; beyond, commits wait too. What waits with them (notices for peers, answers) is in
/// memory.
const MAX_UNSYNCED: u64 = 16 << 20;

/// Something that happened.
pub enum Event {
    /// Requests came: they are committed as one group.
    Requests {
        /// In their order.
        requests: Vec<Request>,
        /// Unix time in milliseconds, as the wall clock says.
        unix_ms: u64,
    },
    /// It is time for a task. Early, late and extra ones do no harm.
    Begin(Task),
    /// The protocol reads something.
    Read(Read),
    /// A job was run.
    Done(Done),
    /// Somebody waits for rows to be in the engine.
    Hurry,
}

/// Something that is done at times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// Sync the log.
    Sync,
    /// Move rows to the engine, then trim the log.
    Flush,
    /// Fold a text.
    Fold,
}

/// A part of a task that may run beside the machine.
pub enum Job {
    /// See [`SyncJob`].
    Sync(SyncJob),
    /// See [`FlushJob`].
    Flush(FlushJob),
    /// See [`FoldJob`].
    Fold(FoldJob),
    /// See [`ReadJob`]. Any number at once.
    Read(ReadJob),
    /// See [`SaveJob`]. Takes long; the tasks go on meanwhile.
    Save(SaveJob),
    /// See [`ReclaimJob`]. Takes long too.
    Reclaim(ReclaimJob),
    /// See [`CompactJob`]. Takes long too.
    Compact(CompactJob),
}

/// What came of a job.
pub enum Done {
    /// The log is synced, or not.
    Sync(Result<(), DiskError>),
    /// Rows are in the engine, or not.
    Flush(FlushJob, FlushOutcome),
    /// A text is folded, or not.
    Fold(Option<(Key, Fold)>),
    /// What was read, or why nothing was.
    Read(Result<Told, String>),
    /// Rows are copied, or not.
    Save(Result<(), KvError>),
    /// Rows are counted and perhaps rewritten, or not.
    Reclaim(Result<Reclaimed, KvError>),
    /// The engine's files are compacted, or not.
    Compact(Result<(), KvError>),
}

impl Job {
    /// Runs it; blocks.
    pub fn run(self) -> Done {
        match self {
            Self::Sync(job) => Done::Sync(job.run()),
            Self::Flush(mut job) => {
                let outcome = job.run();
                Done::Flush(job, outcome)
            }
            Self::Fold(job) => Done::Fold(job.run()),
            Self::Read(job) => Done::Read(job()),
            Self::Save(job) => Done::Save(job.run()),
            Self::Reclaim(job) => Done::Reclaim(job.run()),
            Self::Compact(job) => Done::Compact(job.run()),
        }
    }
}

/// What is to be done.
#[derive(Default)]
pub struct Effects {
    /// The results of the requests, in their order.
    pub results: Vec<Result<Response, CommitError>>,
    /// The answer to what was read.
    pub told: Option<Result<Told, String>>,
    /// What was applied, in the order of the log.
    pub applied: Vec<Arc<Applied>>,
    /// What may leave this node from now on, in the same order.
    pub leaving: Vec<Arc<Applied>>,
    /// What may be pushed to peers ahead of that, because its sync begins. It comes again in `leaving` if the sync succeeds.
    pub syncing: Vec<Arc<Applied>>,
    /// Give [`Event::Begin`] at these times.
    pub times: Vec<(Task, u64)>,
    /// Run this and hand back what comes of it.
    pub job: Option<Job>,
}

/// Bytes of file chunks from which rows go to the engine at once. Chunks are never rewritten, so memory saves no work for them.
pub(crate) const FLUSH_CHUNK_BYTES: usize = 1 << 20;

/// When a task is due.
#[derive(Default)]
struct Due {
    at: Option<u64>,
    runs: bool,
    /// Not before.
    rests: u64,
}

impl Due {
    /// Plans it for a time, at the latest. Returns what is news of that.
    fn by(&mut self, at: u64) -> Option<u64> {
        let at = at.max(self.rests);
        let is_news = !self.runs && self.at.is_none_or(|before| at < before);
        is_news.then(|| *self.at.insert(at))
    }

    /// Whether it begins now.
    fn begins(&mut self, now: u64) -> bool {
        !self.runs && self.at.take_if(|at| *at <= now).is_some()
    }
}

/// See the module's text.
pub struct Machine {
    /// The datastore.
    pub core: Core,
    /// What may not leave yet.
    leaving: VecDeque<Arc<Applied>>,
    sync: Due,
    flush: Due,
    fold: Due,
    /// Something was written since everything was in the engine, durably.
    unflushed: bool,
    /// Rows are not to wait for their time.
    urgent: bool,
    /// When the engine was synced last.
    engine_synced: Option<u64>,
    flushes: u64,
}

impl Machine {
    /// A machine around an open datastore. Its first step plans what the last process left undone.
    pub fn new(core: Core) -> Self {
        Self {
            core,
            leaving: VecDeque::new(),
            sync: Due::default(),
            flush: Due::default(),
            fold: Due::default(),
            // The last process may not have synced the engine, and restored rows have no checkpoint yet.
            unflushed: true,
            urgent: false,
            engine_synced: None,
            flushes: 0,
        }
    }

    /// Takes an event at a time in milliseconds that never goes back.
    pub fn step(&mut self, now: u64, event: Event) -> Effects {
        let mut effects = Effects::default();
        match event {
            Event::Requests { requests, unix_ms } => {
                let outcome = self.core.run_group(requests, unix_ms);
                self.leaving.extend(outcome.applied.iter().cloned());
                (effects.results, effects.applied) = (outcome.results, outcome.applied);
                self.written();
            }
            Event::Begin(Task::Sync) if self.sync.begins(now) => {
                effects.job = self.core.begin_sync().map(Job::Sync);
                self.sync.runs = effects.job.is_some();
                if !self.sync.runs && self.is_unsynced() {
                    self.sync.rests = now + RETRY_AFTER;
                }
            }
            Event::Begin(Task::Flush) if self.flush.begins(now) => self.begin_flush(now, &mut effects),
            Event::Begin(Task::Fold) if self.fold.begins(now) => {
                effects.job = self.core.begin_fold().map(Job::Fold);
                self.fold.runs = effects.job.is_some();
            }
            Event::Begin(task) => {
                // Too early: its time comes again.
                let due = match task {
                    Task::Sync => &self.sync,
                    Task::Flush => &self.flush,
                    Task::Fold => &self.fold,
                };
                effects.times.extend(due.at.map(|at| (task, at)));
            }
            Event::Done(Done::Sync(result)) => {
                self.sync.runs = false;
                self.core.finish_sync(&result);
            }
            Event::Done(Done::Flush(job, outcome)) => {
                self.flush.runs = false;
                let durably = job.is_durable();
                let has_failed = self.core.flush_failure().is_some();
                match self.core.finish_flush(&job, outcome) {
                    Ok(()) if durably => self.engine_synced = Some(now),
                    Ok(()) => {}
                    Err(_) if has_failed => self.flush.rests = now + RETRY_AFTER,
                    Err(error) => {
                        tracing::error!(
                            error,
                            "rows cannot be written to the engine; they stay in memory and in the log"
                        );
                        self.flush.rests = now + RETRY_AFTER;
                    }
                }
                self.flushed(now, &mut effects);
            }
            Event::Done(Done::Fold(folded)) => {
                self.fold.runs = false;
                if let Some((key, fold)) = folded {
                    self.core.finish_fold(&key, &fold);
                    self.written();
                }
            }
            Event::Read(read) => effects.job = Some(Job::Read(self.core.begin_read(read, now))),
            Event::Done(Done::Read(told)) => {
                // The engine may only be behind, or its rows are lost and have to come from peers.
                if told.is_err() {
                    (self.unflushed, self.urgent) = (true, true);
                }
                // The job may have synced the log, and the sync task then finds nothing to do.
                if matches!(told, Ok(Told::Stored(_))) {
                    self.core.advertise();
                }
                effects.told = Some(told);
            }
            Event::Done(Done::Save(result)) => {
                self.core.finish_save(result);
                // The next flush trims the log, or asks for rows that were found lost.
                self.unflushed = true;
            }
            Event::Done(Done::Reclaim(result)) => {
                self.core.finish_reclaim(result, now);
                // The next flush trims the log to its new target, and renews the checkpoint.
                self.unflushed = true;
            }
            Event::Done(Done::Compact(result)) => {
                // The checkpoint that lets the log be trimmed must begin before new batches take its room.
                (self.unflushed, self.urgent) = (true, self.urgent || result.is_ok());
                self.core.finish_compaction(result, now);
            }
            Event::Hurry => (self.unflushed, self.urgent) = (true, true),
        }
        if self.core.are_decisions_due {
            // Only a group writes the node-local values of decided turns and frees their local locks. An idle node has no next one.
            self.core.run_group(Vec::new(), 0);
            self.written();
        }
        self.core.note_crowding();
        self.plan(now, &mut effects);
        effects.leaving = self.leaving();
        if matches!(effects.job, Some(Job::Sync(_))) {
            let pushable = self.core.pushable();
            effects.syncing = self.leaving.iter().take_while(|it| it.position <= pushable).cloned().collect();
        }
        effects
    }

    /// Rows may have changed.
    fn written(&mut self) {
        self.unflushed = true;
        let is_much = self.core.unflushed_rows() >= self.core.config.flush_rows
            || self.core.unflushed_bytes() >= self.core.config.flush_bytes
            || self.core.now.shared.state().active.chunk_bytes >= FLUSH_CHUNK_BYTES;
        self.urgent |= (is_much && !self.core.is_transferred()) || self.core.waits_for_engine();
    }

    fn begin_flush(&mut self, now: u64, effects: &mut Effects) {
        self.urgent = false;
        let is_due = self.engine_synced.is_none_or(|at| at + ENGINE_SYNC_EVERY <= now);
        match self.core.begin_flush(is_due || self.falls_behind() || self.core.waits_for_engine()) {
            Some(job) => {
                self.flush.runs = true;
                effects.job = Some(Job::Flush(job));
            }
            None => self.flushed(now, effects),
        }
    }

    /// Rows were moved, as far as possible.
    fn flushed(&mut self, now: u64, effects: &mut Effects) {
        self.flushes += 1;
        self.core.note_peak();
        self.core.note_deletions(now);
        effects.job = (self.core.tidy(now).map(Job::Save))
            .or_else(|| self.core.begin_compaction(now).map(Job::Compact))
            .or_else(|| self.core.begin_reclaim(now).map(Job::Reclaim));
        self.unflushed = self.core.lag_bytes() > 0
            || self.core.flushed.is_unsynced
            || self.core.unflushed_rows() > 0
            || self.core.waits_for_engine();
        let look = [self.core.saved.next_look(now), self.core.reclaim_at(), self.core.compact_at()];
        let look = look.into_iter().flatten().min();
        let look = look.and_then(|at| self.flush.by(at));
        effects.times.extend(look.map(|at| (Task::Flush, at)));
    }

    fn is_unsynced(&self) -> bool {
        self.core.position() > self.core.synced_position()
    }

    /// Plans the tasks.
    fn plan(&mut self, now: u64, effects: &mut Effects) {
        // A log that takes no more writes lets no rows through either.
        if self.core.is_broken() {
            return;
        }
        let pause = match self.core.config.durability {
            _ if self.core.wants_sync() => Some(0),
            Durability::Fsync => Some(0),
            Durability::Interval(pause) => Some(millis(pause)),
            Durability::None => None,
        };
        if self.is_unsynced()
            && let Some(pause) = pause
        {
            effects.times.extend(self.sync.by(now + pause).map(|at| (Task::Sync, at)));
        }
        if self.unflushed {
            let pause =
                if self.urgent || self.falls_behind() { 0 } else { millis(self.core.config.flush_interval) };
            effects.times.extend(self.flush.by(now + pause).map(|at| (Task::Flush, at)));
        }
        if self.core.wants_fold() && !self.lags() {
            effects.times.extend(self.fold.by(now).map(|at| (Task::Fold, at)));
        }
    }

    /// What was applied and may not leave yet.
    pub(crate) fn unsent(&self) -> &VecDeque<Arc<Applied>> {
        &self.leaving
    }

    /// What may leave by now.
    pub(crate) fn leaving(&mut self) -> Vec<Arc<Applied>> {
        let leaves = self.core.leaves();
        let count = self.leaving.partition_point(|applied| applied.position <= leaves);
        let leaving = self.leaving.drain(..count).collect();
        if self.core.is_broken() {
            // What is behind a failed sync never leaves.
            self.leaving.clear();
        }
        leaving
    }

    /// Whether requests have to wait: too much is not synced, or not in the engine, which bounds memory, the time to
    /// open and the room that a flush needs. When the engine cannot be written at all, the core refuses them.
    pub fn is_full(&self) -> bool {
        let unsynced = self.core.position() - self.core.committed();
        !self.core.is_broken() && (unsynced > MAX_UNSYNCED || self.lags())
    }

    /// The engine is too far behind the log, for memory or for the disk, and can be written.
    fn lags(&self) -> bool {
        let is_far = self.core.lag_bytes() > self.core.config.max_lag_bytes;
        (is_far || self.core.is_short_of_room()) && self.core.flush_failure().is_none()
    }

    /// The same for half as far, from where large writers are slowed. Then, as on a short disk, rows are flushed and synced at once.
    fn falls_behind(&self) -> bool {
        (self.core.is_far_ahead() || self.core.is_short_of_room()) && self.core.flush_failure().is_none()
    }

    /// How often rows were moved to the engine, or could not be.
    pub(crate) fn flushes(&self) -> u64 {
        self.flushes
    }
}

fn millis(time: std::time::Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
