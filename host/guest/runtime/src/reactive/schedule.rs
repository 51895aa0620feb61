//! When which timer is due.

use crate::session::{Timer, When};
use std::collections::HashMap;
use std::time::{Duration, Instant, SystemTime};

/// How often the wall clock is read while a cron timer waits: it may be set, and goes on while the machine sleeps.
const LOOK: Duration = Duration::from_secs(1);

/// A wall clock that goes back by less than this repeats no time of day; by more, it was wrong before. As in Vixie cron.
const CORRECTION: Duration = Duration::from_secs(3 * 60 * 60);

/// The same for a periodic expression, which would otherwise pause. A small step must not repeat the run that has just ended.
const PERIODIC_CORRECTION: Duration = Duration::from_secs(60);

/// A moment by both clocks.
pub(super) type Now = (Instant, SystemTime);

/// The timers of an instance. Times that pass while it is busy become one call.
#[derive(Debug)]
pub(super) struct Schedule {
    timers: Vec<(Timer, Due)>,
    /// The last reading of the wall clock.
    wall: SystemTime,
}

#[derive(Clone, Copy, Debug)]
enum Due {
    Monotonic(Instant),
    Wall(SystemTime),
    /// So long after the next instance has begun.
    Left(Duration),
    Never,
}

/// What to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Call the timer with this index.
    Timer(usize),
    /// Ask again then.
    Wait(Instant),
    Nothing,
}

fn due(timer: &Timer, (instant, wall): Now) -> Due {
    match &timer.when {
        When::Every(period) => Due::Monotonic(instant + *period),
        When::Cron(cron) => cron.after(wall).map_or(Due::Never, Due::Wall),
    }
}

impl Schedule {
    pub(super) async fn new(timers: &[Timer], now: Now) -> Schedule {
        let mut schedule = Schedule { timers: Vec::with_capacity(timers.len()), wall: now.1 };
        for timer in timers {
            schedule.timers.push((timer.clone(), due(timer, now)));
            // The search for a rare time takes a millisecond, on a thread of all modules.
            if matches!(timer.when, When::Cron(_)) {
                tokio::task::yield_now().await;
            }
        }
        schedule
    }

    /// The instance has failed. Periods stand still until the next one [follows](Schedule::follow): timers that trap would else be due
    /// after every pause, and leave no time for other events. For the same reason no time of a cron timer is made up for.
    pub(super) fn stop(mut self, now: Instant) -> Schedule {
        self.timers.retain(|(_, due)| matches!(due, Due::Monotonic(_)));
        for (_, due) in &mut self.timers {
            if let Due::Monotonic(at) = due {
                *due = Due::Left(at.saturating_duration_since(now));
            }
        }
        self
    }

    /// Takes over from the instance before: times of cron timers that it was not called for, or after its failure what was left of periods.
    pub(super) fn follow(&mut self, before: &Schedule, now: Instant) {
        let before: HashMap<_, _> =
            before.timers.iter().rev().map(|(timer, due)| (&timer.name, *due)).collect();
        for (timer, due) in &mut self.timers {
            *due = match (*due, before.get(&timer.name).copied()) {
                (Due::Wall(_), Some(Due::Wall(missed))) if missed <= self.wall => Due::Wall(missed),
                (Due::Monotonic(at), Some(Due::Left(left))) => Due::Monotonic(at.min(now + left)),
                (due, _) => due,
            };
        }
    }

    /// Of timers that are due, the one that has been for longest comes first, then the one that was set first.
    pub(super) fn next(&mut self, now @ (instant, wall): Now) -> Next {
        if let Ok(back) = std::mem::replace(&mut self.wall, wall).duration_since(wall) {
            for (timer, at) in &mut self.timers {
                let is_periodic = matches!(&timer.when, When::Cron(cron) if cron.is_periodic());
                let limit = if is_periodic { PERIODIC_CORRECTION } else { CORRECTION };
                if back > limit {
                    *at = due(timer, now);
                }
            }
        }
        match self.earliest(now, LOOK) {
            Some((at, index)) if at <= instant => Next::Timer(index),
            Some((at, _)) => Next::Wait(at),
            None => Next::Nothing,
        }
    }

    /// When the first timer is due, and its index. A cron timer counts as at most `look` away.
    pub(super) fn earliest(&self, (instant, wall): Now, look: Duration) -> Option<(Instant, usize)> {
        let at = |due: Due| match due {
            Due::Monotonic(at) => Some(at),
            Due::Wall(at) => Some(match at.duration_since(wall) {
                Ok(left) => instant + left.min(look),
                Err(past) => instant.checked_sub(past.duration()).unwrap_or(instant),
            }),
            Due::Left(_) | Due::Never => None,
        };
        self.timers.iter().enumerate().filter_map(|(index, (_, due))| Some((at(*due)?, index))).min()
    }

