//! The pauses between the attempts to start a module again.

use std::time::{Duration, Instant};

/// The first pause.
const FIRST: Duration = Duration::from_millis(100);

/// The longest one.
const LONGEST: Duration = Duration::from_secs(30);

/// A module that ran this long was healthy: the next failure starts from the first pause.
const HEALTHY: Duration = Duration::from_secs(60);

/// Doubles the pause with every failure, and takes up to half of it away at random: modules that failed on one thing
/// should not come back to it as one.
#[derive(Debug)]
pub(super) struct Backoff {
    next: Duration,
    /// Since when it runs; none while it does not.
    started: Option<Instant>,
}

impl Backoff {
    pub(super) fn new() -> Self {
        Self { next: FIRST, started: None }
    }

    /// It runs.
    pub(super) fn started(&mut self, now: Instant) {
        self.started = Some(now);
    }

    /// It has failed: how long to wait before the next attempt.
    pub(super) fn failed(&mut self, now: Instant) -> Duration {
        if self.started.take().is_some_and(|started| now.saturating_duration_since(started) >= HEALTHY) {
            self.next = FIRST;
        }
        let pause = self.next;
        self.next = (pause * 2).min(LONGEST);
        pause.mul_f64(rand::random_range(0.5..=1.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest_and_start_again_after_health() {
        let now = Instant::now();
        let mut backoff = Backoff::new();
        let mut within = |now, bound: Duration| {
            let pause = backoff.failed(now);
            assert!((bound / 2..=bound).contains(&pause), "{pause:?} for {bound:?}");
        };
        for doubled in 0..9 {
            within(now, FIRST * (1 << doubled));
        }
        within(now, LONGEST);
        // Failing for a long time is not health.
        within(now + HEALTHY, LONGEST);
        backoff.started(now);
        assert!(backoff.failed(now + HEALTHY) <= FIRST);
    }

    #[test]
    fn modules_that_fail_together_do_not_come_back_together() {
        let pauses = [(); 10].map(|()| Backoff::new().failed(Instant::now()));
        assert!(pauses.iter().any(|pause| *pause != pauses[0]));
    }
}
