//! Lists: an element stands at its id, which is a position; a moved one has a second entry that says where.

use super::{Answer, Node, Placed, clear as clear_all, here, invalid, page, position, select};
use crate::bindings::imports::numax::runtime::common::{KeyPage, Range};
pub use crate::bindings::imports::numax::runtime::lists::{Page, Place};

const FAMILY: &str = "lists";

/// What the name of an entry ends in that says where an element was moved to.
pub(super) const MOVED: &str = " at";

/// Where an element stands, or stood.
fn stands(node: &Node, key: &str, id: &str) -> String {
    let moved = node.read(FAMILY, key, &format!("{id}{MOVED}"));
    moved.map_or_else(|| id.to_owned(), |at| String::from_utf8_lossy(at).into_owned())
}

fn is_id(id: &str) -> Answer<()> {
    match !id.is_empty() && id.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'v')) {
        true => Ok(()),
        false => invalid(format!("{id:?} is no id of an element")),
    }
}

/// The elements in their order.
fn listed(node: &Node, key: &str) -> Vec<Placed<Vec<u8>>> {
    let elements = node.entries(FAMILY, key).into_iter().filter(|(id, _)| !id.ends_with(MOVED));
    let mut all: Vec<_> = elements.map(|(id, value)| (id.clone(), stands(node, key, &id), value)).collect();
    all.sort_by(|a, b| a.1.cmp(&b.1));
    all
}

/// A new position at a place.
fn at(node: &Node, key: &str, place: &Place) -> Answer<String> {
    let taken: Vec<String> = listed(node, key).into_iter().map(|(_, at, _)| at).collect();
    let (low, high) = match place {
        Place::First => (None, taken.first()),
        Place::Last => (taken.last(), None),
        Place::Before(id) | Place::Behind(id) => {
            is_id(id)?;
            let here = stands(node, key, id);
            return Ok(match place {
                Place::Before(_) => {
                    let low = taken.iter().rfind(|at| **at < here);
                    position::between(node.number, low.map_or("", String::as_str), Some(&here))
                }
                _ => {
                    let high = taken.iter().find(|at| **at > here);
                    position::between(node.number, &here, high.map(String::as_str))
                }
            });
        }
    };
    Ok(position::between(node.number, low.map_or("", String::as_str), high.map(String::as_str)))
}

fn present(key: &str, id: &str) -> Answer<()> {
    match get(key, id)? {
        Some(_) => Ok(()),
        None => invalid(format!("the list {key:?} has no element {id}")),
    }
}

pub fn insert(key: &str, place: &Place, value: &[u8]) -> Answer<String> {
    here(|node| {
        node.check(FAMILY, key, &[], value)?;
        let id = at(node, key, place)?;
        node.write(FAMILY, key, &id, Some(value), None)?;
        Ok(id)
    })
}

pub fn move_(key: &str, id: &str, place: &Place) -> Answer<()> {
    present(key, id)?;
    here(|node| {
        let at = at(node, key, place)?;
        node.write(FAMILY, key, &format!("{id}{MOVED}"), Some(at.as_bytes()), None)
    })
}

pub fn get(key: &str, id: &str) -> Answer<Option<Vec<u8>>> {
    here(|node| {
        node.check(FAMILY, key, &[], &[])?;
        Ok(node.read(FAMILY, key, id).filter(|_| !id.ends_with(MOVED)).map(<[u8]>::to_vec))
    })
}

pub fn set(key: &str, id: &str, value: &[u8]) -> Answer<()> {
    present(key, id)?;
    here(|node| node.write(FAMILY, key, id, Some(value), None))
}

fn remove_from(node: &mut Node, key: &str, id: &str) -> Answer<()> {
    node.write(FAMILY, key, id, None, None)?;
    let moved = format!("{id}{MOVED}");
    if node.read(FAMILY, key, &moved).is_some() {
        node.put(FAMILY, key, &moved, None, None);
    }
    Ok(())
}

pub fn remove(key: &str, id: &str) -> Answer<()> {
    match get(key, id)? {
        Some(_) => here(|node| remove_from(node, key, id)),
        None => Ok(()),
    }
}

/// What lies within a range.
fn found(node: &Node, key: &str, within: &Range) -> Answer<Vec<Placed<Vec<u8>>>> {
    node.check(FAMILY, key, &[], &[])?;
    if !within.prefix.is_empty() {
        return invalid("the ids of elements have no prefixes");
    }
    within.after.iter().chain(&within.before).try_for_each(|id| is_id(id))?;
    Ok(select(listed(node, key), within, |id| stands(node, key, id)))
}

pub fn entries(key: &str, within: &Range) -> Answer<Page> {
    here(|node| {
        let (entries, next) = page(found(node, key, within)?, within, Vec::len);
        Ok(Page { entries, next })
    })
}

pub fn size(key: &str) -> Answer<u64> {
    here(|node| {
        node.check(FAMILY, key, &[], &[])?;
        Ok(listed(node, key).len() as u64)
    })
}

pub fn clear(key: &str, within: &Range) -> Answer<bool> {
    here(|node| {
        let found = found(node, key, within)?;
        Ok(clear_all(node, found, within, |node, id| remove_from(node, key, id)))
    })
}

pub fn keys(within: &Range) -> Answer<KeyPage> {
    super::keys(FAMILY, within)
}
