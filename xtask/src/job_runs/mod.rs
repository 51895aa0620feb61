//! `cargo xtask jobs`: many jobs on three nodes, first without faults and then while the nodes are killed in turn.
//!
//! Each run of a job reports to a [`receiver`] outside the cluster, and its last turn increments a counter of that job.

pub mod app;
mod receiver;
pub mod tally;

use crate::{setup, shell};
use anyhow::{Context, Result, ensure};
use app::App;
use numax_harness::{AGREE, Node, connect, launch_all};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};
use tally::Counters;

const NAMES: [&str; 3] = ["a", "b", "c"];
const JOBS_PER_REQUEST: u64 = 50;
const KILL_PERIOD: Duration = Duration::from_secs(3);

/// Options of `cargo xtask jobs`.
#[derive(clap::Args)]
pub struct Options {
    /// How many jobs each of the two runs enqueues.
    #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    count: u64,
    /// The fewest kills in the second run. It spreads its jobs over the time that those take.
    #[arg(long, value_name = "N", default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..))]
    kills: u32,
    /// Make all three nodes voters.
    #[arg(long)]
    voters: bool,
    /// The program to test, instead of building it.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// The component of bench/guests/job-runs, instead of building it.
    #[arg(long, value_name = "PATH")]
    guest: Option<PathBuf>,
}

/// Runs both parts. Keeps the datastores and logs if one fails.
pub fn run(options: &Options) -> Result<()> {
    let given =
        |path: &PathBuf| path.canonicalize().with_context(|| format!("cannot open {}", path.display()));
    let numax = options.program.as_ref().map_or_else(|| shell::step("build numax", setup::numax), given)?;
    let build_guest = || setup::toolchain().and_then(|()| setup::component(&numax, setup::JOB_RUNS_GUEST));
    let guest = options.guest.as_ref().map_or_else(|| shell::step("build the guest", build_guest), given)?;
    let home = tempfile::Builder::new().prefix("numax-jobs-").tempdir()?;
    let start = |name: &str| Cluster::start(&numax, &guest, &home.path().join(name), options.voters);
    let result = start("calm")
        .and_then(|cluster| without_faults(cluster, options.count))
        .and_then(|()| with_kills(start("kills")?, options));
    result.with_context(|| format!("the datastores and logs are in {}", home.keep().display()))
}

fn without_faults(mut cluster: Cluster, count: u64) -> Result<()> {
    let start = Instant::now();
    for (index, jobs) in requests(count).enumerate() {
        cluster.app.enqueue(&cluster.nodes[index % NAMES.len()], jobs)?;
    }
    let counters = cluster.finish()?;
    tally::check_once(&cluster.app.receiver.runs())?;
    let jobs = counters.commits.len();
    let seconds = start.elapsed().as_secs();
    println!("without faults: {jobs} jobs ran exactly once and left no row ({seconds} s)");
    Ok(())
}

