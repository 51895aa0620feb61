//! The jobs of a node. The real scheduler decides, but it is stepped only when the test asks for a job.
//!
//! It is told of no peers, so it takes over the jobs of every other node at once.

use crate::clock::Clock;
use crate::grants::MODULE;
use crate::json::Json;
use numax_crdt::{CopyCount, Kind, Range};
use numax_jobs::{
    Attempt, Changes, Config, Effect, Event, Facts, JOBS, JobId, JobName, Now, Outcome, Report, Scheduler,
    State, Stored, WRITER,
};
use numax_policy::Policy;
use numax_replica::{Applied, Draft, Replica};
use numax_runtime::native::queue_configs;
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};

/// How many generations of jobs may follow each other without a delay. More is taken for an endless loop.
const MAX_GENERATIONS: u32 = 10_000;

/// How far the scheduler's steady clock moves at each step. None of its own waits is longer, so a test never sees them.
const STEP_MS: u64 = 60_000;

/// Jobs that are listed at once.
const PAGE: usize = 256;

pub(crate) struct Jobs {
    replica: Replica,
    clock: Clock,
    /// Created when the test first runs jobs.
    scheduler: Option<Scheduler>,
    steady_ms: u64,
    /// What the scheduler has not been told yet.
    events: Vec<Event>,
    changes: Changes,
    /// The attempts that have begun, and wait for their call.
    begun: VecDeque<Attempt>,
    generations: u32,
    /// When each job was enqueued on this node. Jobs with the same due time run in this order.
    order: BTreeMap<JobId, u64>,
    enqueued: u64,
}

impl Jobs {
    pub(crate) fn new(replica: Replica, clock: Clock) -> Jobs {
        Jobs {
            replica,
            clock,
            scheduler: None,
            steady_ms: 0,
            events: Vec::new(),
            changes: Changes::default(),
            begun: VecDeque::new(),
            generations: 0,
            order: BTreeMap::new(),
            enqueued: 0,
        }
    }

    /// Takes the notice of a batch, or `None` if notices were lost.
    pub(crate) fn note(&mut self, notice: Option<&Applied>) {
        match notice {
            Some(applied) => self.changes.note(applied),
            None => self.changes.note_gap(),
        }
    }

    pub(crate) fn note_enqueued(&mut self, id: JobId) {
        self.enqueued += 1;
        self.order.insert(id, self.enqueued);
    }

    pub(crate) fn note_ended(&mut self, attempt: Attempt, outcome: Outcome) {
        self.events.push(Event::Ended(attempt, outcome));
    }

    /// The next attempt that is due. While there is none, the clock moves from one due time to the next, up to `until_ms`.
    pub(crate) async fn next(
        &mut self,
        policy: &Policy,
        until_ms: Option<u64>,
    ) -> Result<Option<Attempt>, String> {
        // The schedules start at the first time that the test has set.
        if let Some(first_ms) = self.clock.first_ms().filter(|_| self.scheduler.is_none()) {
            self.step(policy, first_ms.min(self.clock.now_ms())).await?;
        }
        loop {
            while let Some(attempt) = self.begun.pop_front() {
                // An earlier job may have cancelled it.
                if self.read(&attempt.name)?.is_some_and(|stored| stored.job.token == attempt.token) {
                    return Ok(Some(attempt));
                }
                self.note_ended(attempt, Outcome::Interrupted);
            }
            let now_ms = self.clock.now_ms();
            self.step(policy, now_ms).await?;
            if !self.begun.is_empty() {
                self.count_generation()?;
                continue;
            }
            self.generations = 0;
            let Some(until_ms) = until_ms.filter(|until_ms| *until_ms > now_ms) else { return Ok(None) };
            self.clock.set(self.next_due_ms(now_ms).map_or(until_ms, |due_ms| due_ms.min(until_ms)))?;
        }
    }

    fn count_generation(&mut self) -> Result<(), String> {
        self.generations = (self.generations + 1) % MAX_GENERATIONS;
        match self.generations {
            0 => Err(format!(
                "jobs are still due after {MAX_GENERATIONS} rounds; a handler may be postponing or enqueuing a job without a delay"
            )),
            _ => Ok(()),
        }
    }

