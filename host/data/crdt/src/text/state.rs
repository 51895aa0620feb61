//! The state of a text as a set of items and deletions, in normal form.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Clocks, Item, merge,
    ranges::{self, Deletes},
};

/// Bytes that an entry takes in a map by client, whose nodes may be half empty.
pub(super) const ENTRY: usize = 64;
/// Bytes that an allocator may add to a short text.
const ROUNDING: usize = 16;

/// What is known of a text: items by client, and deletions. Always in normal form: a client's items are sorted, do
/// not overlap, and neighbours that can be one are one; so equal sets have equal values and equal encodings.
///
/// Deletions may name units that are not known yet, and items may follow gaps: what an update lacks may be in
/// another.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    pub(super) items: BTreeMap<u64, Vec<Item>>,
    pub(super) deletes: Deletes,
}

impl State {
    /// Builds a state from items in any order. `deletes` get what is deleted among the items.
    pub(super) fn collect(mut items: BTreeMap<u64, Vec<Item>>, deletes: Deletes) -> Self {
        let mut state = Self { items: BTreeMap::new(), deletes };
        let mut gone = Deletes::new();
        for (client, items) in &mut items {
            let dead = items.iter().filter(|item| item.units.is_none()).map(|item| (item.clock, item.end()));
            let dead = ranges::Ranges::collect(dead.collect());
            if !dead.is_empty() {
                gone.insert(*client, dead);
            }
        }
        ranges::add(&mut state.deletes, gone);
        for (client, items) in items {
            let items = merge::normal(client, items);
            if !items.is_empty() {
                state.items.insert(client, items);
            }
        }
        state.drop_deleted(state.deletes.keys().copied().collect());
        state
    }

    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        self.items.is_empty() && self.deletes.is_empty()
    }

    /// Adds everything that `other` knows: the union, whatever the order.
    pub fn merge(&mut self, other: Self) {
        let clients = other.items.keys().chain(other.deletes.keys()).copied().collect();
        ranges::add(&mut self.deletes, other.deletes);
        for (client, items) in other.items {
            let own = self.items.entry(client).or_default();
            let old = std::mem::take(own);
            *own = merge::union(client, old, items);
        }
        self.drop_deleted(clients);
    }

    /// Forgets the content of these clients' deleted units.
    fn drop_deleted(&mut self, clients: BTreeSet<u64>) {
        for client in clients {
            if let (Some(items), Some(deleted)) = (self.items.get_mut(&client), self.deletes.get(&client)) {
                *items = merge::without(client, std::mem::take(items), deleted);
            }
        }
    }

    /// How far each client's units are known without a gap.
    pub fn clocks(&self) -> Clocks {
        let known = self.items.iter().map(|(client, items)| (*client, merge::reach(items, 0)));
        known.filter(|(_, clock)| *clock > 0).collect()
    }

    /// The number of units that a client inserted as far as known.
    pub fn end(&self, client: u64) -> u32 {
        self.items.get(&client).and_then(|items| items.last()).map_or(0, Item::end)
    }

    /// The clients that it names: as writers, as neighbours or in deletions.
    pub(super) fn clients(&self) -> BTreeSet<u64> {
        let neighbours = self.items.values().flatten().flat_map(|item| [item.origin, item.right]).flatten();
        self.items.keys().chain(self.deletes.keys()).copied().chain(neighbours.map(|id| id.client)).collect()
    }

    /// Whether some characters take two units.
    pub fn has_pairs(&self) -> bool {
        let units = self.items.values().flatten().filter_map(|item| item.units.as_ref()).flatten();
        units.into_iter().any(|unit| (0xd800..0xe000).contains(unit))
    }

    /// The union of many states.
    pub fn union(mut states: Vec<Self>) -> Self {
        // Neighbours first: merging a small state into a large one costs as much as the large one.
        while states.len() > 1 {
            let mut pairs = states.into_iter();
            let mut next = Vec::with_capacity(pairs.len().div_ceil(2));
            while let Some(mut state) = pairs.next() {
                if let Some(other) = pairs.next() {
                    state.merge(other);
                }
                next.push(state);
            }
            states = next;
        }
        states.pop().unwrap_or_default()
    }

    /// How many items and ranges of deletions it has: a measure of its cost.
    pub fn pieces(&self) -> usize {
        self.items.values().map(Vec::len).sum::<usize>()
            + self.deletes.values().map(ranges::Ranges::len).sum::<usize>()
    }

    /// About how many bytes of memory it takes. A pass over its items.
    pub(super) fn memory(&self) -> usize {
        let units = self.items.values().flatten().flat_map(|item| &item.units);
        units.map(|units| ROUNDING + 2 * units.capacity()).sum::<usize>()
            + self.items.values().map(|items| ENTRY + items.capacity() * size_of::<Item>()).sum::<usize>()
            + self.deletes.values().map(|ranges| ENTRY + ranges.memory()).sum::<usize>()
    }

    /// A client's items that have units with clocks in `[from, to)`.
    pub(super) fn within(&self, client: u64, from: u32, to: u32) -> impl Iterator<Item = &Item> {
        let items = self.items.get(&client).map(Vec::as_slice).unwrap_or_default();
        let first = items.partition_point(|item| item.end() <= from);
        items.iter().skip(first).take_while(move |item| item.clock < to)
    }

    /// Whether the two give some unit different neighbours or different content.
    pub(super) fn contradicts(&self, other: &Self) -> bool {
        let differs = |client: u64, item: &Item| {
            self.within(client, item.clock, item.end()).any(|own| {
                let from = own.clock.max(item.clock);
                let to = own.end().min(item.end());
                let contents = own.units_within(from, to).zip(item.units_within(from, to));
                own.neighbours(client, from) != item.neighbours(client, from)
                    || contents.is_some_and(|(a, b)| a != b)
            })
        };
        other.items.iter().any(|(client, items)| items.iter().any(|item| differs(*client, item)))
    }

    /// What goes beyond `known`: items that are not known, and all deletions. Yjs sends deletions whole, because a
    /// state vector does not tell which are known.
    #[must_use]
    pub fn since(&self, known: &Clocks) -> Self {
        let mut items = BTreeMap::new();
        for (client, own) in &self.items {
            let from = known.get(client).copied().unwrap_or(0);
            let new = merge::after(*client, own, from);
            if !new.is_empty() {
                items.insert(*client, new);
            }
        }
        Self { items, deletes: self.deletes.clone() }
    }
}
