//! The simulator itself: seeds are runs, good code is clean, planted bugs are found, broken runs become small.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod claims;
mod jobs;
mod locks;

use numax_sim::overload::Overload;
use numax_sim::scale::Scale;
use numax_sim::shrink::{Budget, shrink};
use numax_sim::suite::{self, PLANTED};
use numax_sim::{Bug, Plan, Scenario, members, run, run_with};
use std::path::Path;

/// Bugs that take more seeds than this are looked for by `cargo xtask sim --planted` alone. All have a schedule.
const SLOW: u64 = 40;

#[test]
fn the_same_seed_is_the_same_run() {
    // A week takes ten seconds, and runs no other code.
    for (name, scenario) in Scenario::ALL.into_iter().filter(|(_, scenario)| *scenario != Scenario::Week) {
        for seed in 1..=2 {
            let plan = Plan::new(seed, scenario, None);
            assert_eq!(run(&plan), run(&plan), "{name}, seed {seed}");
        }
    }
    let trace = |seed| run(&Plan::new(seed, Scenario::Calm, Some(3))).trace;
    assert_ne!(trace(1), trace(2));
}

#[test]
fn some_seeds_of_each_scenario_are_clean() {
    for (name, scenario) in Scenario::ALL {
        let seeds = match scenario {
            Scenario::Mix => 16,
            Scenario::Week => 2,
            _ => 4,
        };
        for seed in 1..=seeds {
            let outcome = run(&Plan::new(seed, scenario, None));
            assert!(outcome.violations.is_empty(), "{name}, seed {seed}: {:?}", outcome.violations);
            assert!(
                outcome.stats.acknowledged > 0 && outcome.events > 100,
                "{name}, seed {seed}: nothing happened"
            );
            assert_eq!(outcome.stats.confirmed > 0, scenario == Scenario::Copies, "{name}, seed {seed}");
            assert_eq!(outcome.stats.delivered > 0, scenario == Scenario::Flow, "{name}, seed {seed}");
            if scenario == Scenario::Week {
                let stats = outcome.stats;
                assert!(stats.simulated_ms >= 7 * 86_400_000 && stats.transfers > 0, "{seed}: {stats}");
            }
        }
    }
}

#[test]
fn members_find_out_who_is_there_in_any_weather() {
    for (name, weather) in members::Weather::ALL {
        let figures = members::run(20, weather, 1, 1);
        assert!(figures.good(weather), "loss {name}: {figures:?}");
        assert_eq!(figures, members::run(20, weather, 1, 1), "loss {name}: the same seed is the same run");
    }
}

#[test]
fn a_cluster_heals_in_time_and_sends_each_batch_about_once() {
    for (name, scale) in &Scale::ALL[..2] {
        let (figures, outcome) = Scale { nodes: 16, ..*scale }.run(1);
        assert!(outcome.violations.is_empty(), "{name}: {:?}", outcome.violations);
        // Without trees there are four copies. What new links cost weighs more among few nodes than the limits allow.
        assert!(figures.healed_ms < scale.limits().healed_ms && figures.copies < 1.6, "{name}: {figures}");
    }
}

#[test]
fn adaptive_fanout_sends_less_under_overload() {
    let [(fixed, first), (adaptive, second)] = Overload { nodes: 12, ..Overload::ALL[0].1 }.compare(1);
    assert!(first.violations.is_empty() && second.violations.is_empty(), "{first:?}, {second:?}");
    assert!(fixed.shed == 0 && adaptive.bytes < fixed.bytes * 9 / 10, "fixed {fixed}; adaptive {adaptive}");
}

#[test]
fn a_log_that_outgrows_its_budget_in_a_week_is_found() {
    let outcome = run_with(&Plan::new(1, Scenario::Week, Some(3)), Some(Bug::NoTrim));
    assert_eq!(outcome.violations.first().map(|violation| violation.kind), Some("budget"));
}

#[test]
fn planted_bugs_are_found() {
    for planted in PLANTED.into_iter().filter(|planted| planted.within <= SLOW) {
        assert!(
            suite::find(planted, 1).is_some(),
            "{} was not found within {}",
            planted.name,
            planted.within
        );
    }
}

#[test]
fn what_was_found_once_is_found_again_and_what_was_mended_stays_mended() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
    let corpus = suite::corpus(&folder).unwrap();
    let wrong = |(name, text): &(String, String)| {
        assert!(text.starts_with("# "), "{name} does not say what it found");
        Some(format!("{name}: {}", suite::replay(text).err()?))
    };
    let wrong: Vec<String> = corpus.iter().filter_map(wrong).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
    for planted in PLANTED {
        let name = format!("\"bug\":\"{}\"", planted.name);
        assert!(corpus.iter().any(|(_, text)| text.contains(&name)), "no schedule finds {}", planted.name);
    }
}

#[test]
fn a_broken_run_becomes_small() {
    let planted = suite::planted_bug("no-causality").unwrap();
    let sizes = |seed| {
        let plan = Plan::new(seed, planted.scenario, None);
        let shrunk = shrink(&plan, Some(planted.bug), Budget { runs: 400 })?;
        assert_eq!(run_with(&shrunk.plan, Some(planted.bug)), shrunk.outcome);
        assert!(run(&shrunk.plan).violations.is_empty());
        assert!(shrink(&plan, None, Budget::default()).is_none(), "nothing is wrong with it");
        Some((plan.entries.len(), shrunk.plan.entries.len()))
    };
    let sizes: Vec<_> = (1..40).filter_map(sizes).take(3).collect();
    // Shrinking finds a local minimum, which is large now and then.
    let small = sizes.iter().filter(|(before, after)| after * 10 < *before && *after < 20);
    assert!(small.count() >= 2, "entries before and after: {sizes:?}");
}

#[test]
fn a_crash_at_any_storage_operation_is_survived() {
    let (runs, broken) = suite::every_operation(1);
    assert!(runs > 100, "{runs} runs");
    assert!(broken.is_empty(), "{}: {:?}", broken[0].0, broken[0].1.violations);
}
