//! The memory of its requests beyond which a module begins none, while another waits for some.
//!
//! Most requests end within seconds, so none of a full module has to be cut for a neighbour: it is enough that no new one takes its place.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long it holds: until who waits has surely looked again. Any longer, and one short request would keep memory idle.
pub(crate) const TERM: Duration = Duration::from_millis(400);

/// The same for a guest that cannot wait, whose client is told to come back in a second.
pub(crate) const UNTIL_RETRY: Duration = Duration::from_secs(2);

/// How long a guest waits for modules to get below it. By then their requests have ended, or are old enough to give way.
pub(crate) const DRAIN: Duration = Duration::from_secs(6);

#[derive(Default)]
pub(crate) struct Ceiling {
    /// Bytes, each with its end. The lowest count.
    set: Mutex<Vec<(u64, Instant)>>,
    /// So that a node with room takes no lock.
    is_set: AtomicBool,
}

impl Ceiling {
    pub(crate) fn lower(&self, bytes: u64, until: Instant) {
        let mut set = self.set.lock().unwrap_or_else(PoisonError::into_inner);
        set.retain(|(other, end)| *other < bytes || *end > until);
        set.push((bytes, until));
        self.is_set.store(true, Relaxed);
    }

    pub(crate) fn bytes(&self, now: impl FnOnce() -> Instant) -> Option<u64> {
        if !self.is_set.load(Relaxed) {
            return None;
        }
        let mut set = self.set.lock().unwrap_or_else(PoisonError::into_inner);
        let now = now();
        set.retain(|(_, end)| now < *end);
        self.is_set.store(!set.is_empty(), Relaxed);
        set.iter().map(|(bytes, _)| *bytes).min()
    }
}

/// A moment in which a large module begins no request, after it has freed memory above the ceiling. Its next guest would begin small, and have
/// all of that again before who waits has looked.
#[derive(Debug, Default)]
pub(crate) struct Rest(Mutex<Option<Instant>>);

impl Rest {
    pub(crate) fn begin(&self, now: Instant) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(now + TERM / 2);
    }

    pub(crate) fn lasts(&self, now: Instant) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).is_some_and(|end| now < end)
    }
}

/// The highest one that frees so many bytes of modules that `have` these, the largest first.
pub(crate) fn freeing(bytes: u64, have: &[u64]) -> u64 {
    let mut sum = 0;
    let levels = have.iter().zip(1..).map(|(has, modules)| {
        sum += has;
        u64::saturating_sub(sum, bytes) / modules
    });
    levels.max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_modules_give_first_and_then_alike() {
        assert_eq!([10, 30, 40, 66, 99].map(|bytes| freeing(bytes, &[50, 20, 5])), [40, 20, 15, 3, 0]);
    }

    #[test]
    fn a_higher_one_neither_lifts_nor_renews_a_lower_one() {
        let (ceiling, now) = (Ceiling::default(), Instant::now());
        ceiling.lower(5, now + TERM);
        ceiling.lower(7, now + 2 * TERM);
        assert_eq!([0, 1, 2].map(|terms| ceiling.bytes(|| now + terms * TERM)), [Some(5), Some(7), None]);
    }
}
