//! Limits how often a message is logged.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// Time between two lines about the same.
const PAUSE: Duration = Duration::from_secs(10);

/// Counts events, and says when to log one.
#[derive(Debug, Default)]
pub struct Seldom(Mutex<(u64, Option<Instant>)>);

impl Seldom {
    /// Counts an event. Returns how many there were since the last line, if one is due now.
    #[must_use]
    pub fn due(&self, now: Instant) -> Option<u64> {
        let mut state = self.0.lock();
        state.0 += 1;
        if state.1.is_some_and(|last| now.saturating_duration_since(last) < PAUSE) {
            return None;
        }
        state.1 = Some(now);
        Some(std::mem::take(&mut state.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_one_line_with_its_count() {
        let seldom = Seldom::default();
        let start = Instant::now();
        assert_eq!(seldom.due(start), Some(1));
        for ms in 0..9_999 {
            assert_eq!(seldom.due(start + Duration::from_millis(ms)), None);
        }
        assert_eq!(seldom.due(start + PAUSE), Some(10_000));
    }
}
