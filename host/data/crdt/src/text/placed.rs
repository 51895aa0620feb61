//! Items that have their neighbours, together with their order.
//!
//! The order is always that of the [`Tree`]. A key stroke does not pay for making that anew: an item whose neighbours still
//! stand side by side belongs between them in the tree too, and moves nothing else. So does one that goes on where its origin
//! was typed, whatever has come to stand behind that meanwhile, as long as no other item has the same origin.

use super::{
    EditError, Item, ItemId, State,
    order::{Order, Run},
    tree::Tree,
};

/// Items and ranges of deletions up to which each is looked for in the order. That is a pass over all runs, and making the
/// tree costs as much as many.
const FEW: usize = 32;
/// Pieces of recent changes from which on they are merged into the rest. A merge costs as much as what is merged into.
const RECENT: usize = 128;

/// A text without its edits in progress.
#[derive(Default)]
pub(super) struct Placed {
    /// The state is the union of these two.
    settled: State,
    recent: State,
    /// The memory of `settled`, so that a key stroke makes no pass over it.
    settled_memory: usize,
    /// Who edits it must [`keep`](Self::keep) what that comes to.
    pub(super) order: Order,
}

impl Placed {
    /// All items and deletions.
    pub(super) fn state(&mut self) -> &State {
        if !self.recent.is_empty() {
            self.settled.merge(std::mem::take(&mut self.recent));
            self.settled_memory = self.settled.memory();
        }
        &self.settled
    }

    /// About how many bytes of memory it takes.
    pub(super) fn memory(&self) -> usize {
        self.settled_memory + self.recent.memory() + self.order.memory()
    }

    /// The text. A half of a surrogate pair reads as U+FFFD once anything, deleted or not, parts it from its own other half:
    /// as in Yjs.
    pub(super) fn text(&mut self) -> String {
        self.state();
        let mut text = String::new();
        let mut units = Vec::new();
        let mut runs = self.order.runs().peekable();
        while let Some(mut run) = runs.next() {
            while runs.next_if(|next| run.join(next)).is_some() {}
            if run.dead {
                continue;
            }
            let from = run.id.clock;
            let to = run.id.clock + run.len;
            let items = self.settled.within(run.id.client, from, to);
            items.for_each(|item| units.extend_from_slice(item.units_within(from, to).unwrap_or_default()));
            text.extend(
                char::decode_utf16(units.drain(..)).map(|c| c.unwrap_or(char::REPLACEMENT_CHARACTER)),
            );
        }
        text
    }

    /// Whether a state tells something else of a unit that is here.
    pub(super) fn contradicts(&self, other: &State) -> bool {
        self.settled.contradicts(other) || self.recent.contradicts(other)
    }

    /// A state without the deletions that are here.
    pub(super) fn without_known_deletions(&self, mut state: State) -> State {
        state.deletes.retain(|client, ranges| {
            for known in [&self.settled, &self.recent].into_iter().filter_map(|part| part.deletes.get(client))
            {
                *ranges = ranges.without(known);
            }
            !ranges.is_empty()
        });
        state
    }

    /// Adds new items that have their neighbours, and deletions.
    pub(super) fn add(&mut self, new: State) {
        let followed = self.follow(&new);
        self.keep(new);
        if !followed {
            self.order = Tree::of(self.state()).order;
        }
    }

    /// The same, unless it brings the first lie about neighbours, which editors would not all place alike. Where there is one
    /// already, what they type near it in good faith may look like another.
    pub(super) fn add_if_honest(&mut self, new: State) -> Result<(), EditError> {
        if self.follow(&new) {
            self.keep(new);
            return Ok(());
        }
        let mut all = self.state().clone();
        all.merge(new);
        let tree = Tree::of(&all);
        if tree.has_lies {
            let before = Tree::of(&self.settled);
            if !before.has_lies {
                self.order = before.order;
                return Err(EditError::NoNeighbours);
            }
        }
        (self.settled_memory, self.settled, self.order) = (all.memory(), all, tree.order);
        Ok(())
    }

    /// Adds what is in the order already.
    pub(super) fn keep(&mut self, new: State) {
        self.recent.merge(new);
        if self.recent.pieces() >= RECENT {
            self.state();
        }
    }

    /// Brings the order up to date without the tree. If that says `false`, it has got only part of the way.
    fn follow(&mut self, new: &State) -> bool {
        if new.pieces() > FEW {
            return false;
        }
        let mut items: Vec<(u64, &Item)> =
            new.items.iter().flat_map(|(client, items)| items.iter().map(|item| (*client, item))).collect();
        let parts = [&self.settled, &self.recent, new];
        let neighbours = |ItemId { client, clock }| {
            let item =
                parts.iter().find_map(|part| part.within(client, clock, clock.saturating_add(1)).next());
            item.map(|item| item.neighbours(client, clock))
        };
        // An item may have a later one of this list as its neighbour.
        while !items.is_empty() {
            let before = items.len();
            items.retain(|&(client, item)| {
                let run = Run {
                    id: ItemId { client, clock: item.clock },
                    len: item.len,
                    dead: item.units.is_none(),
                };
                // It goes on where its origin was typed, and the origin has no child yet.
                let goes_on = |next: Option<ItemId>| {
                    let before = item.origin.and_then(neighbours);
                    let next = next.and_then(neighbours);
                    before.is_some_and(|(_, right)| right == item.right)
                        && next.is_none_or(|(origin, _)| origin != item.origin)
                };
                !self.order.insert_behind(item.origin, run, |next| next == item.right || goes_on(next))
            });
            if items.len() == before {
                return false;
            }
        }
        for (&client, ranges) in &new.deletes {
            ranges.iter().for_each(|(from, to)| self.order.delete(client, from, to));
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One unit: its client and clock, and the unit that it was typed behind at the end of the text.
    fn stroke((client, clock): (u64, u32), origin: Option<(u64, u32)>) -> State {
        let origin = origin.map(|(client, clock)| ItemId { client, clock });
        let item = Item { clock, len: 1, origin, right: None, units: Some(vec![120]) };
        State::collect([(client, vec![item])].into(), Default::default())
    }

    /// Whether a stroke is placed without the tree; if so, it stands where the tree puts it.
    fn is_followed(before: [State; 2], new: State) -> bool {
        let mut placed = Placed::default();
        before.into_iter().for_each(|state| placed.add(state));
        let followed = placed.follow(&new);
        placed.keep(new);
        assert!(!followed || Tree::of(placed.state()).order.runs().eq(placed.order.runs()));
        followed
    }

    #[test]
    fn typing_goes_on_without_the_tree_until_another_has_typed_behind_the_same_unit() {
        let first = || stroke((2, 0), None);
        let next = || stroke((2, 1), Some((2, 0)));
        assert!(is_followed([first(), stroke((3, 0), None)], next()));
        assert!(!is_followed([first(), stroke((1, 0), Some((2, 0)))], next()));
    }
}
