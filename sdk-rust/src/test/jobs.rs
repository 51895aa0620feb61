//! Runs the jobs and schedules of a test node on its clock, one attempt at a time.

use super::Node;
use crate::bindings::export_job::exports::numax::runtime::job_handler::Job as Attempt;
use crate::memory::jobs;
use crate::memory::node::{HERE, Stored, here, on};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// How many generations of jobs may follow each other without a delay. More is taken for an endless loop.
const MAX_ROUNDS: usize = 10_000;

/// Where a stored job stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobState {
    /// It is delayed, due, or between two attempts.
    Waiting,
    /// It gets no further attempt.
    Failed,
}

/// A job of a test node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredJob {
    /// What `enqueue` returned.
    pub id: String,
    /// The name of its queue.
    pub queue: String,
    /// The key that it was enqueued with.
    pub key: Option<String>,
    /// What its handler gets.
    pub payload: serde_json::Value,
    /// Whether it will run.
    pub state: JobState,
    /// How many attempts have failed.
    pub attempts: u32,
    /// When it runs next, or when it failed.
    pub due: SystemTime,
    /// Why its last attempt failed.
    pub error: Option<String>,
}

impl Node {
    /// The waiting and failed jobs, by due time. Occurrences are listed after [`run_jobs`](Self::run_jobs) or
    /// [`advance`](Self::advance).
    pub fn jobs(&self) -> Vec<StoredJob> {
        HERE.set(self.0);
        let shown = |job: Arc<Stored>| StoredJob {
            id: job.id.clone(),
            queue: job.queue.clone(),
            key: job.key.clone(),
            payload: serde_json::from_slice(&job.payload).unwrap_or_default(),
            state: if job.kept_until.is_some() { JobState::Failed } else { JobState::Waiting },
            attempts: job.attempts,
            due: job.due,
            error: job.error.clone(),
        };
        jobs::all().into_iter().map(shown).collect()
    }

    /// Runs every job that is due, also those that the handlers enqueue, and returns the number of attempts.
    ///
    /// Jobs never run by themselves. A handler's error is logged and does not fail the test, so check [`jobs`](Self::jobs).
    /// Without `test::policy`, every name is a queue with the default settings, and there are no schedules.
    ///
    /// # Panics
    /// When a handler panics, when jobs stay due for ever, and when the node cannot read a schedule or its time zone.
    pub fn run_jobs(&self) -> usize {
        #[cfg(feature = "test-policy")]
        self.store_occurrences();
        let mut attempts = 0;
        let mut rounds = 0;
        loop {
            let now = self.now();
            let due = Vec::from_iter(self.waiting().filter(|job| job.due <= now));
            if due.is_empty() {
                return attempts;
            }
            rounds += 1;
            assert!(
                rounds <= MAX_ROUNDS,
                "jobs are still due after {MAX_ROUNDS} rounds; a handler may be calling `later` or `enqueue` without a delay for ever"
            );
            // An earlier job may have cancelled a later one.
            for job in due.iter().filter(|job| jobs::is_stored(job)) {
                self.attempt(job);
                attempts += 1;
            }
        }
    }

    /// Moves the clock forward, and stops it as [`at`](Self::at) does. Each job, retry and occurrence of a schedule runs at its
    /// own due time. Returns the number of attempts.
    ///
    /// # Panics
    /// As [`run_jobs`](Self::run_jobs).
    pub fn advance(&self, duration: Duration) -> usize {
        self.at(self.now());
        let end = self.now() + duration;
        let mut attempts = self.run_jobs();
        while self.now() < end {
            self.at(self.waiting().next().map_or(end, |job| job.due.min(end)));
            attempts += self.run_jobs();
        }
        attempts
    }

    fn now(&self) -> SystemTime {
        on(self.0, |node| node.time())
    }

    /// The jobs of a queue that the policy does not declare never run.
    fn waiting(&self) -> impl Iterator<Item = Arc<Stored>> {
        HERE.set(self.0);
        jobs::all().into_iter().filter(|job| job.kept_until.is_none() && jobs::settings(&job.queue).is_some())
    }

    /// The schedules start at the first time that the test has set.
    #[cfg(feature = "test-policy")]
    fn store_occurrences(&self) {
        let now = self.now();
        let start = on(self.0, |node| node.schedules_start.replace(None)).flatten().unwrap_or(now).min(now);
        if let Err(why) = self.turn(|| [start, now].into_iter().try_for_each(jobs::store_occurrences)) {
            panic!("{why}");
        }
    }

    fn attempt(&self, job: &Arc<Stored>) {
        let Stored { queue, id, payload, attempts, .. } = Stored::clone(job);
        self.run(true, || {
            let outer = here(|node| std::mem::replace(&mut node.task.is_handling, true));
            let outcome = self.handlers().run_job(&Attempt { queue, id, payload, attempt: attempts + 1 });
            on(self.0, |node| node.task.is_handling = outer);
            jobs::end_attempt(job, outcome);
        });
    }
}
