//! Jobs: none is lost, only faults make one run twice, no row remains, and planted bugs are found.

use numax_sim::jobs::{Counts, PLANTED, Story, WITHIN, find, run};

fn run_clean(seed: u64, story: Story) -> Counts {
    let (counts, outcome) = run(seed, story, None);
    assert!(outcome.violations.is_empty(), "{story:?}, seed {seed}: {:?}", outcome.violations);
    counts
}

fn has_every_kind_of_job(it: &Counts) -> bool {
    [it.done, it.refused, it.cancelled, it.retried, it.postponed, it.failed, it.occurrences]
        .iter()
        .all(|n| *n > 0)
}

#[test]
fn without_faults_each_job_runs_once() {
    let counts = Vec::from_iter((1..=7).map(|seed| run_clean(seed, Story::Calm)));
    assert!(counts.iter().any(has_every_kind_of_job), "{counts:?}");
    assert!(counts.iter().all(|it| it.repeats == 0 && it.takeovers == 0), "{counts:?}");
}

/// In these seeds, two nodes enqueue one key at once, and a third moves the job while it finishes.
#[test]
fn a_moved_job_survives_the_removal_of_a_duplicate() {
    assert!(run_clean(20, Story::Calm).cancelled > 0);
    assert!(run_clean(428, Story::Random).cancelled > 0);
}

#[test]
fn random_faults_lose_no_job_and_leave_no_row() {
    for (story, seeds) in [(Story::Random, 12), (Story::Restarts, 7)] {
        let counts = Vec::from_iter((1..=seeds).map(|seed| run_clean(seed, story)));
        let is_eventful = |it: &Counts| has_every_kind_of_job(it) && it.takeovers > 0 && it.repeats > 0;
        assert!(counts.iter().any(is_eventful), "{story:?}: {counts:?}");
    }
}

#[test]
fn the_scripted_faults_repeat_no_job() {
    for story in [Story::ReturningHome, Story::Minority, Story::RestoredHome, Story::Downtime] {
        for seed in 1..=2 {
            let counts = run_clean(seed, story);
            assert!(counts.done > 0 && counts.repeats == 0, "{story:?}, seed {seed}: {counts:?}");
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
