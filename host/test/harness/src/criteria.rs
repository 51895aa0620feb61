//! The results that fail a benchmark, and with it the release check. A missing measurement fails too.

use anyhow::{Result, ensure};

/// An edit in the todo example must show in another browser sooner than this.
const TODO_DELAY_MS: f64 = 500.0;

/// The most that a malicious module may multiply the p99 of its neighbours by.
const NEIGHBOUR_RATIO: f64 = 2.0;

/// Decides on the median delay of an edit in the todo example.
pub fn todo_delay(median_ms: f64) -> Result<()> {
    ensure!(
        (0.0..TODO_DELAY_MS).contains(&median_ms),
        "the median delay of a todo edit is {median_ms} ms, but must be under {TODO_DELAY_MS} ms; \
         if the machine was busy, repeat the benchmark"
    );
    Ok(())
}

/// Decides on the neighbours' p99 during each attack, given as a name and a ratio to the p99 before it.
pub fn neighbours(ratios: &[(&str, f64)]) -> Result<()> {
    ensure!(!ratios.is_empty(), "no attack was measured");
    let is_within = |ratio: f64| ratio > 0.0 && ratio <= NEIGHBOUR_RATIO;
    let failed = ratios.iter().filter(|(_, ratio)| !is_within(*ratio));
    let failed = String::from_iter(failed.map(|(name, ratio)| format!("\n  {name}: {ratio:.2} times")));
    ensure!(
        failed.is_empty(),
        "the neighbours' p99 must stay within {NEIGHBOUR_RATIO} times; if the machine was busy, repeat the benchmark{failed}"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_todo_edit_must_take_under_half_a_second() {
        for (median_ms, passes) in
            [(0.0, true), (499.5, true), (500.0, false), (-1.0, false), (f64::NAN, false)]
        {
            assert_eq!(todo_delay(median_ms).is_ok(), passes, "{median_ms}");
        }
    }

    #[test]
    fn one_attack_beyond_twice_the_p99_fails_and_is_named() {
        neighbours(&[("loop", 0.9), ("flood", 2.0)]).unwrap();
        for ratio in [2.01, 0.0, f64::INFINITY, f64::NAN] {
            let error = neighbours(&[("loop", 0.9), ("flood", ratio)]).unwrap_err().to_string();
            assert!(error.contains("flood") && !error.contains("loop"), "{error}");
        }
        assert!(neighbours(&[]).is_err());
    }
}
