//! A map of shared values.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Weak};

/// Keeps each value for as long as a caller holds it.
#[derive(Debug)]
pub struct WeakMap<K, V>(Mutex<HashMap<K, Weak<V>>>);

impl<K, V> Default for WeakMap<K, V> {
    fn default() -> Self {
        WeakMap(Mutex::default())
    }
}

impl<K: Eq + Hash, V> WeakMap<K, V> {
    /// Returns the value that other callers hold for `key`.
    pub fn find(&self, key: &K) -> Option<Arc<V>> {
        self.0.lock().get(key)?.upgrade()
    }

    /// Returns the values whose keys pass a filter.
    pub fn select(&self, filter: impl Fn(&K) -> bool) -> Vec<Arc<V>> {
        let known = self.0.lock();
        known.iter().filter(|(key, _)| filter(key)).filter_map(|(_, value)| value.upgrade()).collect()
    }

    /// Returns the value that other callers hold for `key`, or a new one.
    pub fn get(&self, key: K, new: impl FnOnce() -> V) -> Arc<V> {
        let mut known = self.0.lock();
        if let Some(held) = known.get(&key).and_then(Weak::upgrade) {
            return held;
        }
        if known.len() == known.capacity() {
            known.retain(|_, value| value.strong_count() > 0);
            // So that as many new ones come before the next pass.
            let there = known.len();
            known.reserve(there);
        }
        let value = Arc::new(new());
        known.insert(key, Arc::downgrade(&value));
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_nobody_holds_is_forgotten() {
        let all = WeakMap::default();
        let held = all.get(0, || "held");
        (1..10_000).for_each(|key| drop(all.get(key, || "other")));
        assert!(all.0.lock().len() < 100 && Arc::ptr_eq(&held, &all.get(0, || "new")));
    }
}
