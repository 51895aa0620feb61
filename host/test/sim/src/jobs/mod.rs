//! Jobs on whole simulated nodes, with the real scheduler, rows, membership and vote.
//!
//! - `jobs`: no job is lost, a job ends in the batch of its last turn, and only a fault or a change of members makes it run twice.
//! - `progress`: once the faults end, every job runs, the schedule goes on, and no row of a job remains.

mod faults;
mod guests;
mod host;
mod random;
mod stories;

pub use self::stories::Story;
pub use crate::workers::{Counts, Planted};

use crate::holders::Member;
use crate::plan::CopiesPlan;
use crate::suite::each_seed;
use crate::trace::stream;
use crate::workers::Machine;
use crate::{Outcome, claims};
use numax_claims::VoterList;
use numax_crdt::CopyCount;
use numax_cron::{Schedule, Zone};
use numax_jobs::QueueConfig;
use rand::RngExt;

/// Each planted bug, with the story that finds it.
pub const PLANTED: [(Planted, Story); 3] = [
    (Planted::RewriteJob, Story::Calm),
    (Planted::FinishSeparately, Story::Calm),
    (Planted::StartBeforeCatchUp, Story::Restarts),
];

/// Within so many seeds, each planted bug must be found.
pub const WITHIN: u64 = 12;

/// The time in which the nodes of a new cluster hear each other's announcements, in milliseconds.
const STARTUP_MS: u64 = 15_000;

/// The first seed with which a story breaks the invariant `jobs` because of a planted bug, and what it has found.
#[must_use]
pub fn find(bug: Planted, story: Story, first_seed: u64) -> Option<(u64, String)> {
    (first_seed..first_seed + WITHIN).find_map(|seed| {
        let found =
            run(seed, story, Some(bug)).1.violations.into_iter().next().filter(|it| it.kind == "jobs")?;
        run(seed, story, None).1.violations.is_empty().then_some((seed, found.detail))
    })
}

/// Runs one story with one seed.
#[must_use]
pub fn run(seed: u64, story: Story, planted: Option<Planted>) -> (Counts, Outcome) {
    let rng = &mut stream(seed, u64::MAX, 2);
    let is_random = story == Story::Random;
    let mut plan = claims::plan(seed, is_random, rng);
    if story.is_script() || rng.random_bool(0.5) {
        plan.nodes.iter_mut().for_each(|node| node.skew = rng.random_range(-50..50));
    }
    // A ring needs all its nodes from the start.
    if is_random && plan.open && rng.random_bool(0.3) {
        plan.nodes.last_mut().into_iter().for_each(|node| node.start = None);
    }
    plan.copies =
        (!story.is_script() && rng.random_bool(0.3)).then_some(CopiesPlan { count: 2, synced: false });
    let (mut world, mut voters) = claims::with_voters(&plan, is_random, rng);
    let has_voters = match story {
        Story::Minority => true,
        Story::ReturningHome | Story::RestoredHome => false,
        _ => rng.random_bool(0.5),
    };
    if !has_voters {
        (world.owners.machines, voters) = (Vec::new(), VoterList::default());
    }
    world.holders.machines.resize_with(plan.nodes.len(), Member::default);
    world.workers.machines.resize_with(plan.nodes.len(), Machine::default);
    world.workers.planted = planted;
    let copies = CopyCount::Nodes(plan.copies.map_or(1, |copies| copies.count));
    let work =
        QueueConfig { attempts: 3, concurrency: rng.random_range(2..=6), copies, ..QueueConfig::default() };
    world.workers.queues.insert(guests::WORK.to_owned(), work.clone());
    if story == Story::Downtime || (!story.is_script() && rng.random_bool(0.6)) {
        let schedule = Schedule::parse("* * * * *", Zone::default()).ok();
        world.workers.queues.insert(stories::SCHEDULED.to_owned(), QueueConfig { schedule, ..work });
    }
    world.wait(STARTUP_MS);
    if has_voters {
        world.wait_for_voters();
    }
    story.tell(&mut world, &voters, rng);
    world.check_jobs_recover(&voters);
    let counts = world.workers.counts;
    world.calm_down();
    (counts, world.finish())
}

/// Runs one story with each seed, or else all stories and the search for the planted bugs. Prints the results, and returns whether
/// all are good.
#[must_use]
pub fn run_all(only: Option<Story>, first_seed: u64, seeds: u64, threads: usize, is_verbose: bool) -> bool {
    let mut is_good = true;
    for (name, story) in Story::ALL.into_iter().filter(|(_, story)| only.is_none_or(|only| only == *story)) {
        let mut runs = 0;
        let mut repeats = 0;
        let mut broken = 0;
        let done = |(counts, Outcome { seed, violations, .. }): (Counts, Outcome)| {
            if is_verbose {
                println!("{name}, seed {seed}: {counts:?}");
            }
            if let Some(it) = violations.first() {
                println!("{name}, seed {seed} is broken at {} ms, {}: {}", it.at, it.kind, it.detail);
                println!(
                    "  repeat: cargo xtask sim --scenario jobs --story {name} --seeds 1 --first-seed {seed}"
                );
                broken += 1;
            }
            (runs, repeats) = (runs + counts.done, repeats + counts.repeats);
            true
        };
        each_seed(first_seed, seeds, threads, |seed| run(seed, story, None), done);
        println!("{name}: {runs} successful runs, {repeats} repeats, {broken} seeds broken");
        is_good &= broken == 0;
    }
    for (bug, story) in PLANTED.into_iter().filter(|_| only.is_none()) {
        let found = find(bug, story, first_seed);
        is_good &= found.is_some();
        match found {
            Some((seed, detail)) => println!("{bug:?}: found by seed {seed}: {detail}"),
            None => println!("{bug:?}: NOT found"),
        }
    }
    is_good
}