    /// A timer's handler is about to be called. If that fails, the next instance is not called for the same time.
    pub(super) fn begin(&mut self, index: usize) -> Option<&Timer> {
        let (timer, due) = self.timers.get_mut(index)?;
        *due = Due::Never;
        Some(timer)
    }

    /// A timer's handler has ended.
    pub(super) fn done(&mut self, index: usize, (instant, wall): Now) {
        if let Some((timer, at)) = self.timers.get_mut(index) {
            *at = due(timer, (instant, wall.max(self.wall)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_cron::Cron;

    fn timer(when: When) -> Timer {
        Timer { name: String::new(), when, one_node: false }
    }

    #[tokio::test]
    async fn the_earliest_comes_first_and_counts_from_its_end() {
        let start = Instant::now();
        let at = |ms| (start + Duration::from_millis(ms), SystemTime::UNIX_EPOCH);
        let mut schedule =
            Schedule::new(&[50, 20].map(|ms| timer(When::Every(Duration::from_millis(ms)))), at(0)).await;
        assert_eq!([schedule.next(at(0)), schedule.next(at(20))], [Next::Wait(at(20).0), Next::Timer(1)]);
        schedule.done(1, at(45));
        assert_eq!(schedule.next(at(70)), Next::Timer(0));
        assert_eq!(Schedule::new(&[], at(0)).await.next(at(0)), Next::Nothing);
    }

    #[tokio::test]
    async fn a_clock_that_jumps_neither_repeats_a_cron_timer_nor_silences_it() {
        let start = Instant::now();
        let at = |minutes: u64| (start, SystemTime::UNIX_EPOCH + Duration::from_secs(60 * minutes));
        let mut schedule =
            Schedule::new(&[timer(When::Cron(Cron::parse("0 * * * *").unwrap()))], at(0)).await;
        let goes_off = |minutes: &u64| {
            let due = schedule.next(at(*minutes)) == Next::Timer(0);
            if due {
                schedule.done(0, at(*minutes));
            }
            due
        };
        let times: Vec<u64> = [59, 60, 59, 60, 9_000, 9_001, 70, 120].into_iter().filter(goes_off).collect();
        assert_eq!(times, [60, 9_000, 120]);
    }

    #[tokio::test]
    async fn a_corrected_clock_pauses_no_periodic_timer_and_repeats_no_time_of_day() {
        let start = Instant::now();
        let at = |minutes: u64| (start, SystemTime::UNIX_EPOCH + Duration::from_secs(60 * minutes));
        for (expression, is_due) in [("*/5 * * * *", true), ("0 1 * * *", false)] {
            let timers = [timer(When::Cron(Cron::parse(expression).unwrap()))];
            let mut schedule = Schedule::new(&timers, at(178)).await;
            assert_ne!(schedule.next(at(58)), Next::Timer(0));
            assert_eq!(schedule.next(at(60)) == Next::Timer(0), is_due, "{expression}");
        }
    }

    #[tokio::test]
    async fn a_time_that_comes_during_a_reload_is_not_lost() {
        let start = Instant::now();
        let at = |minutes: u64| (start, SystemTime::UNIX_EPOCH + Duration::from_secs(60 * minutes));
        let hourly = [timer(When::Cron(Cron::parse("0 * * * *").unwrap()))];
        for (reloaded, due) in [(59, false), (61, true)] {
            let mut new = Schedule::new(&hourly, at(reloaded)).await;
            new.follow(&Schedule::new(&hourly, at(0)).await, start);
            assert_eq!(new.next(at(reloaded)) == Next::Timer(0), due);
        }
    }

    #[tokio::test]
    async fn periods_go_on_after_a_failure_but_for_the_timer_that_failed() {
        let start = Instant::now();
        let at = |seconds| (start + Duration::from_secs(seconds), SystemTime::UNIX_EPOCH);
        let timers =
            [50, 60].map(|s| Timer { name: s.to_string(), ..timer(When::Every(Duration::from_secs(s))) });
        let mut failed = Schedule::new(&timers, at(0)).await;
        let mut next = Schedule::new(&timers, at(80)).await;
        failed.begin(0);
        next.follow(&failed.stop(at(50).0), at(80).0);
        assert_eq!([next.next(at(80)), next.next(at(90))], [Next::Wait(at(90).0), Next::Timer(1)]);
    }

    #[tokio::test]
    async fn a_time_that_comes_after_a_failure_is_not_made_up_for() {
        let start = Instant::now();
        let at = |minutes: u64| (start, SystemTime::UNIX_EPOCH + Duration::from_secs(60 * minutes));
        let hourly = [timer(When::Cron(Cron::parse("0 * * * *").unwrap()))];
        let mut next = Schedule::new(&hourly, at(61)).await;
        next.follow(&Schedule::new(&hourly, at(0)).await.stop(start), start);
        assert_ne!(next.next(at(61)), Next::Timer(0));
    }
}