    fn next_due_ms(&self, now_ms: u64) -> Option<u64> {
        let queues = self.scheduler.as_ref()?.status().queues;
        let declared = queues.iter().filter(|queue| queue.config.is_some());
        declared.filter_map(|queue| queue.oldest_due_ms).filter(|due_ms| *due_ms > now_ms).min()
    }

    /// Brings the scheduler up to date, and begins all attempts that are due.
    async fn step(&mut self, policy: &Policy, wall_ms: u64) -> Result<(), String> {
        self.steady_ms += STEP_MS;
        let now = Now { steady_ms: self.steady_ms, wall_ms };
        let scheduler = self.scheduler.get_or_insert_with(|| {
            let usual = Config::new(self.replica.node(), rand::random(), self.replica.vector());
            Scheduler::new(Config { takeover_delay_ms: 0, has_jitter: false, ..usual }, Facts::default(), now)
        });
        let mut queues = queue_configs(policy, CopyCount::ONE);
        for queue in queues.values_mut() {
            queue.concurrency = u32::MAX;
        }
        self.events.push(Event::Module(MODULE.to_owned(), queues));
        self.events.push(Event::Changed(std::mem::take(&mut self.changes)));
        let mut begun = Vec::new();
        while !self.events.is_empty() {
            for effect in scheduler.step_all(now, std::mem::take(&mut self.events)) {
                match effect {
                    Effect::Work(work) => {
                        let mut draft = draft(&self.replica);
                        let findings = work.run(&mut draft);
                        self.replica.commit(draft.take()).await.map_err(|error| error.to_string())?;
                        self.events.push(Event::Worked(findings, Ok(())));
                    }
                    Effect::Start(attempt) => begun.push(attempt),
                    Effect::Confirm(need, _) => self.events.push(Event::Confirmed(need, true)),
                    Effect::Report(Report::Storage(error)) => return Err(error),
                    Effect::CatchUp | Effect::CatchUpWithPeers | Effect::Announce(_) | Effect::Report(_) => {}
                }
            }
        }
        begun.sort_by_cached_key(|attempt| {
            let due_ms = self.read(&attempt.name).ok().flatten().map(|stored| stored.job.due_ms);
            (due_ms, self.order.get(&attempt.name.id).copied())
        });
        self.begun.extend(begun);
        Ok(())
    }

    fn read(&self, name: &JobName) -> Result<Option<Stored>, String> {
        Stored::read(&mut draft(&self.replica), name).map_err(|error| error.to_string())
    }

    /// The stored jobs of all queues or of one, by due time.
    pub(crate) fn list(&self, queue: Option<&str>) -> Result<Value, String> {
        let mut jobs = Vec::new();
        // No other key lies between these two.
        let end = [JOBS.as_bytes(), &[u8::MAX]].concat();
        let mut rest = Some(Range { from: JOBS.into(), to: Some(end.into()), back: false });
        while let Some(range) = rest {
            let page = draft(&self.replica).keys_with_reserved(Kind::Map, &range, PAGE);
            let page = page.map_err(|error| error.to_string())?;
            for name in page.items.iter().filter_map(|key| JobName::stored_in(Kind::Map, key)) {
                if queue.is_none_or(|queue| *queue == *name.queue.queue) {
                    jobs.extend(self.read(&name)?.map(|stored| (name, stored)));
                }
            }
            rest = page.next.map(|last| range.behind(&last));
        }
        jobs.sort_by_key(|(name, stored)| (stored.progress.time_ms, self.order.get(&name.id).copied()));
        Ok(jobs.into_iter().map(|(name, stored)| listed(&name, stored)).collect())
    }
}

fn draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), WRITER);
    draft.load_inline(true);
    draft
}

fn listed(name: &JobName, Stored { job, progress, .. }: Stored) -> Value {
    json!({
        "id": name.id.to_string(),
        "queue": &*name.queue.queue,
        "key": job.key,
        "payload": job.payload.to_vec().encode(),
        "state": if progress.state == State::Failed { "failed" } else { "waiting" },
        "attempts": progress.attempt.saturating_sub((progress.state == State::Running).into()),
        "due": progress.time_ms,
        "error": Some(progress.error).filter(|error| !error.is_empty()),
    })
}
