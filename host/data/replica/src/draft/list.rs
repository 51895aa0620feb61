//! The lists of a draft: committed elements with those that the turn inserted, moved and removed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::{
    Key, Kind, Position, Range,
    family::lists::{self, Element},
    limits::{MAX_POSITION, MAX_VALUE},
    position::Side,
    rows::next,
};
use numax_store::directed;

use super::{
    Draft, DraftError, Page, RowWrite, Takes, allowed, both, each, named, page::MAX_PAGE_BYTES, within,
};
use crate::rows::overlay::bounds;

const KIND: Kind = Kind::List;

/// The elements that a turn has moved, by list.
pub(super) type Moved = BTreeMap<Key, BTreeSet<Position>>;

/// Where in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// Before all others.
    First,
    /// Behind all others.
    Last,
    /// Right before this element, or where it stood.
    Before(Position),
    /// Right behind this element, or where it stood.
    Behind(Position),
}

/// A part of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListPage {
    /// Elements with their values, in the order that was asked for.
    pub items: Vec<(Position, Bytes)>,
    /// The last of them, to go on behind (or before, when going backwards); none at the end.
    pub next: Option<Position>,
}

impl Draft {
    /// Inserts an element and answers its id.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] also when the id would be too long. See [`DraftError`] for the rest, as for every function
    /// here.
    pub fn list_insert(&mut self, key: &Key, place: &Place, value: Bytes) -> Result<Position, DraftError> {
        allowed(key.as_bytes())?;
        within("value", &value, MAX_VALUE)?;
        let id = self.new_place(key, place, None)?;
        let insertion = RowWrite { takes: Takes::Seen(Vec::new()), put: Some(value), replaces: 0 };
        self.row_write(KIND, key, id.bytes(), insertion)?;
        Ok(id)
    }

