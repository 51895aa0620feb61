//! Bounded caches.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use bytes::Bytes;

use super::map::HashMap;

#[derive(Debug)]
struct Slot<T> {
    value: T,
    cost: usize,
    /// Its place in the ring.
    at: u64,
    /// Read since the hand last passed; set under a shared lock.
    used: AtomicBool,
}

/// Values by name, bounded by their number and what they cost. Eviction is "clock": one bit per value, so that a hit needs no
/// exclusive lock.
#[derive(Debug)]
pub(crate) struct Cache<T> {
    slots: HashMap<Bytes, Slot<T>>,
    /// Names in the order in which the hand passes them, and the last place that was given.
    ring: BTreeMap<u64, Bytes>,
    last: u64,
    cost: usize,
    most: usize,
    most_cost: usize,
}

impl<T> Default for Cache<T> {
    /// A cache that keeps nothing.
    fn default() -> Self {
        Self::new(0, 0)
    }
}

impl<T> Cache<T> {
    pub(crate) fn new(most: usize, most_cost: usize) -> Self {
        Self { slots: HashMap::default(), ring: BTreeMap::new(), last: 0, cost: 0, most, most_cost }
    }

    pub(crate) fn get(&self, name: &[u8]) -> Option<&T> {
        let slot = self.slots.get(name)?;
        slot.used.store(true, Relaxed);
        Some(&slot.value)
    }

    /// Changes a value that is here, and says whether there is one. `change` says what it costs now; if that is too much, it
    /// goes.
    pub(crate) fn change(&mut self, name: &[u8], change: impl FnOnce(&mut T) -> usize) -> bool {
        let Some(slot) = self.slots.get_mut(name) else { return false };
        let before = std::mem::replace(&mut slot.cost, change(&mut slot.value));
        self.cost = self.cost.saturating_sub(before);
        if slot.cost > self.most_cost {
            self.ring.remove(&slot.at);
            self.slots.remove(name);
        } else {
            self.cost += slot.cost;
            while self.cost > self.most_cost && self.evict() {}
        }
        true
    }

    /// Keeps a value, if it does not cost too much.
    pub(crate) fn put(&mut self, name: &Bytes, value: T, cost: usize) {
        if self.most == 0 || cost > self.most_cost {
            return;
        }
        while (self.slots.len() >= self.most || self.cost + cost > self.most_cost) && self.evict() {}
        self.cost += cost;
        self.last += 1;
        self.ring.insert(self.last, name.clone());
        self.slots.insert(name.clone(), Slot { value, cost, at: self.last, used: AtomicBool::new(false) });
    }

    /// Moves the hand by one; `false` when there is nothing.
    fn evict(&mut self) -> bool {
        let Some((_, name)) = self.ring.pop_first() else { return false };
        match self.slots.get_mut(&name) {
            Some(slot) if slot.used.swap(false, Relaxed) => {
                self.last += 1;
                slot.at = self.last;
                self.ring.insert(self.last, name);
            }
            _ => self.cost -= self.slots.remove(&name).map_or(0, |slot| slot.cost),
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(n: usize) -> Bytes {
        Bytes::from(format!("row{n}"))
    }

    #[test]
    fn it_stays_bounded_and_keeps_what_is_read() {
        let mut cache = Cache::new(10, 1 << 20);
        cache.put(&name(0), 0, 1);
        for n in 1..100 {
            assert!(cache.get(&name(0)).is_some(), "evicted a value that is read all the time");
            cache.put(&name(n), n, 1);
        }
        assert_eq!((cache.slots.len(), cache.ring.len(), cache.cost), (10, 10, 10));
    }

    #[test]
    fn it_is_bounded_by_cost_and_a_size_of_zero_keeps_nothing() {
        let mut cache = Cache::new(1000, 4000);
        (0..50).for_each(|n| cache.put(&name(n), n, 1000));
        assert_eq!((cache.slots.len(), cache.cost), (4, 4000));
        let grow = |cache: &mut Cache<usize>, n, cost| {
            cache.change(&name(n), |value| {
                *value = 7;
                cost
            })
        };
        assert!(grow(&mut cache, 49, 1) && grow(&mut cache, 49, 3000) && !grow(&mut cache, 1, 1));
        assert!(cache.cost <= 4000 && cache.get(&name(49)).is_none_or(|value| *value == 7));
        cache.put(&name(99), 9, 4000);
        assert!(grow(&mut cache, 99, 5000) && cache.get(&name(99)).is_none());
        cache.put(&name(99), 9, 5000);
        assert!(cache.slots.is_empty() && cache.ring.is_empty() && cache.cost == 0);
        let mut none = Cache::new(0, 4000);
        none.put(&name(1), 1, 1);
        assert!(none.get(&name(1)).is_none());
    }
}
