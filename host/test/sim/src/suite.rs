//! Many seeds at once, on all processors; planted bugs; every storage operation; the corpus.

use crate::plan::{Crash, Entry, Header, Step};
use crate::{Bug, Outcome, Plan, Planted, Scenario, run, run_with};
use numax_cluster::Planted as InCluster;
use numax_replica::Durability;
use parking_lot::Mutex;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Which seeds to run, and how.
#[derive(Clone, Copy, Debug)]
pub struct Seeds {
    /// The first one.
    pub first: u64,
    /// How many.
    pub count: u64,
    /// Nodes of a cluster; none lets the seed choose.
    pub nodes: Option<usize>,
    /// What to favour.
    pub scenario: Scenario,
    /// A bug in every run.
    pub bug: Option<Bug>,
}

/// Runs all seeds and gives what came of each to `done`, in no particular order; stops early if that answers `false`.
pub fn run_all(seeds: Seeds, threads: usize, done: impl FnMut(Outcome) -> bool + Send) {
    let run = |seed| run_with(&Plan::new(seed, seeds.scenario, seeds.nodes), seeds.bug);
    each_seed(seeds.first, seeds.count, threads, run, done);
}

/// The same for any sort of run.
pub fn each_seed<T>(
    first: u64,
    count: u64,
    threads: usize,
    run: impl Fn(u64) -> T + Sync,
    done: impl FnMut(T) -> bool + Send,
) {
    let next = AtomicU64::new(0);
    let stop = AtomicBool::new(false);
    let done = Mutex::new(done);
    let work = || {
        while !stop.load(Ordering::Relaxed) {
            let index = next.fetch_add(1, Ordering::Relaxed);
            if index >= count {
                return;
            }
            let outcome = run(first.wrapping_add(index));
            let mut done = done.lock();
            if !done(outcome) {
                stop.store(true, Ordering::Relaxed);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            scope.spawn(work);
        }
    });
}

/// A bug that must be found.
#[derive(Clone, Copy, Debug)]
pub struct PlantedBug {
    /// What it is called.
    pub name: &'static str,
    /// The bug.
    pub bug: Bug,
    /// Where to look for it.
    pub scenario: Scenario,
    /// Within how many seeds it must be found: some three times what it took when this was set, whatever the first seed. A
    /// greater need says that the harness has become weaker.
    pub within: u64,
}

/// Every planted bug.
pub const PLANTED: [PlantedBug; 37] = [
    planted("old-origin", Bug::Core(Planted::OldOrigin), Scenario::Restore, 40),
    planted("continued-twice", Bug::ContinuedTwice, Scenario::Restore, 60),
    planted("stubborn", Bug::Core(Planted::Stubborn), Scenario::Twins, 40),
    planted("quarantine", Bug::Core(Planted::Quarantine), Scenario::Twins, 40),
    planted("apart", Bug::Apart, Scenario::Twins, 40),
    planted("only-the-greatest", Bug::Core(Planted::OnlyTheGreatest), Scenario::Mix, 40),
    planted("lost-heads", Bug::Core(Planted::LostHeads), Scenario::Mix, 40),
    planted("no-causality", Bug::Core(Planted::NoCausality), Scenario::Mix, 40),
    planted("double-apply", Bug::Core(Planted::DoubleApply), Scenario::Mix, 40),
    planted("late-removal", Bug::Core(Planted::LateRemoval), Scenario::Mix, 40),
    planted("hasty", Bug::Core(Planted::Hasty), Scenario::Mix, 60),
    planted("same-place", Bug::Core(Planted::SamePlace), Scenario::Mix, 100),
    planted("node-client", Bug::Core(Planted::NodeClient), Scenario::Restore, 60),
    planted("stranger", Bug::Core(Planted::Stranger), Scenario::Mix, 40),
    planted("kept-rows", Bug::Core(Planted::KeptRows), Scenario::Join, 60),
    planted("taken-rows", Bug::Core(Planted::TakenRows), Scenario::Join, 60),
    planted("by-halves", Bug::Core(Planted::ByHalves), Scenario::Join, 60),
    planted("vector-first", Bug::Core(Planted::VectorFirst), Scenario::Join, 60),
    planted("no-tail", Bug::Core(Planted::NoTail), Scenario::Join, 60),
    planted("half-turns", Bug::Core(Planted::HalfTurns), Scenario::Join, 400),
    planted("any-sender", Bug::Core(Planted::AnySender), Scenario::Join, 100),
    planted("unchecked", Bug::Core(Planted::Unchecked), Scenario::Disk, 40),
    planted("early-leave", Bug::Core(Planted::EarlyLeave), Scenario::Crash, 40),
    planted("bare-trim", Bug::Core(Planted::BareTrim), Scenario::Join, 60),
    planted("skipped-fsync", Bug::Core(Planted::SkippedFsync), Scenario::Crash, 40),
    planted("kept-tail", Bug::Core(Planted::KeptTail), Scenario::Disk, 40),
    planted("answered-anyway", Bug::Core(Planted::AnsweredAnyway), Scenario::Disk, 40),
    planted("bare-clock", Bug::Core(Planted::BareClock), Scenario::Clock, 40),
    planted("any-clock", Bug::AnyClock, Scenario::Clock, 40),
    planted("no-anti-entropy", Bug::NoAntiEntropy, Scenario::Network, 40),
    planted("unwritten-receipt", Bug::Core(Planted::UnwrittenReceipt), Scenario::Copies, 60),
    planted("unsynced-receipt", Bug::Core(Planted::UnsyncedReceipt), Scenario::Copies, 60),
    planted("transfer-receipt", Bug::Core(Planted::TransferReceipt), Scenario::Copies, 60),
    planted("pending-receipt", Bug::Cluster(InCluster::PendingReceipt), Scenario::Copies, 60),
    planted("stale-receipt", Bug::Cluster(InCluster::StaleReceipt), Scenario::Copies, 60),
    planted("counted-twice", Bug::Cluster(InCluster::CountedTwice), Scenario::Copies, 60),
    planted("wrong-request", Bug::Cluster(InCluster::WrongRequest), Scenario::Copies, 60),
];

