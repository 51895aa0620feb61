//! Statistics that assume no particular distribution, because timings have long tails.

/// The probability that [`median_interval`] contains the true median.
pub const CONFIDENCE: f64 = 0.99;

fn sorted(values: &[f64]) -> Vec<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted
}

/// The median, or NaN without values.
pub fn median(values: &[f64]) -> f64 {
    let sorted = sorted(values);
    match sorted.len() {
        0 => f64::NAN,
        count => sorted[(count - 1) / 2].midpoint(sorted[count / 2]),
    }
}

/// The 99th percentile by nearest rank, or NaN without values.
pub fn p99(values: &[f64]) -> f64 {
    let rank = (values.len() * 99).div_ceil(100);
    rank.checked_sub(1).map_or(f64::NAN, |index| sorted(values)[index])
}

/// A confidence interval for the median of 8 to 1,000 independent values, from the sign test. Fewer have none.
pub fn median_interval(values: &[f64]) -> Option<(f64, f64)> {
    let sorted = sorted(values);
    let count = values.len();
    // The number of values below the true median is binomial, with p = 1/2.
    let mut probability = 0.5_f64.powf(count as f64);
    let mut tail = 0.0;
    let mut interval = None;
    for below in 0..count / 2 {
        tail += probability;
        if 2.0 * tail > 1.0 - CONFIDENCE {
            break;
        }
        interval = Some((sorted[below], sorted[count - 1 - below]));
        probability *= (count - below) as f64 / (below + 1) as f64;
    }
    interval
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ranks(count: u32) -> Vec<f64> {
        (1..=count).rev().map(f64::from).collect()
    }

    #[test]
    fn medians_and_percentiles() {
        assert_eq!([1, 4, 5].map(|count| median(&ranks(count))), [1.0, 2.5, 3.0]);
        assert_eq!([1, 100, 101, 1000].map(|count| p99(&ranks(count))), [1.0, 99.0, 100.0, 990.0]);
        assert!(median(&[]).is_nan() && p99(&[]).is_nan());
    }

    #[test]
    fn intervals_follow_the_critical_values_of_the_sign_test() {
        assert_eq!(median_interval(&ranks(7)), None);
        for (count, low, high) in [(8, 1.0, 8.0), (12, 2.0, 11.0), (20, 4.0, 17.0), (100, 37.0, 64.0)] {
            assert_eq!(median_interval(&ranks(count)), Some((low, high)));
        }
    }
}
