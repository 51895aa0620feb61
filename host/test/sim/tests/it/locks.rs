//! Cluster locks: turns are serial, nothing confirmed is lost, every name becomes free, and planted bugs are found.

use numax_sim::locks::{Counts, PLANTED, Story, WITHIN, find, run};

fn run_clean(seed: u64, story: Story) -> Counts {
    let (counts, outcome) = run(seed, story, None);
    assert!(outcome.violations.is_empty(), "{story:?}, seed {seed}: {:?}", outcome.violations);
    counts
}

#[test]
fn random_faults_never_repeat_a_number_or_lose_a_confirmed_turn() {
    let counts = Vec::from_iter((1..=8).map(|seed| run_clean(seed, Story::Random)));
    let is_eventful = |it: &Counts| [it.writes, it.reads, it.refused, it.takeovers].iter().all(|n| *n > 0);
    assert!(counts.iter().any(is_eventful), "{counts:?}");
    assert!(counts.iter().any(|it| it.unconfirmed + it.void > 0), "{counts:?}");
}

#[test]
fn the_scripted_faults_are_survived() {
    for (name, story) in Story::ALL.into_iter().filter(|(_, story)| *story != Story::Random) {
        let counts = run_clean(1, story);
        let has_happened = match story {
            Story::Calm | Story::Crowd | Story::Flapping | Story::ReturningVoter => counts.writes > 0,
            Story::OppositeOrders => counts.refused > 0,
            Story::ReturningHolder => counts.void > 0,
            _ => counts.takeovers > 0,
        };
        assert!(has_happened, "{name}: {counts:?}");
    }
}

#[test]
fn the_same_seed_is_the_same_run() {
    let first = run(1, Story::Random, None);
    assert_eq!(first, run(1, Story::Random, None));
    assert_ne!(first.1.trace, run(2, Story::Random, None).1.trace);
}

#[test]
fn planted_bugs_are_found() {
    let missed = Vec::from_iter(PLANTED.into_iter().filter(|(bug, story)| find(*bug, *story, 1).is_none()));
    assert!(missed.is_empty(), "not found within {WITHIN} seeds: {missed:?}");
}
