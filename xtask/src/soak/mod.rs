//! `cargo xtask soak`: a cluster with all features on, under constant load and recurring faults.
//!
//! The amount of live data stays constant, so a resource that keeps growing is a leak. The first node is never
//! restarted, because a restart would hide one. No check depends on throughput or latency.
//!
//! `--storm` runs the short schedule of [`storm`] instead.

mod check;
mod client;
mod clock;
mod faults;
mod history;
mod load;
mod nemesis;
mod network;
mod nodes;
mod resources;
mod storm;

pub use storm::Storm;

use crate::random::Random;
use crate::{setup, shell};
use anyhow::{Context, Result, ensure};
use client::{Shared, Target};
use faults::{Fault, Injector};
use nemesis::Victim;
use network::Network;
use numax_harness::AGREE;
use resources::Monitor;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Options of `cargo xtask soak`.
#[derive(clap::Args)]
pub struct Options {
    /// How long to run [default: 60, or 20 seconds with --storm]. Growth is checked in runs of at least 20 minutes.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    minutes: Option<u32>,
    /// Run the short schedule, with faults of clocks and disks.
    #[arg(long, conflicts_with = "rate")]
    storm: bool,
    /// The durability of a storm's nodes. With `none`, the run should find lost writes.
    #[arg(long, requires = "storm", default_value = "interval", value_parser = ["fsync", "interval", "none"])]
    durability: String,
    /// The storage engine of a storm's nodes.
    #[arg(long, requires = "storm", default_value = "redb", value_parser = ["redb", "fjall", "sled"])]
    engine: String,
    /// Writes per second, for all nodes together.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rate: u32,
    /// Number of nodes.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u8).range(3..=9))]
    nodes: u8,
    /// Seed for the targets and durations of the faults.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Use this program instead of building one.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

/// Runs the soak test. The nodes' folders are kept if it fails.
pub fn run(options: &Options) -> Result<()> {
    let numax = setup::given_or_release(options.program.as_deref())?;
    let home = tempfile::Builder::new().prefix("numax-soak-").tempdir()?;
    let schedule = if options.storm { run_storm } else { soak };
    let result = schedule(options, &numax, home.path());
    if result.is_err() {
        eprintln!("   the nodes' folders are kept: {}", home.keep().display());
    }
    result
}

fn run_storm(options: &Options, numax: &Path, home: &Path) -> Result<()> {
    let storm = Storm {
        nodes: options.nodes.into(),
        seed: options.seed,
        lasts: options.minutes.map_or(Duration::from_secs(20), |minutes| Duration::from_secs(60) * minutes),
        durability: &options.durability,
        engine: &options.engine,
        long: true,
    };
    storm.run(numax, &setup::guest(numax, setup::Language::Rust)?, home)
}

fn soak(options: &Options, numax: &Path, home: &Path) -> Result<()> {
    let network = Network::start(options.nodes.into(), Random::new(options.seed))?;
    let mut victims =
        shell::step("start the cluster", || nodes::start(numax, home, options.nodes.into(), &network))?;
    let targets: Vec<Target> = victims.iter().map(|victim| Target::new(victim.node.http)).collect();
    let shared = Shared::new();
    let mut injector = Injector::new(&victims, &shared, &targets, &network, Random::new(options.seed))?;
    let mut monitor = Monitor::new(victims.len())?;
    let counts = load::Counts::default();
    let interval = Duration::from_secs(options.nodes.into()) / options.rate;
    let duration = Duration::from_secs(60) * options.minutes.unwrap_or(60);

    let start = Instant::now();
    let faults = std::thread::scope(|scope| {
        let shared = &shared;
        let targets = &targets;
        let counts = &counts;
        for index in 0..targets.len() {
            scope.spawn(move || load::write(shared, targets, index, interval, counts));
        }
        scope.spawn(|| load::call_hostile_module(shared, targets, counts));
        let faults = inject_faults(&mut injector, &mut victims, &mut monitor, duration);
        shared.stop.store(true, Ordering::SeqCst);
        faults
    });
    let minutes = start.elapsed().as_secs_f64() / 60.0;
    println!("soak: {} nodes, {minutes:.1} minutes, seed {}", options.nodes, options.seed);
    println!("{counts}");
    let packets = network.counts();
    println!("packets between nodes: {} sent, {} dropped", packets.received, packets.dropped);
    let growth = monitor.report(&victims);
    let faults: Vec<String> = faults?.iter().map(|(fault, count)| format!("{fault} {count}")).collect();
    println!("faults: {}", faults.join(", "));

    check::writes(&shared, &victims)?;
    counts.check()?;
    for Victim { node, .. } in &victims {
        node.until("its log is within budget", AGREE, || {
            Ok(!resources::Disk::of(&node.data).is_over_budget())
        })?;
        ensure!(!node.log().contains("panicked at host/"), "{} panicked; see its log.txt", node.name);
    }
    let transfers: usize = victims
        .iter()
        .map(|victim| victim.node.log().matches("the state transfer is complete").count())
        .sum();
    println!("state transfers: {transfers}");
    nodes::wait_for_replication(&victims)?;
    check::rows(numax, &mut victims)?;
    growth?;
    println!("soak: passed");
    Ok(())
}

/// Injects the faults in rotation, each at least once, and samples the nodes between them.
fn inject_faults(
    injector: &mut Injector,
    victims: &mut [Victim],
    monitor: &mut Monitor,
    duration: Duration,
) -> Result<BTreeMap<Fault, u64>> {
    let end = Instant::now() + duration;
    let mut counts = BTreeMap::new();
    for fault in Fault::ALL.into_iter().cycle() {
        std::thread::sleep(Duration::from_secs(3));
        monitor.sample(victims)?;
        if Instant::now() >= end && counts.contains_key(&fault) {
            break;
        }
        injector.inject(fault, victims, end).with_context(|| format!("during a {fault}"))?;
        *counts.entry(fault).or_default() += 1;
    }
    Ok(counts)
}
