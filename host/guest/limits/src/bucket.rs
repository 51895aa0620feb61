//! Token buckets for what a module may write per second, shared by all its instances on this node.

use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A bucket that holds one second's worth by default, and refills evenly.
///
/// One that takes more than the bucket holds needs it full and overdraws it, and the next ones wait until the debt is
/// paid: so a value larger than a second's worth can still be written, and the average holds.
#[derive(Debug)]
pub struct Bucket {
    per_second: u64,
    /// How many seconds' worth it holds.
    burst_seconds: u8,
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    /// Billionths of a token, so that each nanosecond refills a whole number of them.
    nano: i128,
    at: Instant,
    /// When the running second began.
    second: Instant,
    /// Tokens taken in the second before it, and in it.
    taken: [u64; 2],
}

impl State {
    fn take(&mut self, tokens: u64, now: Instant) {
        self.nano -= i128::from(tokens) * NANO;
        self.begin_second(now);
        self.taken[1] = self.taken[1].saturating_add(tokens);
    }

    fn begin_second(&mut self, now: Instant) {
        let passed = now.saturating_duration_since(self.second).as_secs();
        if passed > 0 {
            self.taken = [if passed == 1 { self.taken[1] } else { 0 }, 0];
            self.second += Duration::from_secs(passed);
        }
    }
}

const NANO: i128 = 1_000_000_000;

impl Bucket {
    /// A full bucket.
    pub fn new(per_second: u64, now: Instant) -> Bucket {
        Bucket::with_burst(per_second, 1, now)
    }

    /// A full bucket that holds several seconds' worth.
    pub fn with_burst(per_second: u64, burst_seconds: u8, now: Instant) -> Bucket {
        let nano = i128::from(per_second) * i128::from(burst_seconds) * NANO;
        let state = State { nano, at: now, second: now, taken: [0; 2] };
        Bucket { per_second, burst_seconds, state: Arc::new(Mutex::new(state)) }
    }

    /// The same tokens, which refill at another rate for those who take them through this.
    pub fn at_rate(&self, per_second: u64) -> Bucket {
        Bucket { per_second, state: self.state.clone(), ..*self }
    }

    /// Takes that many tokens if they are there.
    ///
    /// # Errors
    /// How long until it is worth another try.
    pub fn take(&self, tokens: u64, now: Instant) -> Result<(), Duration> {
        let mut s = self.refilled(now);
        // All of it, or a full bucket if it is more than that.
        let enough = i128::from(tokens.min(self.per_second)) * NANO;
        if self.per_second == 0 || s.nano < enough {
            let missing = enough - s.nano;
            let rate = i128::from(self.per_second.max(1));
            let nanos = (missing + rate - 1) / rate;
            return Err(Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX)));
        }
        s.take(tokens, now);
        Ok(())
    }

    /// Whether that many are there.
    pub fn has(&self, tokens: u64, now: Instant) -> bool {
        self.refilled(now).nano >= i128::from(tokens) * NANO
    }

    /// Takes them, whether they are there or not.
    pub fn overdraw(&self, tokens: u64, now: Instant) {
        self.refilled(now).take(tokens, now);
    }

    /// Puts back tokens that were not used after all.
    pub fn refund(&self, tokens: u64) {
        // The next refill takes off what is more than a full bucket.
        self.state.lock().nano += i128::from(tokens) * NANO;
    }

    fn refilled(&self, now: Instant) -> MutexGuard<'_, State> {
        let mut s = self.state.lock();
        let full = i128::from(self.per_second) * i128::from(self.burst_seconds) * NANO;
        let passed = i128::try_from(now.saturating_duration_since(s.at).as_nanos()).unwrap_or(i128::MAX / 2);
        s.nano = s.nano.saturating_add(passed.saturating_mul(i128::from(self.per_second))).min(full);
        s.at = s.at.max(now);
        s
    }

    /// Tokens that were taken in the last whole second.
    pub fn used(&self, now: Instant) -> u64 {
        let mut s = self.state.lock();
        s.begin_second(now);
        s.taken[0]
    }

    /// Tokens a second.
    pub fn per_second(&self) -> u64 {
        self.per_second
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_s_worth_goes_at_once_and_then_the_rate_holds() {
        let start = Instant::now();
        let bucket = Bucket::new(10, start);
        for _ in 0..10 {
            bucket.take(1, start).unwrap();
        }
        let wait = bucket.take(1, start).unwrap_err();
        assert!(wait <= Duration::from_millis(100), "{wait:?}");
        bucket.take(1, start + Duration::from_millis(101)).unwrap();
        bucket.take(1, start + Duration::from_millis(102)).unwrap_err();
        assert_eq!([1, 2].map(|seconds| bucket.used(start + Duration::from_secs(seconds))), [11, 0]);
    }

    #[test]
    fn a_large_take_is_let_through_and_paid_for_afterwards() {
        let start = Instant::now();
        let bucket = Bucket::new(10, start);
        bucket.take(30, start).unwrap();
        bucket.take(1, start + Duration::from_secs(1)).unwrap_err();
        bucket.take(1, start + Duration::from_millis(2_101)).unwrap();
        bucket.overdraw(20, start + Duration::from_secs(9));
        bucket.take(0, start + Duration::from_millis(9_900)).unwrap_err();
    }

    #[test]
    fn another_rate_finds_what_was_used() {
        let start = Instant::now();
        let old = Bucket::new(10, start);
        old.take(30, start).unwrap();
        let new = old.at_rate(20);
        new.take(1, start + Duration::from_secs(1)).unwrap_err();
        new.take(1, start + Duration::from_millis(1_101)).unwrap();
    }

    #[test]
    fn a_larger_burst_refills_at_the_same_rate() {
        let start = Instant::now();
        let bucket = Bucket::with_burst(20, 10, start);
        let drain = |second| {
            (0..).take_while(|_| bucket.take(1, start + Duration::from_secs(second)).is_ok()).count()
        };
        assert_eq!([0, 1, 60].map(drain), [200, 20, 200]);
    }

    #[test]
    fn nothing_a_second_is_nothing() {
        let start = Instant::now();
        let bucket = Bucket::new(0, start);
        bucket.take(1, start + Duration::from_secs(100)).unwrap_err();
    }

    #[test]
    fn a_clock_that_steps_back_takes_nothing_away() {
        let start = Instant::now();
        let later = start + Duration::from_secs(5);
        let bucket = Bucket::new(1, later);
        bucket.take(1, start).unwrap();
        bucket.take(1, start).unwrap_err();
    }

    #[test]
    fn asking_often_loses_nothing_of_the_rate() {
        let start = Instant::now();
        let bucket = Bucket::new(1000, start);
        bucket.take(1000, start).unwrap();
        let times = (0..=100_000).map(|n| start + Duration::from_nanos(900 * n));
        assert_eq!(times.filter(|now| bucket.take(1, *now).is_ok()).count(), 90);
    }
}
