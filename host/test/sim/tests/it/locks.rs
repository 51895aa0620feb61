//! Cluster locks: no number repeats, nothing confirmed is lost, every name becomes free, and planted bugs are found.

use numax_sim::locks::{Counts, PLANTED, Story, WITHIN, find, run};

fn run_clean(seed: u64, story: Story) -> Counts {
    let (counts, outcome) = run(seed, story, None);
    assert!(outcome.violations.is_empty(), "{story:?}, seed {seed}: {:?}", outcome.violations);
    counts
}

#[test]
fn random_faults_never_repeat_a_number_or_lose_a_confirmed_turn() {
    let counts = Vec::from_iter((1..=16).map(|seed| run_clean(seed, Story::Random)));
    let is_eventful = |it: &Counts| {
        [it.writes, it.reads, it.refused, it.unconfirmed, it.recovered, it.retired].iter().all(|n| *n > 0)
    };
    assert!(counts.iter().any(is_eventful), "{counts:?}");
}

#[test]
fn the_scripted_faults_are_survived() {
    for (name, story) in Story::ALL.into_iter().filter(|(_, story)| *story != Story::Random) {
        for seed in 1..=2 {
            let counts = run_clean(seed, story);
            let has_happened = match story {
                Story::OppositeOrders | Story::CutOffHolder => counts.refused > 0,
                Story::RestoredHolder
                | Story::RetiredHolder
                | Story::ForgottenMember
                | Story::PassedBatch => counts.refused > 0 && counts.recovered > 0,
                _ => counts.writes > 0,
            };
            assert!(has_happened, "{name}, seed {seed}: {counts:?}");
            assert_eq!(counts.revived, u64::from(story == Story::RevivedTurn), "{name}, seed {seed}");
        }
    }
}

#[test]
fn the_same_seed_is_the_same_run() {
    assert_eq!(run(1, Story::Random, None), run(1, Story::Random, None));
    assert_ne!(run(1, Story::Random, None).1.trace, run(2, Story::Random, None).1.trace);
}

#[test]
fn planted_bugs_are_found() {
    let missed = Vec::from_iter(PLANTED.into_iter().filter(|(bug, story)| find(*bug, *story, 1).is_none()));
    assert!(missed.is_empty(), "not found within {WITHIN} seeds: {missed:?}");
}
