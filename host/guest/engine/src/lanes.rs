//! Who compiles when. That takes all processors and much memory, so modules follow each other; but one may be made to take
//! all of its time. Others then pass it on a second lane, which they leave if they turn out as slow.

use std::time::{Duration, Instant};

/// How long a compilation may keep others waiting.
const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    First,
    Passing,
}

#[derive(Debug, Default)]
pub(crate) struct Lanes {
    /// Since when each is taken.
    since: [Option<Instant>; 2],
    /// Somebody waits for the passing lane.
    wanted: bool,
}

impl Lanes {
    /// Takes a lane, if there is one. Who gets none asks again soon. One that `was_slow` neither goes before others nor ends them.
    pub(crate) fn take(&mut self, was_slow: bool, now: Instant) -> Option<Lane> {
        let lane = match self.since {
            _ if was_slow && self.wanted => return None,
            [None, _] => Lane::First,
            _ if !self.is_slow(Lane::First, now) => return None,
            [_, None] => Lane::Passing,
            _ => {
                self.wanted |= !was_slow;
                return None;
            }
        };
        (self.since[lane as usize], self.wanted) = (Some(now), false);
        Some(lane)
    }

    /// Whether the one on this lane has to end, and begin again later.
    pub(crate) fn must_leave(&self, lane: Lane, now: Instant) -> bool {
        lane == Lane::Passing && self.wanted && self.is_slow(lane, now)
    }

    pub(crate) fn leave(&mut self, lane: Lane) {
        self.since[lane as usize] = None;
    }

    fn is_slow(&self, lane: Lane, now: Instant) -> bool {
        self.since[lane as usize].is_some_and(|since| now.saturating_duration_since(since) >= PATIENCE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_slow_modules_do_not_keep_a_third_waiting() {
        let mut lanes = Lanes::default();
        let start = Instant::now();
        let [early, late, later] = [0, 1, 2].map(|times| start + times * PATIENCE);
        assert_eq!([lanes.take(false, early), lanes.take(false, early)], [Some(Lane::First), None]);
        assert_eq!(lanes.take(false, late), Some(Lane::Passing));
        assert!(!lanes.must_leave(Lane::Passing, later), "nobody waits");
        assert_eq!(lanes.take(false, late), None);
        assert!(!lanes.must_leave(Lane::Passing, late) && !lanes.must_leave(Lane::First, later));
        assert!(lanes.must_leave(Lane::Passing, later));
        lanes.leave(Lane::Passing);
        assert_eq!([lanes.take(true, later), lanes.take(false, later)], [None, Some(Lane::Passing)]);
        lanes.leave(Lane::Passing);
        assert_eq!(lanes.take(true, later), Some(Lane::Passing));
    }
}
