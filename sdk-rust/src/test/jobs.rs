//! Runs the jobs and schedules of a test node on its clock, one attempt at a time.

use super::Node;
use crate::bindings::export_job::exports::numax::runtime::job_handler::{Job as Attempt, Outcome};
use crate::test_host::session::Session;
use crate::test_host::wire::{Decode, Encode, decode};
use serde_json::{Value, json};
use std::time::{Duration, SystemTime};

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

impl Decode for StoredJob {
    fn decode(json: &Value) -> Option<Self> {
        Some(Self {
            id: Decode::decode(&json["id"])?,
            queue: Decode::decode(&json["queue"])?,
            key: Decode::decode(&json["key"])?,
            payload: serde_json::from_slice(&Vec::<u8>::decode(&json["payload"])?).unwrap_or_default(),
            state: if json["state"] == "failed" { JobState::Failed } else { JobState::Waiting },
            attempts: Decode::decode(&json["attempts"])?,
            due: Decode::decode(&json["due"])?,
            error: Decode::decode(&json["error"])?,
        })
    }
}

impl Node {
    /// The waiting and failed jobs, by due time. Occurrences are listed after [`run_jobs`](Self::run_jobs) or
    /// [`advance`](Self::advance).
    pub fn jobs(&self) -> Vec<StoredJob> {
        Session::select(&self.0);
        decode(self.0.request(json!({ "op": "jobs" })))
    }

    /// Runs every job that is due, also those that the handlers enqueue, and returns the number of attempts.
    ///
    /// Jobs never run by themselves. A handler's error is logged and does not fail the test, so check [`jobs`](Self::jobs).
    /// Without a policy, every name is a queue with the default settings, and there are no schedules.
    ///
    /// # Panics
    /// When a handler panics, and when jobs stay due for ever.
    pub fn run_jobs(&self) -> usize {
        self.run_jobs_until(None)
    }

    /// Moves the clock forward, and stops it as [`at`](Self::at) does. Each job, retry and occurrence of a schedule runs at its
    /// own due time. Returns the number of attempts.
    ///
    /// # Panics
    /// As [`run_jobs`](Self::run_jobs).
    pub fn advance(&self, duration: Duration) -> usize {
        let start = self.0.now();
        self.at(start);
        let end = start + duration;
        let attempts = self.run_jobs_until(Some(end));
        // The host's clock has only milliseconds.
        self.at(end.max(self.0.now()));
        attempts
    }

    fn run_jobs_until(&self, end: Option<SystemTime>) -> usize {
        let mut attempts = 0;
        while self.run(|| self.run_next_job(end)) {
            attempts += 1;
        }
        attempts
    }

    /// Returns false if no job is due.
    fn run_next_job(&self, end: Option<SystemTime>) -> bool {
        let mut next = self.0.request(json!({ "op": "job", "until": end.encode() }));
        if let Some(time) = &mut self.0.state().stopped_at {
            *time = decode::<SystemTime>(next["now"].take()).max(*time);
        }
        let Some(job) = decode::<Option<Attempt>>(next["job"].take()) else { return false };
        let session = Session::of_reply(&self.0, &next);
        let outcome = session.run_to_outcome(|| self.0.handlers.run_job(&job), Outcome::encode);
        if let Outcome::Retry(why) | Outcome::Fail(why) = outcome {
            eprintln!(
                "attempt {} of the job {} in the queue {} failed: {why}",
                job.attempt, job.id, job.queue
            );
        }
        true
    }
}
