//! The keys that the clean-up must visit next, in bounded memory.

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::{Key, Kind};

/// The memory that an entry takes beside the bytes of its key, in two trees whose nodes may be half empty.
const ENTRY_BYTES: usize = 200;

/// A time for each key. When it is full, it forgets the latest ones.
#[derive(Debug)]
pub(crate) struct Schedule {
    by_time: BTreeSet<(u64, Kind, Key)>,
    by_key: BTreeMap<(Kind, Key), u64>,
    bytes: usize,
    max_bytes: usize,
    /// The earliest time that was forgotten. From then on, only a scan finds all keys that are due.
    pub(crate) incomplete_from: Option<u64>,
}

impl Schedule {
    /// It starts incomplete, because the datastore may have keys already.
    pub(crate) fn new(max_bytes: usize) -> Self {
        Self {
            by_time: BTreeSet::new(),
            by_key: BTreeMap::new(),
            bytes: 0,
            max_bytes,
            incomplete_from: Some(0),
        }
    }

    /// Sets the time of a key.
    pub(crate) fn set(&mut self, kind: Kind, key: &Key, due_ms: u64) {
        let is_full = self.bytes + ENTRY_BYTES + key.as_bytes().len() > self.max_bytes;
        if is_full
            && self.by_time.last().is_some_and(|(latest_ms, ..)| *latest_ms < due_ms)
            && !self.by_key.contains_key(&(kind, key.clone()))
        {
            return self.forget(due_ms);
        }
        // A decoded key shares the memory of its whole batch.
        let key = key.detached();
        match self.by_key.insert((kind, key.clone()), due_ms) {
            Some(before) => _ = self.by_time.remove(&(before, kind, key.clone())),
            None => self.bytes += ENTRY_BYTES + key.as_bytes().len(),
        }
        self.by_time.insert((due_ms, kind, key));
        while self.bytes > self.max_bytes
            && let Some((due_ms, kind, key)) = self.by_time.pop_last()
        {
            self.release(kind, key);
            self.forget(due_ms);
        }
    }

    fn forget(&mut self, due_ms: u64) {
        self.incomplete_from = Some(self.incomplete_from.map_or(due_ms, |from| from.min(due_ms)));
    }

    /// Makes all keys due, including those that were forgotten.
    pub(crate) fn make_all_due(&mut self) {
        self.by_key.values_mut().for_each(|due_ms| *due_ms = 0);
        self.by_time = self.by_key.keys().map(|(kind, key)| (0, *kind, key.clone())).collect();
        self.incomplete_from = self.incomplete_from.map(|_| 0);
    }

    pub(crate) fn is_due(&self, now_ms: u64) -> bool {
        self.by_time.first().is_some_and(|(due_ms, ..)| *due_ms <= now_ms)
    }

    /// Removes and returns the earliest key, if its time has come.
    pub(crate) fn pop_due(&mut self, now_ms: u64) -> Option<(Kind, Key)> {
        let (_, kind, key) = if self.is_due(now_ms) { self.by_time.pop_first()? } else { return None };
        self.release(kind, key.clone());
        Some((kind, key))
    }

    fn release(&mut self, kind: Kind, key: Key) {
        self.bytes -= ENTRY_BYTES + key.as_bytes().len();
        self.by_key.remove(&(kind, key));
    }
}
