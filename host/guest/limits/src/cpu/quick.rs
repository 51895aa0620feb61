//! Learns whether some kind of blocking work is quick enough to run on a guest's thread. Waking another thread often takes longer.
//!
//! Quick runs earn credit, and a slow run costs its whole time. So slow runs can block a guest's thread only for a fixed time for each
//! quick one. Time is wall time, so work that waits for a disk is slow.

use std::sync::atomic::{AtomicI32, Ordering::Relaxed};
use std::time::Duration;

/// The greatest debt, in microseconds. Work that has become quick, as with a warm cache, can still pay it off.
const MAX_DEBT: i32 = 1_000_000;

/// The credit of work that is slow from `SLOW` microseconds on. It starts with none.
#[derive(Debug, Default)]
pub struct Quickness<const SLOW: i32>(AtomicI32);

impl<const SLOW: i32> Quickness<SLOW> {
    /// Whether the next run may use the guest's thread.
    pub fn is_quick(&self) -> bool {
        self.0.load(Relaxed) > 0
    }

    /// Notes the time of a run, on whichever thread.
    pub fn note(&self, time: Duration) {
        let micros = i32::try_from(time.as_micros()).unwrap_or(i32::MAX);
        let change = if micros < SLOW { SLOW / 4 } else { -micros };
        let next = |credit: i32| credit.saturating_add(change).clamp(-MAX_DEBT, 8 * SLOW);
        // A full credit is not written, because all workers share it.
        let _ =
            self.0.fetch_update(Relaxed, Relaxed, |credit| Some(next(credit)).filter(|next| *next != credit));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_run_is_paid_off_by_quick_ones() {
        let work = Quickness::<1000>::default();
        let run = |times: usize, ms| (0..times).for_each(|_| work.note(Duration::from_millis(ms)));
        assert!(!work.is_quick());
        run(300, 0);
        run(1, 7);
        assert!(work.is_quick());
        run(1, 11);
        run(40, 0);
        assert!(!work.is_quick());
        run(1, 0);
        assert!(work.is_quick());
        run(3, u64::MAX);
        run(4001, 0);
        assert!(work.is_quick());
    }
}