    /// Writes an element with a given id and place, whether or not it exists. It is for imports, which keep ids. Until the commit,
    /// [`list_entries`](Self::list_entries) can omit such an element; [`list_ids`](Self::list_ids) has it.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn list_put(&mut self, key: &Key, Element { place, id, value }: &Element) -> Result<(), DraftError> {
        allowed(key.as_bytes())?;
        within("value", value, MAX_VALUE)?;
        self.row_set(KIND, key, id.bytes(), value.clone())?;
        match place == id {
            true => self.row_remove(KIND, key, &lists::place_row(id)),
            false => self.row_set(KIND, key, &lists::place_row(id), place.bytes().clone()),
        }
    }

    /// Moves an element, which keeps its id and its value.
    ///
    /// # Errors
    /// [`DraftError::NotFound`] when it is gone or never was.
    pub fn list_move(&mut self, key: &Key, id: &Position, place: &Place) -> Result<(), DraftError> {
        if self.list_get(key, id)?.is_none() {
            return Err(not_found(key, id));
        }
        // The commit will read where it stands now.
        self.stands(key, id)?;
        let new = self.new_place(key, place, Some(id))?;
        let write = RowWrite { takes: Takes::All, put: Some(new.bytes().clone()), replaces: 0 };
        self.row_write(KIND, key, &lists::place_row(id), write)?;
        self.moved.entry(key.clone()).or_default().insert(id.clone());
        Ok(())
    }

    /// An element's value; none when it is removed or never was.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn list_get(&mut self, key: &Key, id: &Position) -> Result<Option<Bytes>, DraftError> {
        self.row_get(KIND, key, id.bytes())
    }

    /// Writes an element anew, where it stands.
    ///
    /// # Errors
    /// [`DraftError::NotFound`] when it is gone or never was.
    pub fn list_set(&mut self, key: &Key, id: &Position, value: Bytes) -> Result<(), DraftError> {
        within("value", &value, MAX_VALUE)?;
        if self.list_get(key, id)?.is_none() {
            return Err(not_found(key, id));
        }
        // One that the turn has inserted stays an insertion.
        match self.writes(KIND, key).get(id.bytes()).cloned() {
            Some(own) => self.row_write(KIND, key, id.bytes(), RowWrite { put: Some(value), ..own }),
            None => self.row_set(KIND, key, id.bytes(), value),
        }
    }

    /// Removes an element; that it is not there is no error.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn list_remove(&mut self, key: &Key, id: &Position) -> Result<(), DraftError> {
        // Both are read before either is written.
        let place = lists::place_row(id);
        self.row_removal(KIND, key, &place)?;
        self.row_remove(KIND, key, id.bytes())?;
        self.row_remove(KIND, key, &place)?;
        if let Some(moved) = self.moved.get_mut(key) {
            moved.remove(id);
            // Nothing counts it any more.
            if moved.is_empty() {
                self.moved.remove(key);
            }
        }
        Ok(())
    }

    /// Elements in the order of the list, or against it, that stand behind `after` and before `before`; at most 1 MiB of
    /// them, or one. Elements that are gone say where they stood.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn list_entries(
        &mut self,
        key: &Key,
        after: Option<&Position>,
        before: Option<&Position>,
        back: bool,
        limit: usize,
    ) -> Result<ListPage, DraftError> {
        allowed(key.as_bytes())?;
        let order = |id: &Position| Ok::<_, DraftError>(lists::order(&self.stands(key, id)?, id));
        let from = after.map(|id| order(id).map(|order| next(&order))).transpose()?.unwrap_or_default();
        let to = before.map(order).transpose()?;
        let mut rest = Range { from, to, back };
        let limit = limit.max(1);
        let mut items: Vec<(Position, Bytes)> = Vec::new();
        let mut bytes: usize = 0;
        loop {
            let step = self.step.min(limit.saturating_add(1) - items.len());
            let part = self.elements(key, &rest, step)?;
            let is_last = part.len() < step;
            for element in part {
                bytes = bytes.saturating_add(element.id.bytes().len() + element.value.len());
                if items.len() == limit || (bytes > MAX_PAGE_BYTES && !items.is_empty()) {
                    let next = items.last().map(|(id, _)| id.clone());
                    return Ok(ListPage { items, next });
                }
                rest = rest.behind(&element.order());
                items.push((element.id, element.value));
            }
            if is_last {
                return Ok(ListPage { items, next: None });
            }
        }
    }

    /// How many elements the list holds.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn list_size(&mut self, key: &Key) -> Result<u64, DraftError> {
        self.row_count(KIND, key)
    }

    /// Element ids in byte order, which moves do not change. A page can be empty and still have a next one.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn list_ids(&mut self, key: &Key, range: &Range, limit: usize) -> Result<Page<Bytes>, DraftError> {
        let mut page = self.row_entries(KIND, key, range, limit)?.map(|(name, _)| name);
        // The other rows hold the positions of moved elements.
        page.items.retain(|name| Position::parse(name.clone()).is_some());
        Ok(page)
    }

    /// The position by which an element is sorted: its id, unless it was moved.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn list_position(&self, key: &Key, id: &Position) -> Result<Position, DraftError> {
        allowed(key.as_bytes())?;
        self.stands(key, id)
    }

    /// Where an element stands for the turn, or stood.
    fn stands(&self, key: &Key, id: &Position) -> Result<Position, DraftError> {
        let own = self.writes(KIND, key).get(&lists::place_row(id));
        match own.and_then(|own| Position::parse(own.put.clone()?)) {
            Some(place) => Ok(place),
            None => self.committed(KIND, key, |rows| lists::place(rows, id)),
        }
    }

    /// A new place. `moving` is the element that goes there, which is no neighbour of itself.
    fn new_place(
        &mut self,
        key: &Key,
        place: &Place,
        moving: Option<&Position>,
    ) -> Result<Position, DraftError> {
        // Ids come from clients, and an element beside such a one could close an end of the list for everybody.
        if let Place::Before(id) | Place::Behind(id) = place
            && !id.leaves_room()
            && self.list_get(key, id)?.is_none()
        {
            return Err(DraftError::Invalid(format!(
                "the list {} has no such element, and no position is free beside its id",
                named(key)
            )));
        }
        // The next element in a direction, from one on or from an end.
        let next_from = |at: Option<(&Position, &Position)>, back: bool| {
            let order = at.map(|(place, id)| lists::order(place, id));
            let whole = Range { back, ..Range::default() };
            let rest = order.map_or(whole.clone(), |order| whole.behind(&order));
            let found = self.elements(key, &rest, 2)?;
            Ok::<_, DraftError>(
                found.into_iter().find(|next| Some(&next.id) != moving).map(|next| next.place),
            )
        };
        let (side, left, right) = match place {
            Place::First => (Side::Before, None, next_from(None, false)?),
            Place::Last => (Side::Behind, next_from(None, true)?, None),
            Place::Before(id) => {
                let right = self.stands(key, id)?;
                (Side::Before, next_from(Some((&right, id)), true)?, Some(right))
            }
            Place::Behind(id) => {
                let left = self.stands(key, id)?;
                let right = next_from(Some((&left, id)), false)?;
                (Side::Behind, Some(left), right)
            }
        };
        let writes = self.writes(KIND, key);
        let mine = |id: &Position| writes.get(id.bytes()).is_some_and(is_insertion);
        let new = self
            .reader
            .shared
            .with_places(|places| places.between(key, side, left.as_ref(), right.as_ref(), mine));
        new.ok_or_else(|| {
            DraftError::Invalid(format!(
                "cannot insert at this position of the list {}: the id would exceed {MAX_POSITION} bytes",
                named(key)
            ))
        })
    }

    /// Up to `limit` elements of a range of [orders](lists::order), as the turn sees them; fewer at its end.
    fn elements(&self, key: &Key, range: &Range, limit: usize) -> Result<Vec<Element>, DraftError> {
        let nothing = BTreeSet::new();
        let writes = self.writes(KIND, key);
        let moved = self.moved.get(key).unwrap_or(&nothing);
        let is_gone = |id: &Position| writes.get(id.bytes()).is_some_and(|own| own.put.is_none());
        let hidden = |id: &Position| moved.contains(id) || is_gone(id);
        let (mut found, values) = self.committed(KIND, key, |rows| {
            both(lists::list(rows, range, limit, &hidden), each(moved, |id| lists::get(rows, id)))
        })?;
        let value = |id: &Position| writes.get(id.bytes()).and_then(|own| own.put.clone());
        for element in &mut found {
            element.value = value(&element.id).unwrap_or_else(|| std::mem::take(&mut element.value));
        }
        for (id, committed) in moved.iter().zip(values) {
            let place = writes.get(&lists::place_row(id)).and_then(|own| Position::parse(own.put.clone()?));
            if let (Some(place), Some(value)) = (place, value(id).or(committed))
                && range.contains(&lists::order(&place, id))
            {
                found.push(Element { place, id: id.clone(), value });
            }
        }
        let own = writes.range(bounds(&lists::ids(range))).filter(|(_, own)| is_insertion(own));
        let own = own.filter_map(|(name, own)| Some((Position::parse(name.clone())?, own.put.clone()?)));
        let own = own.filter(|(id, _)| !moved.contains(id) && range.contains(&lists::order(id, id)));
        let element = |(id, value): (Position, Bytes)| Element { place: id.clone(), id, value };
        found.extend(directed(own, range.back).take(limit).map(element));
        found.sort_by_cached_key(Element::order);
        if range.back {
            found.reverse();
        }
        found.truncate(limit);
        Ok(found)
    }
}

fn is_insertion(own: &RowWrite) -> bool {
    own.put.is_some() && own.takes == Takes::Seen(Vec::new())
}

fn not_found(key: &Key, id: &Position) -> DraftError {
    DraftError::NotFound(format!("the list {} has no element {id}", named(key)))
}
