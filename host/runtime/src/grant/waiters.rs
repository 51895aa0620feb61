//! The requests that wait for an instance of a full module, in the order in which they get one.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// How long one keeps others waiting without a look. Its client may be able to keep its task from running.
const ABSENCE: Duration = Duration::from_secs(1);

/// How many are woken at once. Each wakes more when it leaves.
const WOKEN: usize = 16;

/// By rank and arrival: when each has looked last, and what wakes it.
type Queue = BTreeMap<(u64, u64), (Instant, Arc<Notify>)>;

#[derive(Debug, Default)]
pub(crate) struct Waiters {
    queue: Mutex<Queue>,
    /// Its length, so that requests to a module with room take no lock.
    count: AtomicUsize,
    arrivals: AtomicU64,
}

impl Waiters {
    pub(crate) fn is_empty(&self) -> bool {
        self.count.load(Ordering::Relaxed) == 0
    }

    /// One that comes behind all of a lower rank, once it [stands](Waiter::stand) in the queue.
    pub(crate) fn with_rank(&self, rank: u64) -> Waiter<'_> {
        Waiter {
            all: self,
            key: (rank, self.arrivals.fetch_add(1, Ordering::Relaxed)),
            woken: Arc::default(),
        }
    }

    /// Lets the first so many look again.
    pub(crate) fn wake(&self, count: impl FnOnce() -> usize) {
        if !self.is_empty() {
            let count = count().min(WOKEN);
            self.with(|queue| queue.values().take(count).for_each(|(_, woken)| woken.notify_one()));
        }
    }

    fn with<T>(&self, work: impl FnOnce(&mut Queue) -> T) -> T {
        let mut queue = self.queue.lock().unwrap_or_else(PoisonError::into_inner);
        let done = work(&mut queue);
        self.count.store(queue.len(), Ordering::Relaxed);
        done
    }
}

/// One of them, until it is dropped.
pub(crate) struct Waiter<'a> {
    all: &'a Waiters,
    key: (u64, u64),
    woken: Arc<Notify>,
}

impl Waiter<'_> {
    /// Takes its place in the queue, or shows that it is still there.
    pub(crate) fn stand(&self, now: Instant) {
        self.all.with(|queue| queue.insert(self.key, (now, self.woken.clone())));
    }

    /// Nobody waits for it until it stands there again. False if nobody did.
    pub(crate) fn step_out(&self) -> bool {
        self.all.with(|queue| queue.remove(&self.key)).is_some()
    }

    /// Whether fewer than so many are before it.
    pub(crate) fn is_among_first(&self, count: usize, now: Instant) -> bool {
        self.all.with(|queue| {
            while let Some(first) = queue.first_entry().filter(|first| first.get().0 + ABSENCE < now) {
                first.remove();
            }
            queue.range(..self.key).take(count).count() < count
        })
    }

    pub(crate) fn woken(&self) -> &Notify {
        &self.woken
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.step_out();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_rank_goes_first_unless_it_is_absent() {
        let (all, now) = (Waiters::default(), Instant::now());
        let waiters = [7, 3, 3].map(|rank| all.with_rank(rank));
        waiters.iter().for_each(|waiter| waiter.stand(now));
        let first = |count| waiters.each_ref().map(|waiter| waiter.is_among_first(count, now));
        assert_eq!([first(1), first(2)], [[false, true, false], [false, true, true]]);
        waiters[0].stand(now + ABSENCE);
        assert!(waiters[0].is_among_first(1, now + 2 * ABSENCE) && !all.is_empty());
        drop(waiters);
        assert!(all.is_empty());
    }
}
