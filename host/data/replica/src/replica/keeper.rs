//! The threads beside the committer: one syncs the log, one moves rows to the engine, one folds texts, each when the machine says so.

use std::{
    sync::{
        Arc,
        atomic::Ordering,
        mpsc::{Receiver, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use numax_store::KvError;

use super::{Durable, Inner};
use crate::{
    applied::Applied,
    core::{
        Core, Health, Told,
        machine::{Done, Effects, Event, Job, Task},
    },
};

/// How long somebody waits for a task before looking again.
const PATIENCE: Duration = Duration::from_secs(1);

impl Inner {
    /// Milliseconds since the datastore was opened.
    pub(super) fn now(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Gives the machine an event, and carries out what it asks for, but its job.
    pub(super) fn step(&self, event: Event) -> Effects {
        let is_task = !matches!(event, Event::Requests { .. });
        let mut machine = self.machine.lock();
        let mut effects = machine.step(self.now(), event);
        // Before others take a step, so that notices keep the order of the log.
        self.publish(&machine.core, std::mem::take(&mut effects.leaving));
        if !effects.syncing.is_empty() {
            self.syncing.send_replace(std::mem::take(&mut effects.syncing));
        }
        drop(machine);
        effects.times.drain(..).for_each(|(task, at)| self.plan(task, Some(at)));
        if is_task {
            self.machine.notify_all();
        }
        effects
    }

    /// Publishes the datastore's state, and sends what may leave by now.
    pub(super) fn publish(&self, core: &Core, leaving: Vec<Arc<Applied>>) {
        self.durable.send_if_modified(|durable: &mut Durable| {
            let grows = core.committed() > durable.position;
            durable.position = core.committed().max(durable.position);
            if durable.failed.is_none()
                && let Health::ReadOnly(reason) = core.health()
            {
                tracing::error!(reason, "the datastore is read-only until the node is restarted");
                durable.failed = Some(reason);
                return true;
            }
            grows
        });
        *self.trouble.lock() = core.trouble();
        *self.clocks.lock() = (core.clocks().clone(), core.latest_time_ms());
        self.refusals_for_space.store(core.refusals_for_space(), Ordering::Relaxed);
        self.meters.set_log_bytes(core.log_bytes());
        self.recent.record(&leaving);
        // Nobody may be listening.
        leaving.into_iter().for_each(|notice| drop(self.applied.send(notice)));
    }

    /// Ends the tasks' threads.
    pub(super) fn end_tasks(&self) {
        [Task::Sync, Task::Flush, Task::Fold].into_iter().for_each(|task| self.plan(task, None));
    }

    /// Tells a task's thread when it begins; none ends it.
    fn plan(&self, task: Task, at: Option<u64>) {
        let times = match task {
            Task::Sync => &self.syncs,
            Task::Flush => &self.flushes,
            Task::Fold => &self.folds,
        };
        // Its thread may have ended.
        let _ = times.send(at);
    }

    /// Has rows moved to the engine now, and waits until that was tried, or a while.
    pub(super) fn flush_and_wait(&self) {
        let before = self.machine.lock().flushes();
        self.step(Event::Hurry);
        self.machine.wait_while(PATIENCE, |machine| machine.flushes() == before);
    }

    /// Waits until the machine takes requests.
    pub(super) fn wait_for_room(&self) {
        while self.machine.wait_while(PATIENCE, |machine| machine.is_full()) {}
    }
}

/// Does a task at its times.
pub(super) fn keep(inner: &Arc<Inner>, task: Task, times: &Receiver<Option<u64>>) {
    let mut at = u64::MAX;
    loop {
        match times.recv_timeout(Duration::from_millis(at.saturating_sub(inner.now()))) {
            Ok(Some(next)) => at = at.min(next),
            Err(RecvTimeoutError::Timeout) => {
                at = u64::MAX;
                run(inner, inner.step(Event::Begin(task)).job);
            }
            Ok(None) | Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

/// Runs a job, and the one that follows from it. Gives what was read.
pub(super) fn run(inner: &Arc<Inner>, job: Option<Job>) -> Option<Result<Told, String>> {
    match job? {
        // Rows go on to the engine meanwhile.
        job @ Job::Save(_) => {
            run_on_thread(inner, "numax-save", job, |error| Done::Save(Err(error)));
            None
        }
        job @ Job::Reclaim(_) => {
            run_on_thread(inner, "numax-reclaim", job, |error| Done::Reclaim(Err(error)));
            None
        }
        job @ Job::Compact(_) => {
            run_on_thread(inner, "numax-compact", job, |error| Done::Compact(Err(error)));
            None
        }
        job => {
            let began = Instant::now();
            let done = job.run();
            if matches!(done, Done::Sync(_)) {
                inner.meters.log_sync.record(began.elapsed());
                inner.syncing.send_if_modified(|batches| {
                    batches.clear();
                    false
                });
            }
            let effects = inner.step(Event::Done(done));
            effects.told.or_else(|| run(inner, effects.job))
        }
    }
}

/// Runs a long job on a thread of its own. `failed` makes the job's outcome if the thread cannot start.
fn run_on_thread(inner: &Arc<Inner>, name: &str, job: Job, failed: fn(KvError) -> Done) {
    let copied = inner.clone();
    let started = thread::Builder::new().name(name.to_string()).spawn(move || {
        copied.step(Event::Done(job.run()));
    });
    match started {
        Ok(thread) => {
            let mut threads = inner.long_jobs.lock();
            threads.retain(|thread| !thread.is_finished());
            threads.push(thread);
        }
        Err(source) => {
            let what = "starting a thread".to_string();
            inner.step(Event::Done(failed(KvError::Io { what, source })));
        }
    }
}
