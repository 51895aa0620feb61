//! Processor time of a poll, without a system call for each.

use numax_os::process::thread_time;
use std::cell::Cell;
use std::time::{Duration, Instant};

thread_local! {
    /// What this thread has worked [`unmetered`].
    static UNMETERED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

pub(super) fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// The thread's CPU clock as calls see it.
pub(super) fn metered_time() -> Duration {
    thread_time().saturating_sub(UNMETERED.get())
}

/// Does work that the running call has not to pay for, and says how much processor time it took.
pub(super) fn unmetered<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let began = metered_time();
    let done = work();
    let time = metered_time().saturating_sub(began);
    UNMETERED.set(UNMETERED.get() + time);
    (done, time)
}

/// Processor time of one poll, exact to [`Stopwatch::EXACT`]. The thread's clock takes a system call, so what is shorter than
/// that is measured by the wall's.
pub(super) struct Stopwatch {
    began: Instant,
    /// The thread's clock, a moment before.
    pub(super) before: Duration,
}

impl Stopwatch {
    const EXACT: Duration = Duration::from_micros(250);

    pub(super) fn start() -> Stopwatch {
        thread_local!(static READ: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) });
        let began = Instant::now();
        let fresh = READ.get().filter(|(at, _)| began.saturating_duration_since(*at) < Self::EXACT);
        let read = fresh.unwrap_or_else(|| (began, metered_time()));
        READ.set(Some(read));
        Stopwatch { began, before: read.1 }
    }

    pub(super) fn stop(self) -> Duration {
        let wall = self.began.elapsed();
        if wall < Self::EXACT { wall } else { wall.min(metered_time().saturating_sub(self.before)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_waits_spends_nothing() {
        let watch = Stopwatch::start();
        let before = thread_time();
        std::thread::sleep(Duration::from_millis(50));
        let work = Duration::from_millis(2);
        let busy = thread_time() + work;
        while thread_time() < busy {}
        let spent = watch.stop();
        assert!(spent >= work && spent < thread_time() - before + Duration::from_millis(25), "{spent:?}");
    }

    #[test]
    fn work_for_another_is_not_in_the_time_of_a_poll() {
        let watch = Stopwatch::start();
        let work = Duration::from_millis(50);
        let busy = thread_time() + work;
        let ((), others) = unmetered(|| while thread_time() < busy {});
        assert!(watch.stop() < others);
    }
}
