//! Syncing the log, and moving rows to the engines.
//!
//! The write-ahead rule: the log is synced up to a position before an engine may hold rows of that position, even
//! unsynced ones. Otherwise, after a power cut, the engine could be ahead of the log.
//!
//! Both are jobs: made from the core, run anywhere while the core goes on, and handed back.

use std::sync::Arc;

use bytes::Bytes;
use numax_crdt::Hlc;
use numax_store::{DiskError, KvBackend, KvError};

use super::{Core, generation::Generation};
use crate::{
    error::LogError,
    log::LogSync,
    rows::{
        growth,
        notes::{Filled, Notes},
        origins::OriginRow,
        overlay::Overlay,
        shared::Shared,
        state_view::StateView,
    },
};

/// How far an engine is.
#[derive(Debug, Default)]
pub(crate) struct Flushed {
    /// The position that the engine includes.
    pub included: u64,
    /// The position that it includes after a power cut.
    pub durable: u64,
    /// It has taken rows since its last sync. Those of a fold move neither position.
    pub is_unsynced: bool,
    /// By how many bytes flushes have changed the size of its live rows.
    pub growth_bytes: i64,
    /// What is on its way to the engine. Stays after a failure, to be tried again.
    plan: Option<Arc<Plan>>,
    /// A job has it.
    running: bool,
    /// During a state transfer: rows before this name are in the engine, synced.
    pub until: Bytes,
    /// The position at the last freeze.
    frozen_at: u64,
    /// Why the last flush failed.
    failure: Option<String>,
}

#[derive(Debug)]
struct Plan {
    rows: Arc<Overlay>,
    origins: Vec<(u32, OriginRow)>,
    notes: Notes,
}

impl Flushed {
    /// An engine that includes `included`, and after a power cut `durable`.
    pub(super) fn new(included: u64, durable: u64) -> Self {
        Self { included, durable, frozen_at: included, ..Self::default() }
    }

    pub(super) fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Whether no flush is under way or can succeed: then the engine may be replaced.
    pub(super) fn may_end(&self) -> bool {
        !self.running && (self.plan.is_none() || self.failure.is_some())
    }

    /// Cancels the flush that is under way.
    pub(super) fn give_up(&mut self) {
        self.plan = None;
    }

    /// Plans to write what the engine lacks of a generation, unless that is planned already.
    fn plan(&mut self, rows: &mut Generation, sync: bool, at: (u64, Hlc), filled: Option<Filled>) {
        let (position, clock) = at;
        let is_behind =
            if sync { self.durable != position || self.is_unsynced } else { self.included != position };
        let moved = filled.as_ref().is_some_and(|filled| filled.until != self.until);
        let nothing = !is_behind && !moved && rows.shared.state().active.len() == 0;
        if self.plan.is_some() || nothing {
            return;
        }
        if let Some(frozen) = rows.shared.freeze() {
            let notes = Notes { node: Some(rows.shared.node()), position, clock, sum: rows.sum, filled };
            self.frozen_at = position;
            self.plan = Some(Arc::new(Plan { rows: frozen, origins: rows.take_changed(), notes }));
        }
    }

    /// The planned write as a job.
    fn part(&mut self, rows: &Generation) -> Option<Part> {
        let plan = self.plan.clone()?;
        self.running = true;
        Some(Part { plan, shared: rows.shared.clone() })
    }

    /// Records the result of a job's part.
    fn finish(&mut self, part: &Part, wrote: &Wrote) -> Result<(), String> {
        self.running = false;
        if !self.plan.as_ref().is_some_and(|plan| Arc::ptr_eq(plan, &part.plan)) {
            // It was cancelled, or the rows were replaced meanwhile.
            return Ok(());
        }
        if wrote.rows.is_err() && wrote.synced == Some(Ok(())) {
            (self.durable, self.is_unsynced) = (self.included, false);
        }
        let result = wrote.rows.clone().and_then(|()| {
            (self.included, self.is_unsynced) = (part.plan.notes.position, true);
            self.growth_bytes += wrote.growth_bytes;
            self.plan = None;
            if let Some(synced) = &wrote.synced {
                synced.clone()?;
                (self.durable, self.is_unsynced) = (self.included, false);
                self.until =
                    part.plan.notes.filled.as_ref().map(|filled| filled.until.clone()).unwrap_or_default();
            }
            Ok(())
        });
        self.failure = result.as_ref().err().cloned();
        result
    }
}

/// A sync of the log that may run beside the core.
pub struct SyncJob(LogSync);

