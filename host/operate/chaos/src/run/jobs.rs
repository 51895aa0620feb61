//! Counts the module's jobs, and fails the test for one that has failed. A handler asks for a retry by an exception, so that alone is no failure.

use numax_admin::Client;
use numax_api_types::format::{clip, counted};
use numax_api_types::{JobQuery, JobState, QueueFacts};

use super::Test;
use crate::cluster::node_name;
use crate::report::{Failure, FailureKind, Jobs};

impl Test<'_> {
    /// Adds a node's attempts since the last call to the report, and returns its queues. `None` if it does not respond.
    pub(super) async fn count_jobs(&self, node: usize, client: &Client) -> Option<Vec<QueueFacts>> {
        if self.options.policy.queues().is_empty() {
            return Some(Vec::new());
        }
        let queues = client.queues().await.ok()?.queues;
        let sum = |count: fn(&QueueFacts) -> u64| queues.iter().map(count).sum::<u64>();
        let mut report = self.report.borrow_mut();
        let mut seen = self.seen_attempts.borrow_mut();
        let jobs = report.jobs.get_or_insert_default();
        let (finished, retried) = seen.entry(node).or_default();
        let growth = |seen: &mut u64, now: u64| now.saturating_sub(std::mem::replace(seen, now.max(*seen)));
        *jobs = Jobs {
            finished: jobs.finished + growth(finished, sum(|queue| queue.attempts.done)),
            retries: jobs.retries + growth(retried, sum(|queue| queue.attempts.retried)),
            left: sum(|queue| queue.waiting + queue.running),
            failed: sum(|queue| queue.failed),
        };
        Some(queues)
    }

    /// Fails if a job will not run again. One node is enough, because all have the same rows by now.
    pub(super) async fn check_jobs(&self) -> Result<(), Failure> {
        let node = self.cluster.survivors().next().unwrap_or_default();
        let silent =
            || Failure::new(FailureKind::Cluster, format!("{} does not list its jobs", node_name(node)));
        let client = self.cluster.client(node).ok_or_else(silent)?;
        let queues = self.count_jobs(node, &client).await.ok_or_else(silent)?;
        let Some(queue) = queues.iter().find(|queue| queue.failed > 0) else { return Ok(()) };
        let query = JobQuery { state: Some(JobState::Failed), cursor: None, limit: Some(3) };
        let jobs = client.jobs(queue, &query).await.unwrap_or_default().jobs;
        let errors = Vec::from_iter(jobs.into_iter().filter_map(|job| job.error));
        let message =
            format!("{} failed in {}", counted(queue.failed, "job has", "jobs have"), queue.subject());
        Err(Failure::new(FailureKind::Job, message).on(node).output(&errors.join("\n")))
    }

    /// Shows why attempts were retried, because a handler that always throws does not run out of attempts within a test.
    pub(super) fn note_on_retries(&self, jobs: Jobs) -> Option<String> {
        let retries =
            (jobs.retries > 0).then(|| counted(jobs.retries, "attempt of a job", "attempts of jobs"))?;
        let is_retry = |line: &str| line.contains("an attempt of a job failed");
        let example = self.cluster.indexes().find_map(|node| self.logged_error(node, is_retry));
        let example = example.map(|error| format!(" A node logged: {}", clip(&error, 300)));
        Some(format!("{retries} failed, which only causes a retry.{}", example.unwrap_or_default()))
    }
}
