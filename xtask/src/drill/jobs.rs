//! The clients' jobs, and their oracle.
//!
//! A request increments the counter `enqueued:FIRST`, which the model has as an ordinary write. The last turn of each of its
//! jobs increments `commits:NUMBER`. So whatever a restore keeps of the requests, exactly their jobs must commit.

use super::Drill;
use super::model::RELEASE;
use super::nodes::Node;
use crate::job_runs::app::check_no_rows;
use crate::job_runs::tally::{self, Counters};
use anyhow::{Context, Result, ensure};
use numax_harness::retry;

/// The prefix of the keys that jobs write. The model does not know them.
pub const COMMITS: &str = "commits:";

/// The jobs of one request. One of them has a key.
const JOBS: u64 = 4;

/// The delay of the jobs that are to be waiting while the next operation stops nodes or takes a snapshot, in milliseconds.
pub const DELAY_MS: u64 = 4_000;

impl Drill {
    /// Whether every settled node runs the app. A node may ignore the release, or may have been restored without one.
    pub(super) fn has_app(&self) -> bool {
        !self.model.release_may_be_ignored && self.model.data.certain(RELEASE).is_some()
    }

    /// Enqueues jobs, and returns the number of the first if the request was confirmed.
    pub(super) fn enqueue(&mut self, node: Node, delay_ms: u64) -> Result<Option<u64>> {
        self.model.requests += 1;
        let first = self.model.requests * JOBS;
        let address = self.cluster.address(node, "http");
        let line = format!("curl -fsS --noproxy '*' http://{address}/enqueue/{first}/{JOBS}/{delay_ms}");
        let is_confirmed = self.cluster.script.attempt(&line)?.succeeded;
        self.model.data.record(&format!("enqueued:{first}"), Some(&JOBS.to_string()), node, is_confirmed);
        Ok(is_confirmed.then_some(first))
    }

    /// Enqueues jobs on every running node, each of which must confirm that. Returns the first job of each request.
    pub(super) fn require_jobs(&mut self, delay_ms: u64) -> Result<Vec<u64>> {
        let nodes = self.cluster.running().into_iter();
        nodes
            .map(|node| self.enqueue(node, delay_ms)?.with_context(|| format!("{node} enqueues no job")))
            .collect()
    }

    /// Waits until no node stores a job, and exactly the enqueued jobs have committed.
    pub(super) fn await_jobs(&mut self) -> Result<Counters> {
        retry(self.cluster.script.timeout(), || {
            let mut all = Vec::new();
            for node in self.cluster.running() {
                all.push(self.check_jobs(node).with_context(|| format!("on {node}"))?);
            }
            all.dedup();
            ensure!(all.len() == 1, "the nodes differ in the jobs that have committed");
            all.pop().context("no node is running")
        })
    }

    /// A settled cluster runs new jobs exactly once.
    pub(super) fn require_single_runs(&mut self) -> Result<()> {
        let first = self.require_jobs(0)?.first().copied().context("no node is running")?;
        tally::check_once(&self.await_jobs()?.commits.split_off(&first))
    }

    fn check_jobs(&mut self, node: Node) -> Result<Counters> {
        let line = format!("numax keys __nx/jobs --node {node}");
        let listing = self.cluster.script.query(&line)?.require(&line)?;
        let line = format!("numax export --family counters --node {node}");
        let counters = Counters::parse(&self.cluster.script.query(&line)?.require(&line)?)?;
        check_no_rows(&listing, &counters)?;
        counters.check_commits()?;
        Ok(counters)
    }
}
