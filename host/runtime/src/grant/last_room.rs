//! The last room on the datastore's disk: one module uses up half of what is left in a day, so its neighbours write on.
//!
//! Values belong to no module, so nothing says what one has stored. What the disk loses is divided among modules by the bytes that
//! they have written meanwhile, and none pays more than its own writes can explain.

use std::time::{Duration, Instant};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// How many times its bytes a batch is taken to fill at most, in the log, in rows and in an engine's free pages.
const GROWTH: f64 = 8.0;

/// How the disk stands.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Disk {
    pub(super) left: u64,
    /// Bytes that all modules have written.
    pub(super) written: u64,
}

/// What a module has taken since it found the disk running out.
#[derive(Debug)]
pub(super) struct LastRoom {
    since: Instant,
    written: u64,
    /// Its part of what the disk has lost.
    lost: f64,
    /// The disk when it last asked, and what it wrote then.
    last: (Disk, u64),
}

impl LastRoom {
    pub(super) fn new(now: Instant) -> LastRoom {
        LastRoom { since: now, written: 0, lost: 0.0, last: Default::default() }
    }

    /// Whether it may write so many bytes.
    pub(super) fn take(&mut self, bytes: u64, disk: Disk, now: Instant) -> bool {
        if now.saturating_duration_since(self.since) > DAY {
            *self = LastRoom::new(now);
        }
        let (before, own) = self.last;
        let part = own as f64 / disk.written.saturating_sub(before.written).max(own).max(1) as f64;
        self.lost = (self.lost + part * (before.left as f64 - disk.left as f64)).max(0.0);
        let fits = self.lost.min(self.written as f64 * GROWTH) <= disk.left as f64;
        self.last = (disk, if fits { bytes } else { 0 });
        self.written = self.written.saturating_add(self.last.1);
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_leaves_half_for_a_day_and_a_neighbour_that_overwrites_goes_on() {
        let (now, mut disk) = (Instant::now(), Disk { left: 1_000_000, written: 0 });
        let (mut flood, mut neighbour) = (LastRoom::new(now), LastRoom::new(now));
        let mut write = |room: &mut LastRoom, bytes, fills| {
            let fits = room.take(bytes, disk, now);
            if fits {
                disk = Disk { left: disk.left - fills, written: disk.written + bytes };
            }
            fits
        };
        assert!((0..10_000).all(|_| write(&mut neighbour, 1000, 0)));
        while write(&mut flood, 10_000, 30_000) {
            assert!(write(&mut neighbour, 1000, 0));
        }
        assert!((0..10_000).all(|_| write(&mut neighbour, 1000, 0) && !write(&mut flood, 1, 0)));
        assert!((400_000..500_000).contains(&disk.left), "{disk:?}");
        assert!(flood.take(0, Disk { left: 700_000, ..disk }, now), "somebody has made room");
        assert!(!flood.take(1, disk, now) && flood.take(1, disk, now + 2 * DAY));
    }
}
