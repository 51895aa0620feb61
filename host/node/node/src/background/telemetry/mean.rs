//! A running mean that tasks can share.

use parking_lot::Mutex;

#[derive(Default)]
pub(crate) struct Mean(Mutex<Samples>);

#[derive(Default)]
struct Samples {
    sum: u64,
    count: u64,
}

impl Mean {
    pub(super) fn add(&self, sample: u64) {
        let mut samples = self.0.lock();
        samples.sum += sample;
        samples.count += 1;
    }

    /// Rounds to one decimal place. More digits would reveal the number of samples, and so the node's uptime.
    pub(super) fn get(&self) -> Option<f64> {
        let Samples { sum, count } = *self.0.lock();
        (count > 0).then(|| (10.0 * sum as f64 / count as f64).round() / 10.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mean_has_one_decimal_place() {
        let mean = Mean::default();
        assert_eq!(mean.get(), None);
        [0, 2, 3].into_iter().for_each(|sample| mean.add(sample));
        assert_eq!(mean.get(), Some(1.7));
    }
}
