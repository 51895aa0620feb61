//! What happens when.

use std::collections::{BTreeMap, VecDeque};

/// Events in order of their time, and of their making where times are equal.
pub struct Schedule<T>(BTreeMap<u64, VecDeque<T>>);

impl<T> Default for Schedule<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T> Schedule<T> {
    /// Puts an event at a time in milliseconds.
    pub fn put(&mut self, at: u64, what: T) {
        self.0.entry(at).or_default().push_back(what);
    }

    /// The next event and its time, if that is not after `last`.
    pub fn pop_until(&mut self, last: u64) -> Option<(u64, T)> {
        let mut first = self.0.first_entry().filter(|first| *first.key() <= last)?;
        let next = (*first.key(), first.get_mut().pop_front()?);
        if first.get().is_empty() {
            first.remove();
        }
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_is_by_time_then_by_making() {
        let mut schedule = Schedule::default();
        for (at, what) in [(5, 'c'), (1, 'a'), (5, 'd'), (1, 'b')] {
            schedule.put(at, what);
        }
        let order: Vec<_> = std::iter::from_fn(|| schedule.pop_until(5)).collect();
        assert_eq!(order, [(1, 'a'), (1, 'b'), (5, 'c'), (5, 'd')]);
    }
}
