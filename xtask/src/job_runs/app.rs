//! The guest bench/guests/job-runs on real nodes: its files, its requests, and the checks of what it leaves behind.

use super::receiver::Receiver;
use super::tally::Counters;
use anyhow::{Context, Result, ensure};
use numax_harness::{AGREE, Node};

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The guest gives a key to each job whose number is a multiple of this.
const KEYED: u64 = 4;

const POLICY: &str = r#"[capabilities]
counters = ["enqueued:*", "commits:*"]
network = { serve = true, outbound = ["http://RECEIVER"] }
[http]
reuse = { max = 1000, idle = "60s" }
[queues.work]
"#;

/// The guest, with the receiver of its reports.
pub struct App {
    pub module: PathBuf,
    pub receiver: Receiver,
    /// The first job of each request that got a response.
    confirmed: BTreeSet<u64>,
    next_job: u64,
}

impl App {
    /// Copies the component into `folder` under `file_name`, with a policy that lets it reach a new receiver.
    pub fn install(component: &Path, folder: &Path, file_name: &OsStr) -> Result<Self> {
        let module = folder.join(file_name);
        let receiver = Receiver::start()?;
        std::fs::create_dir_all(folder)?;
        std::fs::copy(component, &module)?;
        let policy = POLICY.replace("RECEIVER", &receiver.address.to_string());
        std::fs::write(module.with_extension("policy.toml"), policy)?;
        Ok(Self { module, receiver, confirmed: BTreeSet::new(), next_job: 0 })
    }

    /// Enqueues new jobs in one request. If that fails, they may have been enqueued all the same.
    pub fn enqueue(&mut self, node: &Node, count: u64) -> Result<()> {
        let first = self.next_job;
        self.next_job += count;
        let answer = node.ask("GET", &format!("/enqueue/{first}/{count}/0/{}", self.receiver.address))?;
        ensure!(answer.status == 200, "{} cannot enqueue jobs: {answer:?}", node.name);
        self.confirmed.insert(first);
        Ok(())
    }

    /// Waits until the nodes store no job and have the same counters. Fails when no job has run for a minute.
    pub fn drain(&self, nodes: &[Node]) -> Result<Counters> {
        let mut progress = 0;
        let mut since = Instant::now();
        loop {
            let jobs = self.receiver.count_jobs();
            if jobs > progress {
                (progress, since) = (jobs, Instant::now());
            } else {
                match drained_counters(nodes) {
                    Ok(counters) => return Ok(counters),
                    Err(error) if since.elapsed() > AGREE => {
                        let logs = nodes.iter().map(|node| format!("\n{}:\n{}", node.name, node.tail()));
                        anyhow::bail!("after {jobs} jobs, {error:#}{}", String::from_iter(logs));
                    }
                    Err(_) => {}
                }
            }
            std::thread::sleep(Duration::from_millis(500));
        }
    }

    /// Waits for all jobs, and stops the nodes so that no run can follow the checks.
    pub fn finish(&self, nodes: &mut [Node]) -> Result<Counters> {
        self.drain(nodes)?;
        nodes.iter_mut().try_for_each(stop)?;
        let counters = drained_counters(nodes)?;
        self.check(&counters).map(|()| counters)
    }

    /// Fails unless every confirmed job has run and committed, and no job has run without its request.
    pub fn check(&self, counters: &Counters) -> Result<()> {
        counters.check(&self.confirmed, &self.receiver.runs())
    }
}

/// Checks the output of `numax keys __nx/jobs`, which also lists the leftovers of jobs. Only finished keys may have a row.
pub fn check_no_rows(listing: &str, counters: &Counters) -> Result<()> {
    let (marks, rows): (Vec<_>, Vec<_>) = listing.lines().partition(|line| line.contains(" __nx/jobs-done/"));
    ensure!(rows.is_empty(), "{} jobs are stored, such as {:?}", rows.len(), rows.first());
    // This also shows that the command does not hide reserved keys.
    let keys = counters.commits.keys().filter(|job| job.is_multiple_of(KEYED)).count();
    ensure!(marks.len() == keys, "{keys} keys have finished, but {} are remembered", marks.len());
    Ok(())
}

/// Shuts a node down gracefully, if it runs.
pub fn stop(node: &mut Node) -> Result<()> {
    if node.pid().is_ok() {
        ensure!(node.stop()?.success(), "{} did not shut down:\n{}", node.name, node.tail());
    }
    Ok(())
}

fn counters(node: &Node) -> Result<Counters> {
    Counters::parse(&node.command(&["export", "--family", "counters"])?)
}

fn drained_counters(nodes: &[Node]) -> Result<Counters> {
    let mut all = Vec::new();
    for node in nodes {
        let listing = node.command(&["keys", "__nx/jobs"])?;
        let counters = counters(node)?;
        check_no_rows(&listing, &counters).with_context(|| format!("on {}", node.name))?;
        all.push(counters);
    }
    all.dedup();
    ensure!(all.len() == 1, "the nodes have different counters");
    all.pop().context("there are no nodes")
}
