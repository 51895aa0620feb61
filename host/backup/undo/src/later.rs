//! Entries that were written after the period and are absent now.
//!
//! A removal leaves no row behind. So an entry that somebody created and removed again after the period looks like one that
//! nobody has touched. Only the log tells them apart.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};

use numax_crdt::{Key, Kind};

/// It keeps 64-bit hashes, because names can be long. A collision would leave an entry alone, and list it.
#[derive(Default)]
pub(crate) struct LaterWrites {
    hasher: RandomState,
    rows: HashSet<u64>,
}

impl LaterWrites {
    pub(crate) fn insert(&mut self, kind: Kind, key: &Key, name: &[u8]) {
        self.rows.insert(self.hasher.hash_one((kind, key, name)));
    }

    pub(crate) fn contains(&self, kind: Kind, key: &Key, name: &[u8]) -> bool {
        self.rows.contains(&self.hasher.hash_one((kind, key, name)))
    }
}