impl SyncJob {
    /// Runs it; blocks. Hand the result to [`Core::finish_sync`].
    ///
    /// # Errors
    /// The disk's.
    pub fn run(&self) -> Result<(), DiskError> {
        self.0.run()
    }
}

/// Rows on their way to the engines, to be written beside the core.
pub struct FlushJob {
    log: Option<LogSync>,
    sync: bool,
    now: Option<Part>,
    next: Option<Part>,
    /// An engine that was replaced. To close it takes a moment.
    retired: Option<Arc<dyn KvBackend>>,
}

/// Those of one generation.
struct Part {
    plan: Arc<Plan>,
    shared: Arc<Shared>,
}

/// What an engine took: the rows, and a sync, if that was asked for or they found no room.
struct Wrote {
    rows: Result<(), String>,
    growth_bytes: i64,
    lacks_room: bool,
    synced: Option<Result<(), String>>,
}

/// The outcome of a [`FlushJob`].
pub struct FlushOutcome {
    /// The log was synced, or not.
    log: Option<Result<(), DiskError>>,
    now: Option<Wrote>,
    next: Option<Wrote>,
}

impl Part {
    fn run(&self, sync: bool) -> Wrote {
        let engine = self.shared.engine();
        let Plan { rows, origins, notes } = &*self.plan;
        let failed = |error: KvError| error.to_string();
        let growth_bytes = growth::of_flush(rows, &*engine);
        let written = engine.commit(notes.batch(rows, origins)).inspect_err(|error| self.shared.note(error));
        let sync = match &written {
            Ok(()) => {
                self.shared.thaw();
                sync
            }
            // The log is trimmed only as far as the engine is known to be synced, and may hold the room that these rows lack.
            Err(KvError::Low { .. }) => engine.unwritten_bytes() == 0,
            Err(_) => false,
        };
        let lacks_room = matches!(written, Err(KvError::Low { .. }));
        Wrote {
            rows: written.map_err(failed),
            growth_bytes,
            lacks_room,
            synced: sync.then(|| engine.sync().map_err(failed)),
        }
    }
}

impl FlushJob {
    /// Whether the rows survive a power cut then.
    pub(super) fn is_durable(&self) -> bool {
        self.sync
    }

    /// Runs it; blocks. Hand the result to [`Core::finish_flush`].
    pub fn run(&mut self) -> FlushOutcome {
        self.retired = None;
        let log = self.log.as_ref().map(LogSync::run);
        let run = |part: &Option<Part>| {
            let part = part.as_ref()?;
            Some(match &log {
                Some(Err(error)) => Wrote {
                    rows: Err(format!("the log could not be synced first: {error}")),
                    growth_bytes: 0,
                    lacks_room: false,
                    synced: None,
                },
                _ => part.run(self.sync),
            })
        };
        let now = run(&self.now);
        let next = run(&self.next);
        FlushOutcome { log, now, next }
    }
}

impl Core {
    /// Rows that the engines do not hold yet, without those on their way.
    pub fn unflushed_rows(&self) -> usize {
        let next = self.incoming.as_ref().map_or(0, |incoming| incoming.rows.shared.state().active.len());
        self.now.shared.state().active.len() + next
    }

    /// Bytes since rows were last sent on their way to the engine: of log or of rows, whichever are more.
    pub fn unflushed_bytes(&self) -> u64 {
        let next = self.incoming.as_ref().map_or(0, |incoming| incoming.rows.shared.state().active.bytes());
        let rows = self.now.shared.state().active.bytes().max(next);
        self.log.end().saturating_sub(self.flushed.frozen_at).max(rows)
    }

    /// How far the engine is behind: bytes of log that an open after a power cut would replay, or of rows that are only in memory.
    pub fn lag_bytes(&self) -> u64 {
        self.log.end().saturating_sub(self.flushed.durable).max(self.now.shared.state().overlay_bytes())
    }

    /// Bytes of rows that need room on the disk before the log that has them can be trimmed.
    pub(super) fn unwritten_bytes(&self) -> u64 {
        let in_memory = self.now.shared.state().overlay_bytes();
        in_memory + self.now.shared.engine().unwritten_bytes()
    }

    /// Whether those rows need half of the room that is left. The other half is for the group that comes before their flush.
    pub(super) fn is_short_of_room(&self) -> bool {
        let rows = self.unwritten_bytes();
        rows > 0 && self.lag_bytes() > 0 && self.disk.check_room(2 * rows).is_err()
    }