fn with_kills(mut cluster: Cluster, options: &Options) -> Result<()> {
    let start = Instant::now();
    let mut kills = Kills::new();
    let mut confirmed = 0;
    let pause = (KILL_PERIOD * options.kills).div_f64(options.count.div_ceil(JOBS_PER_REQUEST) as f64);
    let mut last_response = Instant::now();
    let mut targets = (0..NAMES.len()).cycle();
    for (index, jobs) in (1..).zip(requests(options.count)) {
        sleep((pause * index).saturating_sub(start.elapsed()));
        let before = cluster.app.receiver.count_jobs();
        // A failed request is not repeated, because it may have committed. Other jobs take its place.
        let mut node = if kills.is_due() { kills.victim() } else { targets.next().unwrap_or(0) };
        while let Err(error) = cluster.app.enqueue(&cluster.nodes[node], jobs) {
            ensure!(last_response.elapsed() < AGREE, "no node enqueues jobs: {error:#}");
            node = targets.next().unwrap_or(0);
            sleep(Duration::from_millis(10));
        }
        (last_response, confirmed) = (Instant::now(), confirmed + jobs);
        if kills.is_due() {
            // The kill is to hit running jobs.
            while cluster.app.receiver.count_jobs() == before && last_response.elapsed() < KILL_PERIOD {
                sleep(Duration::from_millis(1));
            }
            kills.strike(&mut cluster.nodes)?;
        }
    }
    let mut progress = 0;
    let mut since = Instant::now();
    while kills.count < options.kills || (progress < confirmed && since.elapsed() < AGREE) {
        sleep(KILL_PERIOD.saturating_sub(kills.last.elapsed()));
        kills.strike(&mut cluster.nodes)?;
        let jobs = cluster.app.receiver.count_jobs() as u64;
        if jobs > progress {
            (progress, since) = (jobs, Instant::now());
        }
    }
    let counters = cluster.finish()?;
    let jobs = counters.commits.len();
    let seconds = start.elapsed().as_secs();
    println!("with {} kills: {jobs} jobs ran, none was lost, and none left a row ({seconds} s)", kills.count);
    println!("  repeated runs:       {}", tally::repeats(&cluster.app.receiver.runs()));
    println!("  repeated last turns: {}", tally::repeats(&counters.commits));
    Ok(())
}

/// The number of jobs in each request.
fn requests(count: u64) -> impl Iterator<Item = u64> {
    (0..count).step_by(JOBS_PER_REQUEST as usize).map(move |first| JOBS_PER_REQUEST.min(count - first))
}

struct Kills {
    count: u32,
    last: Instant,
}

impl Kills {
    fn new() -> Self {
        Self { count: 0, last: Instant::now() }
    }

    fn is_due(&self) -> bool {
        self.last.elapsed() >= KILL_PERIOD
    }

    fn victim(&self) -> usize {
        self.count as usize % NAMES.len()
    }

    /// Kills the next node with SIGKILL, and starts it again.
    fn strike(&mut self, nodes: &mut [Node]) -> Result<()> {
        let node = &mut nodes[self.victim()];
        ensure!(node.ended()?.is_none(), "{} has ended by itself:\n{}", node.name, node.tail());
        node.kill()?;
        (self.count, self.last) = (self.count + 1, Instant::now());
        node.start()
    }
}

struct Cluster {
    app: App,
    nodes: Vec<Node>,
}

impl Cluster {
    /// Starts the nodes, and waits until each has a link with the others.
    fn start(numax: &Path, guest: &Path, home: &Path, has_voters: bool) -> Result<Self> {
        let app = App::install(guest, home, "app.wasm".as_ref())?;
        let nodes = NAMES.iter().map(|name| Node::new(numax, home, name, &app.module));
        let mut nodes = nodes.collect::<Result<Vec<_>>>()?;
        connect(&mut nodes);
        for node in &mut nodes {
            NAMES.iter().filter(|_| has_voters).for_each(|voter| node.flag("--voter", voter));
        }
        launch_all(&mut nodes)?;
        for node in &nodes {
            node.until("it reaches its peers", AGREE, || is_connected(node, has_voters))?;
        }
        Ok(Self { app, nodes })
    }

    fn finish(&mut self) -> Result<Counters> {
        self.nodes.iter_mut().try_for_each(Node::ready)?;
        self.app.finish(&mut self.nodes)
    }
}

fn is_connected(node: &Node, has_voters: bool) -> Result<bool> {
    let peers = node.json(&["peers"])?;
    let status = node.json(&["status"])?;
    let links = peers.as_array().into_iter().flatten().filter(|peer| peer["transport"].is_string());
    let voting = status["voters"].as_array().into_iter().flatten().filter(|voter| voter["state"] == "voting");
    Ok(links.count() == NAMES.len() - 1 && (!has_voters || voting.count() == NAMES.len()))
}
