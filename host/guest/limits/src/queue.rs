//! The FIFO queue of requests that wait for an instance of one module.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// How long a request waits for an instance, and a guest for memory. Longer than the 2 s after which a stalled request can be evicted.
pub(crate) const QUEUE_TIMEOUT: Duration = Duration::from_millis(2500);

/// How often a waiter polls. It is woken when an instance of its own module ends, but not when other capacity becomes free.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How long a waiter gives an evicted request to end before it evicts another.
pub(crate) const EVICTION_GRACE: Duration = Duration::from_millis(100);

/// Each waiter's deadline and wake-up signal, in order of arrival.
type Waiters = BTreeMap<u64, (Instant, Arc<Notify>)>;

#[derive(Debug, Default)]
pub(crate) struct Queue {
    waiters: Mutex<Waiters>,
    /// Lets requests to a module with free capacity skip the lock.
    length: AtomicUsize,
    arrivals: AtomicU64,
}

/// A position in the queue, until it is dropped.
pub(crate) struct Ticket<'a> {
    queue: &'a Queue,
    number: u64,
    pub(crate) woken: Arc<Notify>,
}

impl Queue {
    pub(crate) fn is_empty(&self) -> bool {
        self.length.load(Relaxed) == 0
    }

    pub(crate) fn join(&self, deadline: Instant) -> Ticket<'_> {
        let ticket =
            Ticket { queue: self, number: self.arrivals.fetch_add(1, Relaxed), woken: Arc::default() };
        self.with(|waiters| waiters.insert(ticket.number, (deadline, ticket.woken.clone())));
        ticket
    }

    pub(crate) fn wake_first(&self, count: usize) {
        self.with(|waiters| waiters.values().take(count).for_each(|(_, woken)| woken.notify_one()));
    }

    fn with<T>(&self, change: impl FnOnce(&mut Waiters) -> T) -> T {
        let mut waiters = self.waiters.lock();
        let result = change(&mut waiters);
        self.length.store(waiters.len(), Relaxed);
        result
    }
}

impl Ticket<'_> {
    /// Whether fewer than `count` requests are ahead of this one.
    pub(crate) fn is_among_first(&self, count: usize, now: Instant) -> bool {
        self.queue.with(|waiters| {
            // A request whose task is not polled must not block the queue beyond its deadline.
            while let Some(expired) = waiters.first_entry().filter(|first| first.get().0 < now) {
                expired.remove();
            }
            waiters.range(..self.number).take(count).count() < count
        })
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.queue.with(|waiters| waiters.remove(&self.number));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expired_request_does_not_block_the_queue() {
        let queue = Queue::default();
        let now = Instant::now();
        let _first = queue.join(now);
        let second = queue.join(now + QUEUE_TIMEOUT);
        assert!(!second.is_among_first(1, now) && second.is_among_first(2, now));
        assert!(second.is_among_first(1, now + POLL_INTERVAL));
        drop(second);
        assert!(queue.is_empty());
    }
}
