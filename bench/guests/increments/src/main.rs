//! Increments counters in the way that `BENCH_MODE` names, `BENCH_COUNT` times, and prints the nanoseconds that took,
//! the last commit included.

use numax::Counter;
use std::error::Error;
use std::time::Instant;

/// A commit point that never waits: a deadline that has passed already.
fn commit() {
    wasip2::clocks::monotonic_clock::subscribe_instant(0).block();
}

fn main() -> Result<(), Box<dyn Error>> {
    let mode = std::env::var("BENCH_MODE")?;
    let count: u64 = std::env::var("BENCH_COUNT")?.parse()?;
    let start = Instant::now();
    match mode.as_str() {
        "one-turn" => {
            let counter = Counter("bench:one");
            for _ in 0..count {
                counter.increment(1)?;
            }
        }
        "commit-each" => {
            let counter = Counter("bench:each");
            for _ in 0..count {
                counter.increment(1)?;
                commit();
            }
        }
        "spread" => {
            let keys: Vec<_> = (0..10_000).map(|key| format!("bench:{key}")).collect();
            for round in 0..count {
                let place = usize::try_from(round)? % keys.len();
                Counter(&keys[place]).increment(1)?;
                if place + 1 == keys.len() {
                    commit();
                }
            }
        }
        "distinct" => {
            for key in 0..count {
                Counter(&format!("bench:{key}")).increment(1)?;
                if key % 10_000 == 0 {
                    commit();
                }
            }
        }
        "nothing" => return Ok(()),
        other => return Err(format!("no mode {other}").into()),
    }
    commit();
    println!("{}", start.elapsed().as_nanos());
    Ok(())
}