    /// A view of the engine's rows, if they include a log position.
    pub(crate) fn view_at(&self, position: u64) -> Option<Result<StateView, KvError>> {
        let shared = &self.now.shared;
        (self.flushed.included >= position).then(|| shared.engine().view().and_then(StateView::new))
    }

    /// Why rows could not be written to the engine the last time, if so.
    pub fn flush_failure(&self) -> Option<&str> {
        self.flushed.failure()
    }

    /// Begins to sync the log; none when all of it is synced or it takes no writes.
    pub fn begin_sync(&mut self) -> Option<SyncJob> {
        let idle = self.log.broken().is_some() || self.log.write_buffer().is_err();
        if idle || self.log.synced() == self.log.end() {
            return None;
        }
        Some(SyncJob(self.log.sync_job()))
    }

    /// Records the outcome of a sync. After an error the datastore is read-only.
    pub fn finish_sync(&mut self, result: &Result<(), DiskError>) {
        self.log.sync_done(result);
        self.synced();
    }

    /// A sync has ended.
    fn synced(&mut self) {
        self.take_back();
        self.advertise();
    }

    /// Syncs the log, here and now.
    ///
    /// # Errors
    /// When it failed: then the datastore is read-only.
    pub fn sync(&mut self) -> Result<(), LogError> {
        let result = self.log.sync_now();
        self.synced();
        result
    }

    /// Begins to move rows to the engine, and those that a state transfer makes to theirs; with `sync` so that they
    /// survive a power cut. None when there is nothing to do. Only one job at a time.
    pub fn begin_flush(&mut self, sync: bool) -> Option<FlushJob> {
        if self.log.broken().is_some() || self.log.write_buffer().is_err() {
            return None;
        }
        let at = (self.log.end(), self.clock.last());
        self.flushed.plan(&mut self.now, sync, at, None);
        let now = self.flushed.part(&self.now);
        let next = self.incoming.as_mut().and_then(|incoming| {
            let filled = Some(incoming.filled());
            incoming.flushed.plan(&mut incoming.rows, sync, at, filled);
            incoming.flushed.part(&incoming.rows)
        });
        let retired = self.retired.take();
        let until = [&now, &next].into_iter().flatten().map(|part| part.plan.notes.position).max();
        if until.is_none() && retired.is_none() {
            return None;
        }
        let log = until.filter(|until| self.log.synced() < *until).map(|_| self.log.sync_job());
        Some(FlushJob { log, sync, now, next, retired })
    }

    /// Records the outcome of a flush.
    ///
    /// # Errors
    /// When rows could not be written or synced. They stay in memory and go with the next flush.
    pub fn finish_flush(&mut self, job: &FlushJob, outcome: FlushOutcome) -> Result<(), String> {
        if outcome.now.as_ref().is_some_and(|wrote| wrote.rows.is_ok()) {
            self.take_back_again();
        }
        if let Some(result) = &outcome.log {
            self.log.sync_done(result);
            self.synced();
        }
        if let (Some(part), Some(wrote), Some(incoming)) = (&job.next, &outcome.next, &mut self.incoming)
            && let Err(error) = incoming.flushed.finish(part, wrote)
        {
            // An engine takes no writes after a failure, so the transfer starts over, unless the disk is just full.
            if !wrote.lacks_room && self.disk.check_room(0).is_ok() {
                tracing::warn!(
                    error,
                    "cannot write the rows received from other nodes; requesting them again"
                );
                self.abandon_transfer();
            }
        }
        match (&job.now, &outcome.now) {
            (Some(part), Some(wrote)) => self.flushed.finish(part, wrote),
            _ => Ok(()),
        }
    }

    /// Moves rows to the engines, here and now.
    ///
    /// # Errors
    /// See [`finish_flush`](Self::finish_flush).
    pub fn flush(&mut self, sync: bool) -> Result<(), String> {
        let Some(mut job) = self.begin_flush(sync) else { return Ok(()) };
        let outcome = job.run();
        self.finish_flush(&job, outcome)
    }

    /// The orderly end: everything to log and engine, synced.
    ///
    /// # Errors
    /// When something of that failed; the next open then goes on from the log.
    pub fn close(&mut self) -> Result<(), String> {
        if let Some(reason) = self.log.broken() {
            return Err(reason.to_string());
        }
        self.sync().map_err(|error| error.to_string())?;
        // A plan that was left over lacks later rows.
        for _ in 0..2 {
            self.flush(true)?;
        }
        if self.lag_bytes() == 0 { Ok(()) } else { Err("the rows lag behind the log".to_string()) }
    }
}
