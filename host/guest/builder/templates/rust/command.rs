//! Counts how often it has run, on all nodes together.
use numax::{Counter, Result};

const RUNS: Counter = Counter("my-app:runs");

fn main() -> Result {
    RUNS.increment(1)?;
    println!("run {} on all nodes", RUNS.get()?);
    Ok(())
}

#[test]
fn a_run_is_counted() {
    main().unwrap();
    assert_eq!(RUNS.get(), Ok(1));
}
