//! Whether a module's guests keep failing for the memory that they themselves hold while they wait to grow.
//!
//! Waiting gets most of a burst through. But it makes each guest stay longer, so half of the usual traffic can keep a module full for
//! good. Without it, a module holds no more than its traffic of the moment does.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Failures that go on for longer are not those of one burst.
const BURST: Duration = Duration::from_secs(3);

/// For how long after the last one it counts as thrashing. Within as long again, the next belongs to the same run.
const TERM: Duration = Duration::from_secs(15);

/// Guests that get through by waiting, which make up for one that fails, and for all failures.
const MAKE_UP_FOR_ONE: u32 = 2;
const MAKE_UP_FOR_ALL: u32 = 200;

#[derive(Debug, Default)]
pub(crate) struct Thrashing {
    run: Mutex<Option<Run>>,
    /// So that a module with room takes no lock.
    has_run: AtomicBool,
}

/// Failures that nothing has made up for yet.
#[derive(Debug)]
struct Run {
    first: Instant,
    last: Instant,
    /// Successes that would.
    owed: u32,
}

impl Thrashing {
    fn run(&self) -> MutexGuard<'_, Option<Run>> {
        self.run.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn note_failure(&self, now: Instant) {
        let mut run = self.run();
        let (first, owed) =
            run.take().filter(|run| now < run.last + 2 * TERM).map_or((now, 0), |run| (run.first, run.owed));
        *run = Some(Run { first, last: now, owed: MAKE_UP_FOR_ALL.min(owed + MAKE_UP_FOR_ONE) });
        self.has_run.store(true, Relaxed);
    }

    /// A guest that has waited has got all that it wanted.
    pub(crate) fn note_success(&self) {
        self.run().take_if(|run| {
            run.owed -= 1;
            run.owed == 0
        });
    }

    /// Forgets the failures if the module `is_below` one part in so many of its room: they were those of a burst then, or it is well
    /// again. Half is not enough right after one, since guests that have queued together fail together.
    pub(crate) fn end_if(&self, is_below: impl FnOnce(u64) -> bool, now: impl FnOnce() -> Instant) {
        if self.has_run.load(Relaxed) {
            let mut run = self.run();
            run.take_if(|run| is_below(if now() < run.last + BURST { 8 } else { 2 }));
            self.has_run.store(run.is_some(), Relaxed);
        }
    }

    pub(crate) fn is_on(&self, now: Instant) -> bool {
        self.run().as_ref().is_some_and(|run| run.first + BURST <= run.last && now < run.last + TERM)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_does_not_begin_while_waiting_gets_most_guests_through() {
        let (thrashing, start) = (Thrashing::default(), Instant::now());
        for now in (0..10).map(|second| start + Duration::from_secs(second)) {
            thrashing.note_failure(now);
            assert!(!thrashing.is_on(now));
            (0..3).for_each(|_| thrashing.note_success());
        }
    }

    #[test]
    fn it_takes_more_than_a_burst_and_ends_by_itself() {
        let (thrashing, start) = (Thrashing::default(), Instant::now());
        for (second, fails, is_on) in [
            (0, true, false),
            (2, true, false),
            (4, true, true),
            (18, false, true),
            (19, false, false),
            (25, true, true),
            (60, true, false),
        ] {
            let now = start + Duration::from_secs(second);
            if fails {
                thrashing.note_failure(now);
            }
            assert_eq!(thrashing.is_on(now), is_on, "{second}");
        }
        let next_burst = start + Duration::from_secs(65);
        thrashing.end_if(|parts| parts == 2, || next_burst);
        thrashing.note_failure(next_burst);
        assert!(!thrashing.is_on(next_burst));
    }
}
