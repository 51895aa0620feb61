//! Decides from paired measurements whether a metric has regressed.

use crate::statistics::{CONFIDENCE, median, median_interval};
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

/// What sort of quantity a metric is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Instructions,
    Latency,
    Throughput,
    Memory,
}

impl Kind {
    /// The largest cost ratio that is accepted.
    fn max_ratio(self) -> f64 {
        match self {
            // Their medians vary by about 1 %, so both an empty change and a slowdown of 6 % are far from this limit.
            Self::Instructions => 1.03,
            Self::Latency | Self::Throughput | Self::Memory => 1.05,
        }
    }
}

/// Something that the gate measures.
#[derive(Clone, Copy)]
pub struct Metric {
    pub name: &'static str,
    pub unit: &'static str,
    pub higher_is_better: bool,
    pub kind: Kind,
}

/// What the measurements say about a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The interval rules out a regression beyond the limit.
    Passed,
    /// The measurements are too noisy for either of the other verdicts.
    Inconclusive,
    /// The median is beyond the limit, and the interval rules out that nothing changed.
    Regressed,
}

impl Verdict {
    pub fn name(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Inconclusive => "inconclusive",
            Self::Regressed => "regressed",
        }
    }
}

/// One metric of two programs.
pub struct Comparison {
    pub metric: Metric,
    base: Vec<f64>,
    new: Vec<f64>,
    /// The median of the pairs' cost ratios. Above 1, the new program is worse.
    ratio: f64,
    interval: (f64, f64),
}

impl Comparison {
    /// Compares runs of two programs. Values with the same index were measured one after the other.
    pub fn new(metric: Metric, base: Vec<f64>, new: Vec<f64>) -> Result<Self> {
        let is_valid = base.iter().chain(&new).all(|value| value.is_finite() && *value > 0.0);
        ensure!(is_valid, "{} was not measured in every run: {base:?} and {new:?}", metric.name);
        let cost_ratio =
            |(base, new): (&f64, &f64)| if metric.higher_is_better { base / new } else { new / base };
        let ratios: Vec<f64> = base.iter().zip(&new).map(cost_ratio).collect();
        let interval = median_interval(&ratios).context("a comparison needs at least 8 pairs")?;
        Ok(Self { metric, base, new, ratio: median(&ratios), interval })
    }

    /// The samples of the base and of the new program.
    pub fn samples(&self) -> [&[f64]; 2] {
        [&self.base, &self.new]
    }

    pub fn verdict(&self) -> Verdict {
        let (low, high) = self.interval;
        let limit = self.metric.kind.max_ratio();
        if self.ratio > limit && low > 1.0 {
            Verdict::Regressed
        } else if high > limit {
            Verdict::Inconclusive
        } else {
            Verdict::Passed
        }
    }

    /// Whether it keeps the gate from passing, without being a regression.
    fn is_undecided(&self) -> bool {
        self.metric.kind != Kind::Throughput && self.verdict() == Verdict::Inconclusive
    }

    /// The entry in the report, with every run.
    pub fn to_json(&self) -> Value {
        json!({
            "name": self.metric.name,
            "unit": self.metric.unit,
            "base": { "median": median(&self.base), "runs": self.base },
            "new": { "median": median(&self.new), "runs": self.new },
            "cost_ratio": self.ratio,
            "interval": self.interval,
            "limit": self.metric.kind.max_ratio(),
            "confidence": CONFIDENCE,
            "verdict": self.verdict().name(),
        })
    }
}

/// The verdict on a whole change. Instruction counts stand in for a noisy throughput, but not for latency or memory.
/// Without instruction counts, no change passes.
pub fn overall_verdict(comparisons: &[Comparison]) -> Verdict {
    let has_counts = comparisons.iter().any(|it| it.metric.kind == Kind::Instructions);
    if comparisons.iter().any(|it| it.verdict() == Verdict::Regressed) {
        Verdict::Regressed
    } else if !has_counts || comparisons.iter().any(Comparison::is_undecided) {
        Verdict::Inconclusive
    } else {
        Verdict::Passed
    }
}

/// Whether only a noisy latency or memory figure keeps these runs from a verdict.
pub fn needs_more_pairs(comparisons: &[Comparison]) -> bool {
    comparisons.iter().any(Comparison::is_undecided)
        && comparisons.iter().all(|it| it.verdict() != Verdict::Regressed)
}

