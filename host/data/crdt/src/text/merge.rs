//! Merging a client's items.
//!
//! All that is known of a unit are its neighbours at insertion and its content. Where two items tell the same about a
//! unit, which is always so unless somebody lies, one is kept; otherwise the greater neighbours and the greater unit
//! win, each for itself. So the union is commutative, associative and idempotent for every input. (Of two contents, the
//! greater one is also what Yjs means: a replica that had to cut a surrogate pair has U+FFFD in its place, which is
//! greater than any surrogate.)

use super::{Item, ItemId, ranges::Ranges};

/// Items in any order, with any overlaps, as normal form.
pub(super) fn normal(client: u64, mut items: Vec<Item>) -> Vec<Item> {
    items.retain(|item| item.len > 0);
    if items.is_sorted_by(|a, b| a.end() <= b.clock) {
        let mut out = Vec::with_capacity(items.len());
        items.into_iter().for_each(|item| push(client, &mut out, item));
        return out;
    }
    // Halving keeps this at n log n however the items overlap.
    let half = items.split_off(items.len() / 2);
    union(client, normal(client, items), normal(client, half))
}

/// The union of two normal forms.
pub(super) fn union(client: u64, a: Vec<Item>, b: Vec<Item>) -> Vec<Item> {
    // What comes in is nearly always new and behind what is there.
    if let (Some(last), Some(first)) = (a.last(), b.first())
        && last.end() <= first.clock
    {
        let mut out = a;
        b.into_iter().for_each(|item| push(client, &mut out, item));
        return out;
    }
    let mut out = Vec::with_capacity(a.len().max(b.len()));
    let borders =
        |items: &[Item]| -> Vec<u32> { items.iter().flat_map(|item| [item.clock, item.end()]).collect() };
    let of_a = borders(&a);
    let of_b = borders(&b);
    let mut a = cut(client, a, &of_b).into_iter();
    let mut b = cut(client, b, &of_a).into_iter();
    let mut x = a.next();
    let mut y = b.next();
    loop {
        match (x.take(), y.take()) {
            (Some(one), Some(other)) if one.end() <= other.clock => {
                push(client, &mut out, one);
                (x, y) = (a.next(), Some(other));
            }
            (Some(one), Some(other)) if other.end() <= one.clock => {
                push(client, &mut out, other);
                (x, y) = (Some(one), b.next());
            }
            // Each is cut where the other begins and ends, so these are the same units.
            (Some(one), Some(other)) => {
                join(client, &mut out, one, other);
                (x, y) = (a.next(), b.next());
            }
            (Some(one), None) => {
                push(client, &mut out, one);
                x = a.next();
            }
            (None, Some(other)) => {
                push(client, &mut out, other);
                y = b.next();
            }
            (None, None) => return out,
        }
    }
}

/// The same units, with an item beginning at each of these ascending clocks.
///
/// Cutting copies what is behind the cut, so it goes backwards: else a long item with many holes would take its length times
/// their number.
fn cut(client: u64, items: Vec<Item>, clocks: &[u32]) -> Vec<Item> {
    let mut out = Vec::with_capacity(items.len());
    let mut clocks = clocks.iter().rev().peekable();
    for mut item in items.into_iter().rev() {
        let whole = item.len;
        while let Some(&at) = clocks.next_if(|at| **at > item.clock) {
            if at < item.end() {
                out.push(item.split_off(client, at));
            }
        }
        if let Some(units) = item.units.as_mut().filter(|_| item.len < whole) {
            units.shrink_to_fit();
        }
        out.push(item);
    }
    out.reverse();
    out
}

/// Adds the union of two items for the same units.
fn join(client: u64, out: &mut Vec<Item>, mut one: Item, other: Item) {
    one.units = match (one.units.take(), other.units) {
        (Some(a), Some(b)) if a == b => Some(a),
        (Some(a), Some(b)) => Some(a.into_iter().zip(b).map(|(a, b)| a.max(b)).collect()),
        _ => None,
    };
    let right = one.right.max(other.right);
    (one.origin, one.right) = (one.origin, one.right).max((other.origin, other.right));
    if one.right != right && one.len > 1 {
        let mut rest = one.split_off(client, one.clock + 1);
        rest.right = right;
        push(client, out, one);
        push(client, out, rest);
    } else {
        push(client, out, one);
    }
}

/// Adds an item behind others, to the last one if they can be one.
fn push(client: u64, out: &mut Vec<Item>, item: Item) {
    if let Some(last) = out.last_mut()
        && last.end() == item.clock
        && item.origin == Some(ItemId { client, clock: item.clock.wrapping_sub(1) })
        && item.right == last.right
        && item.units.is_none() == last.units.is_none()
    {
        last.len += item.len;
        if let (Some(units), Some(more)) = (&mut last.units, item.units) {
            units.extend(more);
        }
    } else {
        out.push(item);
    }
}

/// The same items without the content of deleted units.
pub(super) fn without(client: u64, items: Vec<Item>, deleted: &Ranges) -> Vec<Item> {
    let touched = items.iter().any(|item| item.units.is_some());
    if !touched {
        return items;
    }
    let mut out = Vec::with_capacity(items.len());
    let borders: Vec<u32> = deleted.iter().flat_map(|(start, end)| [start, end]).collect();
    let mut deleted = deleted.iter().peekable();
    for mut item in cut(client, items, &borders) {
        while deleted.next_if(|(_, end)| *end <= item.clock).is_some() {}
        if deleted.peek().is_some_and(|(start, _)| *start <= item.clock) {
            item.units = None;
        }
        push(client, &mut out, item);
    }
    out
}

/// How far units are known without a gap, from `from` on.
pub(super) fn reach(items: &[Item], from: u32) -> u32 {
    let mut reach = from;
    for item in items.get(items.partition_point(|item| item.end() <= from)..).unwrap_or_default() {
        if item.clock > reach {
            break;
        }
        reach = item.end();
    }
    reach
}

/// The items from the unit `from` on.
pub(super) fn after(client: u64, items: &[Item], from: u32) -> Vec<Item> {
    let mut out: Vec<Item> =
        items.get(items.partition_point(|item| item.end() <= from)..).unwrap_or_default().to_vec();
    if let Some(first) = out.first_mut()
        && first.clock < from
    {
        *first = first.split_off(client, from);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_item_with_many_holes_takes_no_more_memory_than_its_units() {
        let long =
            || vec![Item { clock: 0, len: 10_000, origin: None, right: None, units: Some(vec![7; 10_000]) }];
        let holes =
            Ranges::collect((0..1_000).map(|hole| (10 * hole + 5, 10 * hole + 6)).collect::<Vec<_>>());
        let holed = without(1, long(), &holes);
        for items in [union(1, long(), holed.clone()), holed] {
            let room: usize = items.iter().flat_map(|item| &item.units).map(Vec::capacity).sum();
            assert_eq!((items.len(), room), (2_001, 9_000));
        }
    }
}
