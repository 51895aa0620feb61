//! Membership alone, for hours: `numax_swim` on lossy lines among nodes that stand still now and then.
//!
//! Each run begins with nodes that know only the first, then watches an hour in which no node fails, then lets one crash
//! and return, and then cuts the cluster in two for a minute. It has a network of its own, which knows streams and when they
//! end, not what they carry.

mod figures;
mod lines;
mod world;

pub use figures::Figures;
pub use lines::Weather;
pub use world::run;

use crate::suite::each_seed;

/// Runs each sort of weather with each seed and prints the worst of each as soon as it is known, and says whether the bars hold.
#[must_use]
pub fn run_all(nodes: usize, first_seed: u64, seeds: u64, minutes: u64, threads: usize) -> bool {
    println!("{nodes} nodes, {seeds} seeds, {minutes} minutes each; times are the worst, in seconds");
    println!(
        "{:12}{:>8}{:>8}{:>12}{:>8}{:>8}{:>8}{:>8}{:>8}{:>8}",
        "loss", "hours", "dead", "accused/h", "joined", "crash", "back", "halves", "links", "B/s"
    );
    let seconds = |ms: Option<u64>| ms.map_or("never".into(), |ms| format!("{:.1}", ms as f64 / 1e3));
    let mut good = true;
    for (name, weather) in Weather::ALL {
        let mut figures = Figures::default();
        let add = |more| {
            figures.add(&more);
            true
        };
        each_seed(first_seed, seeds, threads, |seed| run(nodes, weather, seed, minutes), add);
        println!(
            "{name:12}{:>8.1}{:>8}{:>12.0}{:>8}{:>8}{:>8}{:>8}{:>8.1}{:>8}",
            figures.hours(),
            figures.falsely_dead,
            figures.accused as f64 / figures.hours(),
            seconds(figures.joined),
            seconds(figures.crash_known),
            seconds(figures.back),
            seconds(figures.whole_again),
            figures.links_each(),
            figures.bytes_each(),
        );
        good &= figures.good(weather);
    }
    println!("{}", if good { "all within their limits" } else { "NOT within the limits" });
    good
}