const fn planted(name: &'static str, bug: Bug, scenario: Scenario, within: u64) -> PlantedBug {
    PlantedBug { name, bug, scenario, within }
}

/// A planted bug by its name.
#[must_use]
pub fn planted_bug(name: &str) -> Option<PlantedBug> {
    PLANTED.into_iter().find(|planted| planted.name == name)
}

/// Looks for a planted bug, seed by seed from `first` on; gives the run that found it and how many it took. A run that
/// breaks a promise without the bug has found something else.
#[must_use]
pub fn find(planted: PlantedBug, first: u64) -> Option<(u64, Outcome)> {
    (0..planted.within).find_map(|index| {
        let plan = Plan::new(first.wrapping_add(index), planted.scenario, None);
        let outcome = run_with(&plan, Some(planted.bug));
        let found = !outcome.violations.is_empty() && run(&plan).violations.is_empty();
        found.then_some((index + 1, outcome))
    })
}

/// Runs one short plan again and again, with a node that ends at its first storage operation, at its second, and so on
/// until there are no more: once as a process and once by a power cut, at two durabilities. Gives the number of runs and
/// those that broke a promise, each with where it crashed.
#[must_use]
pub fn every_operation(seed: u64) -> (u64, Vec<(String, Outcome)>) {
    let mut runs = 0;
    let mut broken = Vec::new();
    for durability in [Durability::Fsync, Durability::default()] {
        for power in [false, true] {
            for after in 1.. {
                let how = if power { Crash::Power(seed.wrapping_add(after)) } else { Crash::Process };
                let mut plan = Plan::short(seed, durability);
                let step = Step::Crash { node: 0, how, after, down: 50 };
                plan.entries.insert(0, Entry { at: 0, step });
                let outcome = run(&plan);
                runs += 1;
                let crashed = outcome.stats.crashes > 0;
                if !outcome.violations.is_empty() {
                    broken.push((format!("{how:?} at operation {after}, {durability:?}"), outcome));
                }
                if !crashed {
                    break;
                }
            }
        }
    }
    (runs, broken)
}

/// How many choices of the run's random numbers [`replay`] tries to find a planted bug again.
const CHOICES: u64 = 50;

/// Replays a schedule. With the planted bug that it names, if it names one, it must break the promise that it says it
/// breaks; without, nothing. What it finds may hang on who is first: some other choices of the run's own random numbers
/// are tried too, so that a change that makes frames larger does not make a schedule worthless.
///
/// # Errors
/// What is wrong with the file, or what the run did that it should not.
pub fn replay(text: &str) -> Result<Outcome, String> {
    let (header, plan) = Plan::from_text(text)?;
    let outcome = run(&plan);
    if let Some(violation) = outcome.violations.first() {
        return Err(format!("at {} ms, {}: {}", violation.at, violation.kind, violation.detail));
    }
    let Header { bug: Some(name), violates, .. } = header else { return Ok(outcome) };
    let bug = planted_bug(&name).ok_or_else(|| format!("there is no planted bug {name:?}"))?.bug;
    for other in 0..CHOICES {
        let plan = Plan { seed: plan.seed + other, ..plan.clone() };
        let outcome = run_with(&plan, Some(bug));
        let found = outcome.violations.first().map(|violation| violation.kind);
        if found.is_some() && violates.as_deref().is_none_or(|kind| found == Some(kind)) {
            return Ok(outcome);
        }
    }
    Err(format!("with {name} it does not find {violates:?}"))
}

/// The schedules of a folder, by name.
///
/// # Errors
/// When they cannot be read.
pub fn corpus(folder: &Path) -> std::io::Result<Vec<(String, String)>> {
    let mut all = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "schedule") {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            all.push((name, std::fs::read_to_string(&path)?));
        }
    }
    all.sort();
    Ok(all)
}
