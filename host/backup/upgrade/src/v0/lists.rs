//! Turns the element tree of an old list into positions.
//!
//! An old list is a tree in pre-order, with siblings by descending rank. Today an element's id is also its position.
//! Nodes must agree on that id whichever other elements they have, so it is derived from the old UUID alone. Such ids
//! sort by age. An element that stands before an older one is therefore recorded as moved.

use std::ops::Bound;

use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_store::Table;

use super::{
    codec::{Element, Uuid, prefix},
    work::Work,
};
use crate::error::{Result, UpgradeError, damaged};

/// The working copy has no other use for this table. Its keys are (list, parent, rank, id).
const CHILDREN: Table = Table::Meta;

/// In a position, these start a number of seven or three free bytes.
const SEVEN_BYTES: [u8; 2] = [0xc7, 1];
const THREE_BYTES: [u8; 2] = [0xc3, 1];
/// In a position, the numbers 0 and -1.
const ZERO: u8 = 0x80;
const MINUS_ONE: u8 = 0x7f;

/// One step of a position, whose number, writer and run spell out `id`.
fn step(id: Uuid, index: &[u8]) -> Vec<u8> {
    [&SEVEN_BYTES, &id[..13], &THREE_BYTES, &id[13..], index].concat()
}

/// The new id of an element. The runtime's adapter for pre-release components uses the same mapping.
pub(super) fn position(id: Uuid) -> Vec<u8> {
    step(id, &[ZERO])
}

/// Adds an element to the index of children.
pub(super) fn index(work: &mut Work, list: &Key, id: Uuid, element: &Element) -> Result<()> {
    if element.parent != Element::ROOT && work.element(list.as_bytes(), element.parent)?.is_none() {
        return Err(damaged(format!("the list {list} has lost an element")));
    }
    let name = [&prefix(Kind::List, list.as_bytes())[..], &element.parent, &element.rank, &id].concat();
    work.put(CHILDREN, name, Some(Bytes::new()))
}

/// The child of `parent` that follows the given rank and id, in ascending order.
fn next_child(work: &Work, list: &Key, parent: Uuid, after: [Uuid; 2]) -> Result<Option<Uuid>> {
    let siblings = [&prefix(Kind::List, list.as_bytes())[..], &parent].concat();
    let from = [&siblings, after.as_flattened()].concat();
    let found = work.engine.scan(CHILDREN, (Bound::Excluded(&from), Bound::Unbounded), false, 1)?;
    Ok(found.first().and_then(|(name, _)| name.strip_prefix(&siblings[..])?.last_chunk().copied()))
}

/// Gives `visit` the id and the place of each element that must be moved. Walks the tree backwards, without a stack.
pub(super) fn moves(
    work: &Work,
    list: &Key,
    mut visit: impl FnMut(Uuid, Vec<u8>) -> Result<()>,
) -> Result<()> {
    const FIRST: [Uuid; 2] = [Element::ROOT; 2];
    let mut places = Places::new();
    let mut following = vec![u8::MAX];
    let mut id = Element::ROOT;
    let mut after = FIRST;
    loop {
        while let Some(child) = next_child(work, list, id, after)? {
            (id, after) = (child, FIRST);
        }
        // Only the root has no row.
        let Some(element) = work.element(list.as_bytes(), id)? else { return Ok(()) };
        if element.value.is_some() {
            let moved = places.prepend(id);
            let place = moved.clone().unwrap_or_else(|| position(id));
            if place >= following {
                return Err(UpgradeError::Mismatch(format!("the list {list} would change its order")));
            }
            following = place;
            moved.map_or(Ok(()), |place| visit(id, place))?;
        }
        (id, after) = (element.parent, [element.rank, id]);
    }
}

/// Assigns places from the end of a list to its start.
///
/// Only live elements count, because nodes forgot removed ones at different times. Places are made of ids where
/// possible, so that nodes with slightly different lists still choose the same ones.
struct Places {
    /// The oldest element so far. It is not moved.
    anchor: Uuid,
    /// The newest element since the anchor, and how many have come since that one.
    newest: Uuid,
    distance: u64,
}

impl Places {
    fn new() -> Self {
        Self { anchor: [u8::MAX; 16], newest: Element::ROOT, distance: 0 }
    }

    /// Returns a place before all earlier ones, or none if the element's own position is one.
    fn prepend(&mut self, id: Uuid) -> Option<Vec<u8>> {
        if id < self.anchor {
            (self.anchor, self.newest) = (id, id);
            return None;
        }
        self.distance = if id > self.newest { 0 } else { self.distance + 1 };
        self.newest = self.newest.max(id);
        // Inverted bytes sort in descending order.
        let index = [&SEVEN_BYTES, &(!self.distance).to_be_bytes()[1..]].concat();
        Some([step(self.anchor, &[MINUS_ONE]), step(self.newest.map(|byte| !byte), &index)].concat())
    }
}

#[cfg(test)]
mod tests {
    use numax_crdt::{
        Position, mix,
        position::{Insertion, Side},
    };

    use super::*;

    #[test]
    fn any_order_of_ids_gets_ascending_places_with_room_between_them() {
        for seed in 0..200_u64 {
            let mut places = Places::new();
            let mut right = None;
            for number in 0..30 {
                // The shift varies which part of a position tells the ids apart.
                let id = (u128::from(mix(seed << 8 | number)) << (seed % 65)).to_be_bytes();
                let left =
                    Position::parse(places.prepend(id).unwrap_or_else(|| position(id)).into()).unwrap();
                assert!(
                    left.leaves_room() && right.as_ref().is_none_or(|right| left < *right),
                    "seed {seed}"
                );
                for side in [Side::Before, Side::Behind] {
                    let left = Some(&left);
                    let right = right.as_ref();
                    let insertion = Insertion { side, left, right, writer: 7, fresh: 1, again: false };
                    assert!(Position::between(insertion, |_| false).is_some(), "seed {seed}");
                }
                right = Some(left);
            }
        }
    }
}
