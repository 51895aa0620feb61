//! `cargo xtask drill`: a seeded sequence of what the guides tell operators to do, on real processes.
//!
//! Each step writes to the cluster, runs one of the [`operations`], and waits until the nodes match the [`model`]. A seed
//! fixes the choices but not the timing. Every command goes through a [`script`], which a failure prints.

mod check;
mod jobs;
mod locks;
mod model;
mod nodes;
mod operations;
mod script;
mod writes;

use crate::jobs::{Job, Tally, run_all};
use crate::random::Random;
use crate::{setup, shell};
use anyhow::{Context, Result};
use model::Model;
use nodes::{Cluster, Node};
use operations::Operation;
use script::Script;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Nodes settle within about 15 s. A busy machine, or the first compilation of the guest, takes much longer.
const TIMEOUT_SECONDS: u64 = 120;

/// Options of `cargo xtask drill`.
#[derive(clap::Args)]
pub struct Options {
    /// How many seeds to run.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seeds: u64,
    /// The first of them.
    #[arg(long, value_name = "S", default_value_t = 1)]
    first_seed: u64,
    /// How many random operations a seed runs before it loses and restores the whole cluster.
    #[arg(long, value_name = "N", default_value_t = 10)]
    steps: usize,
    /// Run only these operations, in this order. The seed still chooses their nodes and variants.
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', value_parser = Operation::named)]
    operations: Vec<Operation>,
    /// How many seeds run at a time.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// How long a command or a wait may take.
    #[arg(long, value_name = "SECONDS", default_value_t = TIMEOUT_SECONDS)]
    timeout: u64,
    /// The program to test, instead of building it.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// The component of bench/guests/drill, instead of building it.
    #[arg(long, value_name = "PATH")]
    guest: Option<PathBuf>,
}

/// Runs the seeds. Each of several seeds gets a process of its own.
pub fn run(options: &Options) -> Result<()> {
    let given =
        |path: &PathBuf| path.canonicalize().with_context(|| format!("cannot open {}", path.display()));
    let numax = options.program.as_ref().map_or_else(|| shell::step("build numax", setup::numax), given)?;
    let build_guest = || setup::toolchain().and_then(|()| setup::component(&numax, setup::DRILL_GUEST));
    let guest = options.guest.as_ref().map_or_else(|| shell::step("build the guest", build_guest), given)?;
    if options.seeds == 1 {
        let plan = Plan { steps: options.steps, operations: &options.operations };
        return run_seed(&numax, &guest, options.first_seed, &plan, options.timeout);
    }
    let xtask = std::env::current_exe()?;
    let job = |seed: u64| {
        let mut command = shell::program(&xtask);
        command.args(["drill", &format!("--first-seed={seed}"), &format!("--steps={}", options.steps)]);
        command.args(options.operations.iter().map(|operation| format!("--operations={}", operation.name)));
        command.arg(format!("--timeout={}", options.timeout));
        command.arg("--program").arg(&numax).arg("--guest").arg(&guest);
        Job::new(format!("drill {seed}"), command)
    };
    let seeds = (0..options.seeds).map(|offset| options.first_seed.wrapping_add(offset));
    let mut tally = Tally::default();
    run_all(seeds.map(job).collect(), options.jobs, |job| {
        if !job.succeeded() {
            job.print_output();
        }
        tally.add_job(&job);
    })?;
    tally.finish("drill")
}

/// The short seed of the full tier.
pub fn short(numax: &Path) -> Result<()> {
    let guest = setup::component(numax, setup::DRILL_GUEST)?;
    run_seed(numax, &guest, 1, &Plan { steps: 3, operations: &[] }, TIMEOUT_SECONDS)
}

/// The steps of a seed: the given operations, or else a number of random ones and the loss of all disks.
struct Plan<'a> {
    steps: usize,
    operations: &'a [Operation],
}

/// Keeps the seed's folder if it fails.
fn run_seed(numax: &Path, guest: &Path, seed: u64, plan: &Plan, timeout_seconds: u64) -> Result<()> {
    let folder = tempfile::Builder::new().prefix(&format!("numax-drill-{seed}-")).tempdir()?;
    let script = Script::new(folder.path(), numax, guest, Duration::from_secs(timeout_seconds))?;
    let mut drill =
        Drill { cluster: Cluster::new(script)?, model: Model::default(), random: Random::new(seed) };
    let Err(error) = drill.run(seed, plan) else { return Ok(()) };
    let script = drill.cluster.script.finish(&format!("{error:#}"));
    drop(drill);
    let folder = folder.keep();
    std::fs::write(folder.join("drill.sh"), &script)?;
    println!("\n{script}");
    Err(error.context(format!(
        "seed {seed} failed; its datastores, logs and drill.sh are in {}",
        folder.display()
    )))
}

/// The state of one seed.
struct Drill {
    cluster: Cluster,
    model: Model,
    random: Random,
}

impl Drill {
    fn run(&mut self, seed: u64, plan: &Plan) -> Result<()> {
        // Each step has its own random numbers, so an outcome that depends on timing does not shift later choices.
        let mut seeds = Random::new(seed);
        self.step(0, operations::START)?;
        let steps = if plan.operations.is_empty() { plan.steps + 1 } else { plan.operations.len() };
        for step in 0..steps {
            self.random = Random::new(seeds.next());
            let operation = match plan.operations.get(step) {
                Some(operation) => *operation,
                None if step == plan.steps => operations::LOSE_ALL,
                None => Operation::choose(&mut self.random),
            };
            self.step(step + 1, operation)?;
        }
        self.step(steps + 1, operations::LOCK_ALL)?;
        self.step(steps + 2, operations::RUN_JOBS)
    }

    fn step(&mut self, number: usize, operation: Operation) -> Result<()> {
        let title = format!("step {number}: {}", operation.name);
        let start = Instant::now();
        self.cluster.script.heading(&title);
        (operation.run)(self).and_then(|()| self.end_step()).with_context(|| title.clone())?;
        eprintln!("   {title}, {:.1} s", start.elapsed().as_secs_f64());
        Ok(())
    }

    /// Checks the cluster, and that it still takes writes and jobs. Those can be in flight when the next step starts.
    fn end_step(&mut self) -> Result<()> {
        self.settle()?;
        if self.has_app() {
            self.await_jobs()?;
            self.require_jobs(jobs::DELAY_MS)?;
        }
        operations::note_time(self)?;
        self.require_writes()
    }

    fn run_command(&mut self, line: &str) -> Result<String> {
        self.cluster.script.run(line)
    }

    /// True once in `times`, on average.
    fn one_in(&mut self, times: u64) -> bool {
        self.random.next().is_multiple_of(times)
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> Option<T> {
        let index = self.random.next().checked_rem(choices.len() as u64)?;
        choices.get(index as usize).cloned()
    }

    fn pick_running(&mut self) -> Result<Node> {
        self.pick(&self.cluster.running()).context("no node is running")
    }

    /// A running member other than `node`.
    fn pick_peer(&mut self, node: Node) -> Result<Node> {
        let peers = Vec::from_iter(self.cluster.running().into_iter().filter(|peer| *peer != node));
        self.pick(&peers).with_context(|| format!("{node} has no running peer"))
    }
}
