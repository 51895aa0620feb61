//! Takes back a part of a turn, one map at a time.

use std::collections::BTreeSet;

use numax_crdt::{Key, Kind};

use super::{Cost, Draft, VALUE_MEMORY, Writes};

/// What a draft had written to one map at some time.
#[derive(Debug, Clone)]
pub struct SavedMap {
    key: Key,
    writes: Writes,
}

impl SavedMap {
    /// About how much memory it keeps alive.
    pub fn memory(&self) -> usize {
        let tree = if self.writes.is_empty() { 0 } else { VALUE_MEMORY };
        size_of::<Self>() + self.key.as_bytes().len() + tree + self.cost().bytes()
    }

    /// The first of each map's saved states.
    pub fn earliest(history: &[SavedMap]) -> Vec<SavedMap> {
        let mut seen = BTreeSet::new();
        history.iter().filter(|saved| seen.insert(&saved.key)).cloned().collect()
    }

    fn cost(&self) -> Cost {
        let costs = self.writes.iter().map(|(name, write)| Cost::row(self.key.as_bytes(), name, write));
        costs.fold(Cost::default(), Cost::plus)
    }
}

impl Draft {
    /// What the turn has written to a map so far.
    pub fn save_map(&self, key: &Key) -> SavedMap {
        SavedMap { key: key.clone(), writes: self.writes(Kind::Map, key).clone() }
    }

    /// Puts saved writes in the place of the turn's writes to that map, and returns those. They must be from the open turn.
    pub fn swap_map(&mut self, saved: SavedMap) -> SavedMap {
        let cost = saved.cost();
        let value = (Kind::Map, saved.key.clone());
        let replaced = match saved.writes.is_empty() {
            true => self.values.remove(&value),
            false => self.values.insert(value, saved.writes),
        };
        let replaced = SavedMap { key: saved.key, writes: replaced.unwrap_or_default() };
        self.usage.recount(replaced.cost(), cost);
        replaced
    }
}
