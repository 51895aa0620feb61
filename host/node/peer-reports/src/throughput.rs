//! An hour of throughput and latency, derived from the meters every five seconds.

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use numax_api_types::format::now_ms;
use numax_api_types::views::{Percentiles, SAMPLE_SECONDS, Sample};
use numax_metrics::Histogram;
use numax_replica::{AppliedMeters, Replica};
use numax_runtime::Module;

const MAX_SAMPLES: usize = (3600 / SAMPLE_SECONDS) as usize;

/// The samples of the last hour.
pub struct Throughput {
    /// When the node started, in Unix milliseconds.
    pub started_ms: u64,
    state: Mutex<State>,
}

struct State {
    samples: VecDeque<Sample>,
    rates: BTreeMap<String, ModuleRates>,
    sampled: Instant,
    totals: Totals,
}

/// A module's load during the latest sample.
#[derive(Clone, Copy, Default)]
pub struct ModuleRates {
    /// HTTP responses per second.
    pub requests_per_s: f64,
    /// Its share of one core.
    pub cpu_share: f64,
}

/// The meters at one moment.
#[derive(Default)]
pub struct Totals {
    local_ops: u64,
    remote_ops: u64,
    commit: Histogram,
    replication: Histogram,
    modules: BTreeMap<String, ModuleTotals>,
}

#[derive(Default)]
struct ModuleTotals {
    requests: u64,
    errors: u64,
    cpu: Duration,
    latency: Histogram,
}

impl Totals {
    /// Reads the meters of a replica and of modules.
    pub fn read(replica: Option<&Replica>, modules: impl Iterator<Item = Module>) -> Self {
        let of_module = |module: Module| {
            let counters = module.grant().counters();
            let latency = module.grant().latency().clone();
            let requests = counters.answers.iter().sum();
            let errors = counters.answers[4];
            (module.name().to_owned(), ModuleTotals { requests, errors, cpu: counters.cpu, latency })
        };
        let modules = modules.map(of_module).collect();
        let Some(meters) = replica.map(Replica::meters) else { return Self { modules, ..Self::default() } };
        let ops = |source: &AppliedMeters| source.changes.iter().map(|family| family.get()).sum();
        Self {
            local_ops: ops(&meters.local),
            remote_ops: ops(&meters.remote),
            commit: meters.commit.clone(),
            replication: meters.replication_delay.clone(),
            modules,
        }
    }
}

impl Default for Throughput {
    fn default() -> Self {
        let state = State {
            samples: VecDeque::new(),
            rates: BTreeMap::new(),
            sampled: Instant::now(),
            totals: Totals::default(),
        };
        Self { started_ms: now_ms(), state: Mutex::new(state) }
    }
}

impl Throughput {
    /// Adds the sample for the time since the last call. `is_listed` says whether a module still exists.
    pub fn record(&self, mut now: Totals, is_listed: impl Fn(&str) -> bool) {
        let State { samples, rates, sampled, totals: before } = &mut *self.state.lock();
        let seconds = std::mem::replace(sampled, Instant::now()).elapsed().as_secs_f64().max(1e-3);
        let rate = |now: u64, before: u64| now.saturating_sub(before) as f64 / seconds;
        let mut sample = Sample {
            time_ms: now_ms(),
            local_ops_per_s: rate(now.local_ops, before.local_ops),
            remote_ops_per_s: rate(now.remote_ops, before.remote_ops),
            commit: percentiles(&[(&now.commit, &before.commit)]),
            replication: percentiles(&[(&now.replication, &before.replication)]),
            ..Sample::default()
        };
        let zero = ModuleTotals::default();
        let mut latencies = Vec::new();
        rates.clear();
        for (name, now) in &now.modules {
            let before = before.modules.get(name).unwrap_or(&zero);
            let requests_per_s = rate(now.requests, before.requests);
            let cpu_share = now.cpu.saturating_sub(before.cpu).as_secs_f64() / seconds;
            rates.insert(name.clone(), ModuleRates { requests_per_s, cpu_share });
            sample.requests_per_s += requests_per_s;
            sample.errors_per_s += rate(now.errors, before.errors);
            latencies.push((&now.latency, &before.latency));
        }
        sample.http = percentiles(&latencies);
        if samples.len() == MAX_SAMPLES {
            samples.pop_front();
        }
        samples.push_back(sample);
        // A module that is restarting continues its counters afterwards.
        for (name, totals) in
            std::mem::take(&mut before.modules).into_iter().filter(|(name, _)| is_listed(name))
        {
            now.modules.entry(name).or_insert(totals);
        }
        *before = now;
    }

    /// The newest samples, oldest first.
    pub fn last(&self, limit: usize) -> Vec<Sample> {
        let samples = &self.state.lock().samples;
        samples.range(samples.len().saturating_sub(limit)..).copied().collect()
    }

    /// Zero for a module without a sample.
    pub fn rates_of(&self, module: &str) -> ModuleRates {
        self.state.lock().rates.get(module).copied().unwrap_or_default()
    }
}

/// The percentiles of what histograms have gained since their earlier copies.
fn percentiles(histograms: &[(&Histogram, &Histogram)]) -> Option<Percentiles> {
    let mut cumulative = BTreeMap::<Duration, u64>::new();
    let mut total = 0;
    for (now, before) in histograms {
        total += now.count().saturating_sub(before.count());
        for ((bound, now), (_, before)) in now.cumulative().zip(before.cumulative()) {
            *cumulative.entry(bound).or_default() += now.saturating_sub(before);
        }
    }
    let quantile = |share: f64| {
        let rank = share * total as f64;
        let mut lower = 0.0;
        let mut below = 0.0;
        for (bound, count) in &cumulative {
            let upper = bound.as_micros() as f64;
            let count = *count as f64;
            if count >= rank {
                return (lower + (upper - lower) * (rank - below) / (count - below)) as u64;
            }
            (lower, below) = (upper, count);
        }
        lower as u64
    };
    (total > 0).then(|| Percentiles { p50_us: quantile(0.5), p95_us: quantile(0.95), p99_us: quantile(0.99) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_cover_only_the_interval() {
        let before = Histogram::default();
        before.record_many(Duration::from_secs(1), 1000);
        let now = before.clone();
        assert_eq!(percentiles(&[(&now, &before)]), None);
        for (ms, count) in [(1, 90), (10, 8), (60_000, 2)] {
            now.record_many(Duration::from_millis(ms), count);
        }
        let expected = Percentiles { p50_us: 815, p95_us: 13_631, p99_us: 8_589_934 };
        assert_eq!(percentiles(&[(&now, &before)]), Some(expected));
    }

    #[test]
    fn only_an_hour_is_kept() {
        let throughput = Throughput::default();
        (0..800).for_each(|_| throughput.record(Totals::default(), |_| true));
        throughput.record(Totals { local_ops: 5, ..Totals::default() }, |_| true);
        assert_eq!(throughput.last(usize::MAX).len(), 720);
        assert!(throughput.last(1)[0].local_ops_per_s > 0.0);
    }
}
