//! Requests that enqueue and cancel jobs, and the handlers that run them, as the runtime does.

use crate::act::run_turn;
use crate::job_history::{Effects, Number, Turn, is_occurrence};
use crate::workers::{Commit, Ending, Handler, JobWork, Planted};
use crate::world::World;
use bytes::Bytes;
use numax_crdt::{Batch, Key, Kind};
use numax_jobs::{Attempt, Event, JOBS, Job, JobId, JobName, NewJob, Outcome, QueueName, Stored};
use numax_replica::{Applied, Draft, DraftError};
use rand::{Rng, RngExt};
use std::sync::Arc;

pub(super) const MODULE: &str = "app";

/// The queue that requests use.
pub(super) const WORK: &str = "work";

/// What a request does. A request that cancels and enqueues moves a job.
#[derive(Clone, Debug, Default)]
pub(super) struct Request {
    pub(super) key: Option<u64>,
    pub(super) cancels: bool,
    /// The delay of the job that it enqueues, and that job's handler.
    pub(super) enqueues: Option<(u64, Handler)>,
    /// Whether it stores its job as an earlier release did under a cluster lock.
    pub(super) needs_majority: bool,
    pub(super) rolls_back: bool,
}

impl Request {
    /// It enqueues a job without a key, which succeeds after `work_ms`.
    pub(super) fn plain(delay_ms: u64, work_ms: u64) -> Self {
        Self { enqueues: Some((delay_ms, Handler { work_ms, ..Handler::default() })), ..Self::default() }
    }
}

pub(super) fn work_queue() -> QueueName {
    QueueName::new(MODULE, WORK)
}

