//! Cluster locks on whole simulated nodes, with the real protocols and datastores.
//!
//! - `locks`: the turns on a name are serial on every node, none that is confirmed or seen is lost, and a void one never takes effect.
//! - `takeover`: a failed node's names are free within 10 s, and no session is sealed without a fault of its node.
//! - `progress`: once the faults end, every name becomes free, a turn succeeds on every node, and no hold or proposal remains.

mod checks;
mod faults;
mod files;
mod host;
mod load;
mod random;
mod records;
mod scripts;
mod shares;
mod stories;
mod turns;

pub use self::stories::Story;
pub use crate::holders::{Counts, Planted, RuntimeBug};

use crate::holders::Member;
use crate::suite::each_seed;
use crate::trace::stream;
use crate::{Outcome, claims};
use numax_locks::Planted as LocksBug;
use numax_replica::Planted as CoreBug;
use rand::RngExt;

/// Each planted bug, with the story that finds it.
pub const PLANTED: [(Planted, Story); 25] = [
    (Planted::Runtime(RuntimeBug::AppliesAtOnce), Story::ReturningHolder),
    (Planted::Locks(LocksBug::IgnoresSeal), Story::ReturningHolder),
    (Planted::Locks(LocksBug::ReleasesAfterProposing), Story::StrandedProposal),
    (Planted::Locks(LocksBug::ReleasesAtTimeout), Story::StrandedProposal),
    (Planted::Runtime(RuntimeBug::MixesSessions), Story::LostName),
    (Planted::Core(CoreBug::ReusedNumber), Story::Crowd),
    (Planted::Locks(LocksBug::PublishesLaterProposals), Story::OneWay),
    (Planted::Runtime(RuntimeBug::ReadsWithoutLayer), Story::Crowd),
    (Planted::Core(CoreBug::ResolvedWithoutLayer), Story::Crowd),
    (Planted::Runtime(RuntimeBug::UnlockedReadsLayer), Story::ReturningHolder),
    (Planted::Runtime(RuntimeBug::ReaderRespondsAtOnce), Story::ReturningHolder),
    (Planted::Runtime(RuntimeBug::RollbackRespondsAtOnce), Story::ReturningHolder),
    (Planted::Locks(LocksBug::SealedReaderResponds), Story::ReturningHolder),
    (Planted::Locks(LocksBug::BallotOmitsProposals), Story::PowerCut),
    (Planted::Locks(LocksBug::JoinsOpenBallot), Story::OneWay),
    (Planted::Locks(LocksBug::UnsyncedConfirmation), Story::Blackout),
    (Planted::Locks(LocksBug::TakeoverWithoutSeal), Story::ReturningHolder),
    (Planted::Locks(LocksBug::TakeoverWithoutHeads), Story::OneWay),
    (Planted::Locks(LocksBug::TakeoverWithoutClaim), Story::ReturningHolder),
    (Planted::Locks(LocksBug::PublishesPastEnd), Story::ReturningHolder),
    (Planted::Locks(LocksBug::FreesBeforePublishing), Story::OneWay),
    (Planted::Locks(LocksBug::TakeoverNeedsWaiter), Story::Failover),
    (Planted::Locks(LocksBug::SuspectsWithoutMajority), Story::ReturningVoter),
    (Planted::Runtime(RuntimeBug::SweepsUndecided), Story::Files),
    (Planted::Runtime(RuntimeBug::CleansUpUndecided), Story::Files),
];

/// Within so many seeds, each planted bug must be found.
pub const WITHIN: u64 = 12;

/// The first seed with which a story breaks the invariant `locks` or `takeover` because of a planted bug, and what it has found.
#[must_use]
pub fn find(bug: Planted, story: Story, first_seed: u64) -> Option<(u64, String)> {
    (first_seed..first_seed + WITHIN).find_map(|seed| {
        let found = run(seed, story, Some(bug)).1.violations.into_iter().next()?;
        ["locks", "takeover"].contains(&found.kind).then_some((seed, found.detail))
    })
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
    if let Some(Planted::Core(bug)) = planted {
        world.config.planted = Some(bug);
    }
    world.wait_for_voters();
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
        let mut takeovers = 0;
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
            confirmed += counts.writes + counts.reads;
            takeovers += counts.takeovers;
            true
        };
        each_seed(first_seed, seeds, threads, |seed| run(seed, story, None), done);
        println!("{name}: {confirmed} turns confirmed, {takeovers} takeovers, {broken} seeds broken");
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