/// Prints the comparisons as a table.
pub fn print_table(comparisons: &[Comparison]) {
    println!("{:<17}{:>10}{:>11}{:>11}{:>17}  verdict", "", "base", "new", "cost ratio", "99 % interval");
    for comparison @ Comparison { metric, base, new, ratio, interval: (low, high) } in comparisons {
        let name = format!("{}, {}", metric.name, metric.unit);
        let interval = format!("{low:.3} to {high:.3}");
        let base = median(base);
        let new = median(new);
        let verdict = comparison.verdict().name();
        println!("{name:<17}{base:>10.2}{new:>11.2}{ratio:>11.3}{interval:>17}  {verdict}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    const LATENCY: Metric =
        Metric { name: "latency", unit: "ms", higher_is_better: false, kind: Kind::Latency };
    const RATE: Metric =
        Metric { name: "rate", unit: "op/s", higher_is_better: true, kind: Kind::Throughput };

    /// How many of 1,000 gates end with `verdict` if the new program's values are `factor` times the base's. The
    /// machine's speed varies threefold between pairs, and by up to `noise` between the runs of a pair.
    fn count(verdict: Verdict, metric: Metric, factor: f64, noise: f64) -> usize {
        let mut random = Random::new(1);
        let mut vary = |spread: f64| 1.0 + spread * random.up_to(1_000_000) as f64 / 1e6;
        let mut gate = || {
            let pair = |_| {
                let machine = vary(2.0);
                (machine * vary(noise), factor * machine * vary(noise))
            };
            let (base, new) = (0..20).map(pair).unzip();
            Comparison::new(metric, base, new).unwrap().verdict()
        };
        (0..1000).filter(|_| gate() == verdict).count()
    }

    #[test]
    fn a_slowdown_of_ten_percent_fails() {
        assert_eq!(count(Verdict::Regressed, LATENCY, 1.1, 0.1), 1000);
        assert_eq!(count(Verdict::Regressed, RATE, 0.9, 0.1), 1000);
    }

    #[test]
    fn improvements_and_small_slowdowns_pass() {
        for (metric, factor) in [(LATENCY, 0.5), (LATENCY, 1.0), (LATENCY, 1.03), (RATE, 2.0)] {
            assert_eq!(count(Verdict::Passed, metric, factor, 0.01), 1000, "{} {factor}", metric.name);
        }
    }

    #[test]
    fn heavy_noise_is_inconclusive() {
        assert!(count(Verdict::Regressed, LATENCY, 1.0, 2.0) <= 5);
        assert!(count(Verdict::Inconclusive, LATENCY, 1.0, 2.0) > 950);
    }

    const SAME: [f64; 2] = [0.99, 1.01];
    const SLOWER: [f64; 2] = [1.05, 1.07];
    const NOISY: [f64; 2] = [0.8, 1.2];

    /// For each metric, 16 pairs that alternate between two cost ratios.
    fn compare(metrics: &[(Kind, [f64; 2])]) -> Vec<Comparison> {
        let compare = |(kind, ratios): &(Kind, [f64; 2])| {
            Comparison::new(Metric { kind: *kind, ..LATENCY }, vec![1.0; 16], ratios.repeat(8)).unwrap()
        };
        metrics.iter().map(compare).collect()
    }

    #[test]
    fn only_throughput_may_be_noisy_in_a_gate_that_passes() {
        use Kind::{Instructions, Latency, Memory, Throughput};
        for (metrics, verdict) in [
            (
                vec![(Instructions, SAME), (Latency, SAME), (Throughput, NOISY), (Memory, SAME)],
                Verdict::Passed,
            ),
            (
                vec![(Instructions, SAME), (Latency, NOISY), (Throughput, SAME), (Memory, SAME)],
                Verdict::Inconclusive,
            ),
            (vec![(Instructions, SAME), (Instructions, SLOWER), (Latency, NOISY)], Verdict::Regressed),
            (vec![(Instructions, SAME), (Throughput, SLOWER), (Memory, NOISY)], Verdict::Regressed),
            (vec![(Instructions, NOISY), (Latency, SAME)], Verdict::Inconclusive),
            (vec![(Instructions, SAME), (Memory, NOISY)], Verdict::Inconclusive),
            (vec![(Latency, SAME), (Memory, SAME)], Verdict::Inconclusive),
            (vec![(Latency, SLOWER)], Verdict::Regressed),
        ] {
            assert_eq!(overall_verdict(&compare(&metrics)), verdict);
        }
    }

    #[test]
    fn more_pairs_are_needed_only_while_there_is_no_verdict() {
        for (latency, throughput, is_needed) in
            [(NOISY, SAME, true), (SAME, NOISY, false), (NOISY, SLOWER, false)]
        {
            let comparisons = compare(&[(Kind::Latency, latency), (Kind::Throughput, throughput)]);
            assert_eq!(needs_more_pairs(&comparisons), is_needed);
        }
    }

    #[test]
    fn missing_measurements_are_an_error() {
        for new in [vec![f64::NAN; 8], vec![0.0; 8], vec![1.0; 7]] {
            assert!(Comparison::new(LATENCY, vec![1.0; 8], new).is_err());
        }
    }
}
