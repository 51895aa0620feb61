//! Counters and histograms that hot paths update without a lock. A clone is a copy of the current values.

#![forbid(unsafe_code)]

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// A number that only grows.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Adds to the counter.
    pub fn add(&self, amount: u64) {
        self.0.fetch_add(amount, Relaxed);
    }

    /// The current value.
    pub fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

impl Clone for Counter {
    fn clone(&self) -> Self {
        Self(self.get().into())
    }
}

/// The upper bound of the first bucket is 2 to this power, in nanoseconds.
const FIRST_POWER: usize = 16;

/// Buckets with an upper bound. One more holds all longer durations.
const BOUNDED: usize = 18;

/// Counts durations in buckets whose bounds double from 66 µs to 8.6 s.
#[derive(Debug, Default, Clone)]
pub struct Histogram {
    buckets: [Counter; BOUNDED + 1],
    /// In nanoseconds, one catch-up with a million day-old batches would overflow it.
    sum_us: Counter,
}

impl Histogram {
    /// Records one duration.
    pub fn record(&self, duration: Duration) {
        self.record_many(duration, 1);
    }

    /// Records the same duration `count` times.
    pub fn record_many(&self, duration: Duration, count: u64) {
        let power = duration.as_nanos().next_power_of_two().ilog2() as usize;
        self.buckets[power.saturating_sub(FIRST_POWER).min(BOUNDED)].add(count);
        self.sum_us.add(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX).saturating_mul(count));
    }

    /// Each upper bound with the number of durations that do not exceed it.
    pub fn cumulative(&self) -> impl Iterator<Item = (Duration, u64)> {
        self.buckets.iter().take(BOUNDED).zip(FIRST_POWER..).scan(0, |total, (bucket, power)| {
            *total += bucket.get();
            Some((Duration::from_nanos(1 << power), *total))
        })
    }

    /// How many durations were recorded.
    pub fn count(&self) -> u64 {
        self.buckets.iter().map(Counter::get).sum()
    }

    /// The sum of all recorded durations.
    pub fn sum(&self) -> Duration {
        Duration::from_micros(self.sum_us.get())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_includes_its_bound_and_all_shorter_durations() {
        let histogram = Histogram::default();
        for nanos in [0, 65_536, 65_537, 1 << 33] {
            histogram.record(Duration::from_nanos(nanos));
        }
        histogram.record_many(Duration::from_secs(60), 2);
        let buckets: Vec<_> =
            histogram.cumulative().map(|(bound, count)| (bound.as_nanos(), count)).collect();
        assert_eq!(buckets[..3], [(65_536, 2), (131_072, 3), (262_144, 3)]);
        assert_eq!(buckets.last(), Some(&(1 << 33, 4)));
        assert_eq!((histogram.count(), histogram.sum().as_secs()), (6, 128));
    }
}