fn number_of(payload: &[u8]) -> Number {
    std::str::from_utf8(payload).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn key_of(name: &JobName) -> Key {
    Key::new(format!("{JOBS}{name}")).unwrap_or(Key::EMPTY)
}

/// The jobs under a name, the visible one first.
fn stored_numbers(draft: &mut Draft, name: &JobName) -> Result<Vec<Number>, DraftError> {
    let writes = draft.as_system(|draft| draft.map_writes(&key_of(name), b"job"))?;
    Ok(writes
        .into_iter()
        .flat_map(|write| Job::decode(write.value))
        .map(|job| number_of(&job.payload))
        .collect())
}

/// Replaces the job that a turn has just enqueued by one that waits for a majority of the voters.
fn require_majority(draft: &mut Draft, name: &JobName) -> Result<(), DraftError> {
    let key = key_of(name);
    let Some(job) = draft.map_get(&key, b"job")?.and_then(|job| Job::decode(job).ok()) else { return Ok(()) };
    let write = if job.key.is_some() { Draft::map_set_default } else { Draft::map_set };
    draft.map_remove(&key, b"job")?;
    write(draft, &key, b"job", Job { needs_majority: true, ..job }.encode())
}

impl World<'_> {
    /// A request reaches a node. Returns the number of its turn, which is also that of its job.
    pub(super) fn request(&mut self, node: usize, request: Request) -> Number {
        let number = self.next_turn();
        let now_ms = self.clocks(node).wall_ms;
        let Some(host) = self.nodes.get_mut(node).filter(|host| host.paused.is_none()) else { return number };
        let own = host.id;
        let token = host.rng.next_u64();
        let key = request.key.map(|key| key.to_string());
        let random = host.rng.random();
        let id = key.as_ref().map_or_else(|| JobId::generate(now_ms, random), |key| JobId::of_key(WORK, key));
        let name = work_queue().job(id);
        let Some(worker) = self.worker(node).filter(|worker| !worker.is_joining) else { return number };
        let home = if key.is_some() { worker.scheduler.first_home(&name) } else { own };
        let new = request.enqueues.as_ref().map(|(delay_ms, _)| NewJob {
            name: name.clone(),
            key,
            payload: number.to_string().into(),
            delay_ms: *delay_ms,
            home,
            token,
            trace: None,
        });
        let mut counts = self.workers.counts;
        let guest = |draft: &mut Draft| {
            let mut effects = Effects::default();
            let stored = stored_numbers(draft, &name)?;
            if request.cancels && numax_jobs::cancel(draft, &name)? {
                (effects.cancels, counts.cancelled) = (stored, counts.cancelled + 1);
            }
            if let Some(new) = &new {
                effects.enqueues = numax_jobs::enqueue(draft, new, now_ms)?;
                if effects.enqueues && request.needs_majority {
                    draft.as_system(|draft| require_majority(draft, &name))?;
                }
                *(if effects.enqueues { &mut counts.enqueued } else { &mut counts.refused }) += 1;
            }
            if request.rolls_back { Err(DraftError::Invalid("a rollback".to_owned())) } else { Ok(effects) }
        };
        if self.guest_turn((node, number), &name, Commit::Request, guest).is_ok() {
            self.workers.counts = counts;
            self.workers.handlers.extend(request.enqueues.map(|(_, handler)| (number, handler)));
        }
        self.died(node);
        number
    }

    /// Runs a turn that also adds its number to the set of all turns, and submits it.
    fn guest_turn(
        &mut self,
        (node, number): (usize, u64),
        name: &JobName,
        commit: Commit,
        guest: impl FnOnce(&mut Draft) -> Result<Effects, DraftError>,
    ) -> Result<(), String> {
        let (deeds, effects, seen, batch) = self.with_draft(node, |core, draft| {
            Ok((run_turn(draft, number, &[])?, guest(draft)?, core.rows_vector().clone(), draft.take()))
        })?;
        self.stats.turns += 1;
        self.oracle.attempted(number, deeds, seen.clone());
        self.workers.history.add_turn(
            number,
            Turn { node, name: name.clone(), effects, seen, batch: None, has_stored: false },
        );
        self.submit(node, number, batch, commit);
        Ok(())
    }

    /// Commits what an operator does, or a planted bug.
    pub(super) fn system_turn(
        &mut self,
        node: usize,
        commit: Commit,
        change: impl FnOnce(&mut Draft) -> Result<(), DraftError>,
    ) {
        if let Ok(batch) = self.with_draft(node, |_, draft| draft.as_system(change).map(|()| draft.take())) {
            let number = self.next_turn();
            self.submit(node, number, batch, commit);
        }
        self.died(node);
    }

    pub(super) fn start_handler(&mut self, node: usize, attempt: Attempt) {
        let run = self.next_turn();
        let job = number_of(&attempt.payload);
        self.trace.note((self.now, "run", node, job, attempt.number));
        let is_repeat = self.workers.history.start_run((&attempt.name, job), (run, node), self.now);
        match self.check_start(node, job, &attempt).and(is_repeat) {
            Ok(is_repeat) => self.workers.counts.repeats += u64::from(is_repeat),
            Err(detail) => self.oracle.violation("jobs", detail),
        }
        if is_occurrence(job) {
            self.workers.counts.occurrences += 1;
            self.workers.occurrences.push(job);
        }
        let work_ms = self.workers.handlers.get(&job).map_or(20, |handler| handler.work_ms);
        self.job_later(node, work_ms, work_ms, JobWork::Return(run));
        let key = key_of(&attempt.name);
        self.worker(node).into_iter().for_each(|worker| drop(worker.runs.insert(run, attempt.clone())));
        if self.workers.planted == Some(Planted::RewriteJob) {
            self.system_turn(node, Commit::Request, |draft| {
                let value: Option<Bytes> = draft.map_get(&key, b"job")?;
                value.map_or(Ok(()), |value| draft.map_set(&key, b"job", value))
            });
        }
    }

    /// A run belongs to a request that was not rolled back, keeps to its queue's limits, and does not begin early.
    fn check_start(&mut self, node: usize, job: Number, attempt: &Attempt) -> Result<(), String> {
        let config = self.workers.queues.get(&*attempt.name.queue.queue).cloned().unwrap_or_default();
        let others = self.worker(node).into_iter().flat_map(|worker| worker.runs.values());
        let running = others.filter(|other| other.name.queue == attempt.name.queue).count();
        let handler = self.workers.handlers.get(&job);
        let now_ms = self.clocks(node).wall_ms;
        let stored = self.with_draft(node, |_, draft| Stored::read(draft, &attempt.name)).ok().flatten();
        let due_ms = stored.filter(|it| it.job.due_ms > it.job.enqueued_ms).map(|it| it.job.due_ms);
        let is_exact = self.workers.is_calm && attempt.remember_ms == 0;
        let problem = match handler {
            None if !is_occurrence(job) => "its request was rolled back",
            _ if running >= config.concurrency as usize => "the queue has no free place",
            _ if is_exact && attempt.number > config.attempts => "it has no attempt left",
            _ if is_exact && due_ms.is_some_and(|due_ms| now_ms < due_ms) => "it is not due",
            Some(handler) if is_exact && attempt.number != handler.attempts + 1 => "that is not the next",
            _ => return Ok(()),
        };
        Err(format!("node {node} starts attempt {} of job {job}, but {problem}", attempt.number))
    }

    pub(super) fn end_handler(&mut self, node: usize, run: u64) {
        let Some(attempt) = self.worker(node).and_then(|worker| worker.runs.remove(&run)) else { return };
        let job = number_of(&attempt.payload);
        let now_ms = self.clocks(node).wall_ms;
        let handler = self.workers.handlers.get_mut(&job);
        let ending = handler.and_then(|handler| {
            let ending = handler.endings.pop_front();
            handler.attempts += u32::from(matches!(ending, Some(Ending::Retry | Ending::Fail)));
            ending
        });
        let is_separate = self.workers.planted == Some(Planted::FinishSeparately);
        let number = self.next_turn();
        let last_turn = |outcome| Commit::LastTurn(run, attempt.clone(), outcome);
        let submitted = match ending.unwrap_or(Ending::Done) {
            Ending::Done => {
                self.guest_turn((node, number), &attempt.name, last_turn(Outcome::Done), |draft| {
                    if !is_separate {
                        attempt.done(draft, now_ms)?;
                    }
                    Ok(Effects { finishes: Some(job), ..Effects::default() })
                })
            }
            Ending::Later(delay_ms) => {
                self.guest_turn((node, number), &attempt.name, last_turn(Outcome::Later), |draft| {
                    attempt.later(draft, delay_ms, now_ms).map(|()| Effects::default())
                })
            }
            Ending::Retry => Err("the receiver is down".to_owned()),
            Ending::Fail => {
                return self.end_run(node, (run, attempt), Outcome::Fail("a bad address".to_owned()));
            }
        };
        if let Err(why) = submitted {
            self.end_run(node, (run, attempt), Outcome::Retry(why));
        }
    }

    /// With [`Planted::FinishSeparately`], a handler's turn is followed by a second one.
    pub(super) fn last_turn_committed(
        &mut self,
        node: usize,
        (run, attempt): (u64, Attempt),
        outcome: Result<Outcome, String>,
        turn: u64,
    ) {
        let is_separate = self.workers.planted == Some(Planted::FinishSeparately);
        match outcome {
            Ok(Outcome::Done) if is_separate && self.workers.history.has_turn(turn) => {
                self.job_later(node, 0, 3, JobWork::Finish(run, attempt));
            }
            outcome => self.end_run(node, (run, attempt), outcome.unwrap_or_else(Outcome::Retry)),
        }
    }

    pub(super) fn finish_separately(&mut self, node: usize, run: u64, attempt: Attempt) {
        let now_ms = self.clocks(node).wall_ms;
        let commit = Commit::LastTurn(run, attempt.clone(), Outcome::Done);
        self.system_turn(node, commit, |draft| attempt.done(draft, now_ms));
    }

    fn end_run(&mut self, node: usize, (run, attempt): (u64, Attempt), outcome: Outcome) {
        let counts = &mut self.workers.counts;
        counts.done += u64::from(outcome == Outcome::Done);
        counts.postponed += u64::from(outcome == Outcome::Later);
        counts.retried += u64::from(matches!(outcome, Outcome::Retry(_)));
        self.workers.history.end_run(&attempt.name, run, (outcome == Outcome::Done).then_some(self.now));
        self.send_to_jobs(node, Event::Ended(attempt, outcome));
    }

    /// The module stops, and its handlers are interrupted.
    pub(super) fn stop_module(&mut self, node: usize) {
        self.workers.history.note_change(self.now);
        self.send_to_jobs(node, Event::Stopped(MODULE.to_owned()));
        for run in self.worker(node).map(|worker| std::mem::take(&mut worker.runs)).unwrap_or_default() {
            self.end_run(node, run, Outcome::Interrupted);
        }
    }

    /// A node does not store a job together with its last turn or its cancellation.
    pub(super) fn inspect_jobs(&mut self, node: usize, notices: &[Arc<Applied>]) {
        let batches = notices.iter().flat_map(|notice| Batch::decode(notice.bytes.clone()));
        let writes =
            batches.flat_map(|batch| batch.ops).filter(|op| op.kind == Kind::Map).filter_map(|op| op.put);
        // A node's field is no `job`, or has no payload.
        for job in writes.flat_map(|put| Job::decode(put.value)) {
            self.workers.history.note_stored(number_of(&job.payload));
        }
        let Some(core) = self.core(node).filter(|core| core.transfer_state().is_none()) else { return };
        let batches = core.rows_vector().clone();
        let changes = notices.iter().flat_map(|notice| &notice.changes);
        let mut names =
            Vec::from_iter(changes.filter_map(|it| JobName::stored_in(it.kind, it.key.as_bytes())));
        // A last turn that lacks the job's end does not name the job.
        names.extend(notices.iter().filter_map(|notice| self.workers.history.name_of(notice.dot?)));
        for name in names {
            let Ok(Some(stored)) = self.with_draft(node, |_, draft| Stored::read(draft, &name)) else {
                continue;
            };
            let job = (&name, number_of(&stored.job.payload));
            if let Err(detail) = self.workers.history.check_stored(job, stored.batch, &batches) {
                self.oracle.violation("jobs", format!("on node {node}, {detail}"));
            }
        }
    }
}
