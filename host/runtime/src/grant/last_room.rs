//! The last room on the datastore's disk: one module uses up half of what is left in a day, so its neighbours write on.
//!
//! Values belong to no module, so nothing says what one has stored. It pays for what the disk has lost, as far as its own writes
//! can explain that. One that only overwrites pays nothing, and neither does one that writes little beside a flood.

use std::time::{Duration, Instant};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// How many times its bytes a batch is taken to fill at most, in the log, in rows and in an engine's free pages.
const GROWTH: u64 = 8;

/// What a module has written since it found the disk running out.
#[derive(Debug)]
pub(super) struct LastRoom {
    since: Instant,
    found: u64,
    written: u64,
}

impl LastRoom {
    pub(super) fn new(now: Instant) -> LastRoom {
        LastRoom { since: now, found: 0, written: 0 }
    }

    /// Whether it may write so many bytes while so many are left.
    pub(super) fn take(&mut self, bytes: u64, left: u64, now: Instant) -> bool {
        if left > self.found || now.saturating_duration_since(self.since) > DAY {
            *self = LastRoom { since: now, found: left, written: 0 };
        }
        let fits = self.written.saturating_mul(GROWTH).min(self.found - left) <= left;
        if fits {
            self.written = self.written.saturating_add(bytes);
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_leaves_half_for_a_day_and_its_neighbour_writes_on() {
        let (now, mut left) = (Instant::now(), 1_000_000);
        let (mut flood, mut neighbour) = (LastRoom::new(now), LastRoom::new(now));
        while neighbour.take(10, left, now) && flood.take(1000, left, now) {
            left -= 3030;
        }
        assert!((490_000..500_000).contains(&left) && neighbour.take(10, left, now), "{left}");
        assert!(flood.take(1000, left + 100_000, now), "somebody has made room");
        assert!(!flood.take(1000, left, now) && flood.take(1000, left, now + 2 * DAY));
    }

    #[test]
    fn what_does_not_fill_the_disk_is_free() {
        let now = Instant::now();
        let mut room = LastRoom::new(now);
        assert!((0..1000).all(|_| room.take(1_000_000, 1000, now)));
    }
}
