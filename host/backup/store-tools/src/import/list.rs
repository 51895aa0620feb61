//! Gives each element of a list an id and a position, so that given ids stay and the list has the given order.

use std::collections::BTreeSet;

use bytes::Bytes;
use numax_crdt::Position;
use numax_crdt::family::lists::Element;
use numax_crdt::position::{Insertion, Side};

/// An element is sorted by its id unless it is moved, which costs a row. So as few as possible are moved.
pub(super) fn arrange(given: Vec<(Option<Position>, Bytes)>) -> Result<Vec<Element>, String> {
    let mut seen = BTreeSet::new();
    if let Some(id) = given.iter().filter_map(|(id, _)| id.as_ref()).find(|id| !seen.insert(*id)) {
        return Err(format!(
            "two elements have the id {id}; remove `id` from one of them to give it a new one"
        ));
    }
    let mut unmoved = longest_ascending(given.iter().filter_map(|(id, _)| id.as_ref()));
    // A writer's name has 48 bits.
    let writer = rand::random::<u64>() >> 16;
    let mut elements: Vec<Element> = Vec::with_capacity(given.len());
    for (fresh, (id, value)) in (1..).zip(given) {
        let place = unmoved.pop_if(|next| id.as_ref() == Some(&*next)).or_else(|| {
            let left = elements.last().map(|last| &last.place);
            let right = unmoved.last();
            let insertion = Insertion { side: Side::Behind, left, right, writer, fresh, again: false };
            Position::between(insertion, |_| true)
        });
        let place = place.ok_or_else(|| {
            format!("there is no position for element {fresh} between the ids of its neighbours; remove their `id`")
        })?;
        elements.push(Element { id: id.unwrap_or_else(|| place.clone()), place, value });
    }
    Ok(elements)
}

/// A longest ascending subsequence, with its last id first.
fn longest_ascending<'a>(ids: impl Iterator<Item = &'a Position>) -> Vec<Position> {
    // The lowest id that ends a subsequence of each length, and each id with the length of the one before it.
    let mut ends = Vec::<&Position>::new();
    let mut ranked = Vec::new();
    for id in ids {
        let rank = ends.partition_point(|end| *end < id);
        match ends.get_mut(rank) {
            Some(end) => *end = id,
            None => ends.push(id),
        }
        ranked.push((id, rank));
    }
    let mut found = Vec::with_capacity(ends.len());
    for (id, rank) in ranked.into_iter().rev() {
        if rank + 1 + found.len() == ends.len() {
            found.push(id.clone());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::seq::SliceRandom;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn any_order_of_ids_is_kept() {
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let mut list = arrange(vec![(None, Bytes::new()); 200]).unwrap();
        for _ in 0..50 {
            list.shuffle(&mut random);
            let ids = Vec::from_iter(list.iter().map(|it| random.random_bool(0.8).then(|| it.id.clone())));
            list = arrange(ids.iter().map(|id| (id.clone(), Bytes::new())).collect()).unwrap();
            assert!(list.is_sorted_by(|a, b| a.place < b.place));
            assert!(list.iter().zip(&ids).all(|(it, id)| it.id == *id.as_ref().unwrap_or(&it.place)));
        }
    }

    #[test]
    fn one_moved_element_moves_no_other() {
        let mut list = arrange(vec![(None, Bytes::new()); 10]).unwrap();
        list.rotate_right(1);
        let list = arrange(list.into_iter().map(|it| (Some(it.id), it.value)).collect()).unwrap();
        assert_eq!(list.iter().filter(|it| it.id != it.place).count(), 1);
    }
}
