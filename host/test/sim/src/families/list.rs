//! Lists: elements in the order of their places.

use super::{Call, Family, PAGE, Value, counted, unknown, with_rows};
use crate::deeds::{Deed, Deeds};
use bytes::Bytes;
use numax_crdt::family::lists::{order, place_row};
use numax_crdt::{Key, Kind, Position};
use numax_replica::{Draft, DraftError, Place};
use std::collections::BTreeMap;

const KIND: Kind = Kind::List;

pub(super) struct List;

impl Family for List {
    fn name(&self) -> &'static str {
        KIND.config_name()
    }

    fn kind(&self) -> Option<Kind> {
        Some(KIND)
    }

    fn verbs(&self) -> &'static [(&'static str, u32)] {
        // `item` names an element, counted from the front and around.
        &[("insert", 4), ("before", 2), ("push", 3), ("set", 2), ("move", 3), ("remove", 4), ("clear", 1)]
    }

    fn run(&self, draft: &mut Draft, _: u64, call: &Call, deeds: &mut Deeds) -> Result<(), DraftError> {
        let key = call.key()?;
        let value = call.value();
        let all = entries(draft, &key)?;
        let at = |item: u32| all.get(usize::try_from(item).unwrap_or(0) % all.len().max(1)).map(|(id, _)| id);
        let named = at(call.item);
        let place = match (call.verb, named) {
            ("push", _) => Place::Last,
            ("before", Some(id)) => Place::Before(id.clone()),
            (_, Some(id)) if call.verb != "move" => Place::Behind(id.clone()),
            (_, Some(_)) if call.amount.is_multiple_of(3) => Place::Last,
            _ => at(call.amount).map_or(Place::First, |id| Place::Before(id.clone())),
        };
        match (call.verb, named) {
            ("insert" | "before" | "push", _) => {
                let id = with_rows(draft, |draft| draft.list_insert(&key, &place, value.clone()))?;
                if with_rows(draft, |draft| draft.list_get(&key, &id))? != Some(value.clone()) {
                    return Err(DraftError::Invalid("a list does not hold what was inserted".into()));
                }
                deeds.did(KIND, &key, id.bytes().clone(), Deed::Put(value));
            }
            ("clear", _) => {
                for (id, _) in &all {
                    with_rows(draft, |draft| draft.list_remove(&key, id))?;
                    removed(&key, id, deeds);
                }
            }
            ("remove" | "set" | "move", None) => {}
            ("remove", Some(id)) => {
                with_rows(draft, |draft| draft.list_remove(&key, id))?;
                removed(&key, id, deeds);
            }
            ("set", Some(id)) => {
                with_rows(draft, |draft| draft.list_set(&key, id, value.clone()))?;
                deeds.did(KIND, &key, id.bytes().clone(), Deed::Write(value));
            }
            ("move", Some(id)) => {
                with_rows(draft, |draft| draft.list_move(&key, id, &place))?;
                deeds.did(KIND, &key, place_row(id), Deed::Moved);
            }
            _ => return Err(unknown(call)),
        }
        Ok(())
    }

    fn read(&self, draft: &mut Draft, key: &Key) -> Result<Value, DraftError> {
        let all = entries(draft, key)?;
        let size = with_rows(draft, |draft| draft.list_size(key))?;
        counted(all.into_iter().map(|(id, value)| (id.bytes().clone(), value)).collect(), size)
    }

    /// An element has a row with its value, and one that says where it stands if it was moved.
    fn show(&self, rows: BTreeMap<Bytes, Bytes>) -> Value {
        let element = |(name, value): (&Bytes, &Bytes)| {
            let id = Position::parse(name.clone())?;
            let moved = rows.get(&place_row(&id)).and_then(|place| Position::parse(place.clone()));
            let place = moved.unwrap_or_else(|| id.clone());
            Some((order(&place, &id), (name.clone(), value.clone())))
        };
        rows.iter().filter_map(element).collect::<BTreeMap<_, _>>().into_values().collect()
    }
}

fn removed(key: &Key, id: &Position, deeds: &mut Deeds) {
    deeds.did(KIND, key, id.bytes().clone(), Deed::Remove);
    deeds.did(KIND, key, place_row(id), Deed::Remove);
}

fn entries(draft: &mut Draft, key: &Key) -> Result<Vec<(Position, Bytes)>, DraftError> {
    let mut all = Vec::new();
    let mut after = None;
    loop {
        let page = with_rows(draft, |draft| draft.list_entries(key, after.as_ref(), None, false, PAGE))?;
        all.extend(page.items);
        match page.next {
            Some(next) => after = Some(next),
            None => return Ok(all),
        }
    }
}
