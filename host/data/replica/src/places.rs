//! Positions for this process's insertions into lists.

use std::collections::BTreeMap;

use numax_crdt::{
    Key, Position,
    position::{Insertion, Side},
};

/// Lists of which the neighbour is remembered that was named last.
const MAX_LISTS: usize = 4096;

/// The process as a writer of lists. Its name is random, so no position is used twice.
pub(crate) struct Places {
    name: u64,
    inserted: i64,
    named: BTreeMap<Key, Option<Position>>,
}

impl Places {
    /// Under a random name.
    pub(crate) fn new(random: u64) -> Self {
        Self { name: random >> 16, inserted: 0, named: BTreeMap::new() }
    }

    /// A place between two neighbours; see [`Position::between`].
    pub(crate) fn between(
        &mut self,
        key: &Key,
        side: Side,
        left: Option<&Position>,
        right: Option<&Position>,
        mine: impl Fn(&Position) -> bool,
    ) -> Option<Position> {
        self.inserted += 1;
        let near = match (left, right, side) {
            (None, _, _) | (Some(_), Some(_), Side::Before) => right,
            _ => left,
        };
        if self.named.len() >= MAX_LISTS {
            // Then the next insertion into each list may begin a longer position than it need.
            self.named.clear();
        }
        let last = self.named.insert(key.clone(), near.cloned());
        let again = last.is_some_and(|last| last.as_ref() == near);
        let writer = self.name;
        let fresh = self.inserted;
        Position::between(Insertion { side, left, right, writer, fresh, again }, mine)
    }
}
