//! Cluster locks on whole simulated nodes, with the real protocols and datastores.
//!
//! - `locks`: increments under one name never repeat a number, and nothing that a confirmed turn wrote or saw is lost.
//! - `progress`: once the faults end, every name becomes free, a turn succeeds on every node, and no lock row remains.

mod faults;
mod host;
mod random;
mod stories;
mod turns;

pub use self::stories::Story;
pub use crate::holders::Counts;
pub use numax_locks::Planted;

use crate::holders::Member;
use crate::suite::each_seed;
use crate::trace::stream;
use crate::{Outcome, claims};
use rand::RngExt;

/// Each planted bug, with the story that finds it.
pub const PLANTED: [(Planted, Story); 7] = [
    (Planted::ReleaseBeforeBatch, Story::SlowTurn),
    (Planted::ReplicateBeforeSync, Story::PowerCut),
    (Planted::RestoreKeepsLineage, Story::RestoredHolder),
    (Planted::RecoverWithMajority, Story::RetiredHolder),
    (Planted::ReadsSkipConfirmation, Story::Reader),
    (Planted::FreeWhenDead, Story::CutOffHolder),
    (Planted::UnsyncedConfirmation, Story::Blackout),
];

/// Within so many seeds, each planted bug must be found.
pub const WITHIN: u64 = 12;

/// The first seed with which a story breaks the invariant `locks` because of a planted bug.
#[must_use]
pub fn find(bug: Planted, story: Story, first_seed: u64) -> Option<u64> {
    let is_found =
        |seed: &u64| run(*seed, story, Some(bug)).1.violations.first().is_some_and(|it| it.kind == "locks");
    (first_seed..first_seed + WITHIN).find(is_found)
}

/// Runs one story with one seed.
#[must_use]
pub fn run(seed: u64, story: Story, planted: Option<Planted>) -> (Counts, Outcome) {
    let rng = &mut stream(seed, u64::MAX, 1);
    let is_random = story == Story::Random;
    let mut plan = claims::plan(seed, is_random, rng);
    // The last node joins later, so that older snapshots do not know it. A ring needs it from the start.
    if is_random && plan.open && rng.random_bool(0.3) {
        plan.nodes.last_mut().into_iter().for_each(|node| node.start = None);
    }
    let (mut world, voters) = claims::with_voters(&plan, is_random, rng);
    world.holders.machines.resize_with(plan.nodes.len(), Member::default);
    world.holders.planted = planted;
    world.wait_for_voters();
    world.wait_until_all_are_known();
    let voters = story.tell(&mut world, voters, rng);
    world.check_locks_recover(&voters);
    let counts = world.holders.counts;
    world.calm_down();
    (counts, world.finish())
}

/// Runs one story with each seed, or else all stories and the search for the planted bugs. Prints the results, and returns whether
/// all are good.
#[must_use]
pub fn run_all(only: Option<Story>, first_seed: u64, seeds: u64, threads: usize, is_verbose: bool) -> bool {
    let mut is_good = true;
    for (name, story) in Story::ALL.into_iter().filter(|(_, story)| only.is_none_or(|only| only == *story)) {
        let mut confirmed = 0;
        let mut recovered = 0;
        let mut broken = 0;
        let done = |(counts, outcome): (Counts, Outcome)| {
            if is_verbose {
                println!("{name}, seed {}: {counts:?}", outcome.seed);
            }
            if let Some(it) = outcome.violations.first() {
                println!(
                    "{name}, seed {} is broken at {} ms, {}: {}",
                    outcome.seed, it.at, it.kind, it.detail
                );
                println!(
                    "  repeat: cargo xtask sim --scenario locks --story {name} --seeds 1 --first-seed {}",
                    outcome.seed
                );
                broken += 1;
            }
            (confirmed, recovered) = (confirmed + counts.writes + counts.reads, recovered + counts.recovered);
            true
        };
        each_seed(first_seed, seeds, threads, |seed| run(seed, story, None), done);
        println!("{name}: {confirmed} turns confirmed, {recovered} locks recovered, {broken} seeds broken");
        is_good &= broken == 0;
    }
    for (bug, story) in PLANTED.into_iter().filter(|_| only.is_none()) {
        let found = find(bug, story, first_seed);
        let result = found.map_or_else(|| "NOT found".to_owned(), |seed| format!("found by seed {seed}"));
        println!("{bug:?}: {result}");
        is_good &= found.is_some();
    }
    is_good
}
