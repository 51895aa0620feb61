//! Claims: no key gets two owners, claims work again after the faults, and planted bugs are found.

use numax_sim::claims::{PLANTED, Story, WITHIN, find, run};

#[test]
fn random_faults_never_give_a_key_two_owners() {
    let counts = Vec::from_iter((1..=8).map(|seed| {
        let (counts, outcome) = run(seed, Story::Random, None);
        assert!(outcome.violations.is_empty(), "seed {seed}: {:?}", outcome.violations);
        counts
    }));
    let is_eventful = |it: &numax_sim::claims::Counts| {
        [it.taken, it.unavailable, it.released, it.vetoes, it.expired].iter().all(|n| *n > 0)
    };
    assert!(counts.iter().any(|it| is_eventful(it) && it.seats > 5), "{counts:?}");
}

#[test]
fn the_scripted_faults_are_survived() {
    for (name, story) in Story::ALL.into_iter().filter(|(_, story)| *story != Story::Random) {
        for seed in 1..=2 {
            let (counts, outcome) = run(seed, story, None);
            assert!(outcome.violations.is_empty(), "{name}, seed {seed}: {:?}", outcome.violations);
            assert!(counts.won > 0 && counts.taken > 0, "{name}, seed {seed}: {counts:?}");
        }
    }
}

#[test]
fn the_same_seed_is_the_same_run() {
    assert_eq!(run(1, Story::Random, None), run(1, Story::Random, None));
}

#[test]
fn planted_bugs_are_found() {
    let missed = Vec::from_iter(PLANTED.into_iter().filter(|(bug, story)| find(*bug, *story, 1).is_none()));
    assert!(missed.is_empty(), "not found within {WITHIN} seeds: {missed:?}");
}
