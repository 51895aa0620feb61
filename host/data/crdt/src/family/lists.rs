//! Lists: elements in the order of their places.
//!
//! An element's position is its id. Rows, by subkey:
//! - `1, position` → the value;
//! - `1, position, 0` → where the element stands, if it was moved: another position;
//! - `2, place, 0, position` → nothing: a moved element by its place. Follows from the row before.
//!
//! No position goes on with a zero, so the two rows of an element are neighbours, and none is taken for the other.

use bytes::Bytes;

use super::{
    ENTRY, entries,
    head::{Count, counted},
    named,
};
use crate::{
    codec::CodecError,
    id::Dot,
    kind::{Kind, OpKind},
    position::{self, Position},
    row,
    rows::{ApplyError, Range, RowError, Rows, RowsInOrder, RowsMut, damaged, next},
};

const KIND: Kind = Kind::List;
/// The first byte of the subkeys of moved elements by place.
const MOVED: u8 = 2;
/// What stands behind a position in the name of another row.
const MARK: u8 = 0;
/// Rows to ask for at once at least.
const STEP: usize = 16;
/// The same at most for passing moved elements. A reader who misses rows begins anew, so steps must be few.
const STRIDE: usize = 512;

/// An element as it stands in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Element {
    /// Where it stands. Its id, unless it was moved.
    pub place: Position,
    /// Its id.
    pub id: Position,
    /// Its value.
    pub value: Bytes,
}

impl Element {
    /// What elements are sorted by: see [`order`].
    pub fn order(&self) -> Bytes {
        order(&self.place, &self.id)
    }
}

/// The name by which an element at a place comes in the list's order.
pub fn order(place: &Position, id: &Position) -> Bytes {
    [place.bytes(), &[MARK][..], id.bytes()].concat().into()
}

/// The name of the row that says where an element stands.
pub fn place_row(id: &Position) -> Bytes {
    next(id.bytes())
}

/// The id of the element that a row is about, by the row's name.
pub fn element_of(row: &Bytes) -> Bytes {
    row.slice(..position::prefix(row))
}

/// The range of ids in which those elements of a range of [orders](order) lie that were never moved, and perhaps its neighbours.
pub fn ids(range: &Range) -> Range {
    let cut = |order: &Bytes| order.slice(..position::prefix(order));
    Range {
        from: cut(&range.from),
        to: range.to.as_ref().map(|to| [&cut(to)[..], &[MARK + 1]].concat().into()),
        back: range.back,
    }
}

/// What an order's name says.
fn parse_order(name: &Bytes) -> Option<(Position, Position)> {
    let end = position::prefix(name);
    Some((Position::parse(name.slice(..end))?, Position::parse(name.slice((end + 1).min(name.len())..))?))
}

/// `Ok` when an operation's row and value are those of a list.
pub(crate) fn check(name: &Bytes, value: Option<&Bytes>) -> Result<(), CodecError> {
    let is_position = |bytes: Bytes| Position::parse(bytes).is_some();
    let is_place = || {
        let id = name.strip_suffix(&[MARK]).map(|id| name.slice_ref(id));
        id.is_some_and(is_position) && value.is_none_or(|place| is_position(place.clone()))
    };
    if is_position(name.clone()) || is_place() {
        return Ok(());
    }
    Err(CodecError::Malformed { what: "position" })
}

/// An element's value; none when it is gone or never was.
///
/// # Errors
/// When rows cannot be read or are damaged, as for every read here.
pub fn get(rows: &dyn Rows, id: &Position) -> Result<Option<Bytes>, ApplyError> {
    entries::get(rows, KIND, id.bytes())
}

/// Where an element stands, or stood.
///
/// # Errors
/// See [`get`].
pub fn place(rows: &dyn Rows, id: &Position) -> Result<Position, ApplyError> {
    let moved = rows.get(&named(KIND, &place_row(id)))?;
    moved.map_or(Ok(id.clone()), |row| place_in(&row))
}

fn place_in(row: &Bytes) -> Result<Position, ApplyError> {
    let place = Position::parse(row::value(KIND, row)?);
    place.ok_or(CodecError::Malformed { what: "place" }).map_err(damaged(KIND))
}

/// Up to `limit` elements in order, of a range of [orders](order), without those that `hidden` names. Fewer mean that
/// there are no more.
///
/// # Errors
/// See [`get`].
pub fn list(
    rows: &dyn RowsInOrder,
    range: &Range,
    limit: usize,
    hidden: &dyn Fn(&Position) -> bool,
) -> Result<Vec<Element>, ApplyError> {
    let some_moved = Count::of(KIND, rows)?.moved > 0;
    let mut out = unmoved(rows, range, limit, some_moved, hidden)?;
    if some_moved {
        out.extend(moved(rows, range, limit, hidden)?);
        out.sort_by_cached_key(Element::order);
        if range.back {
            out.reverse();
        }
        out.truncate(limit);
    }
    Ok(out)
}

/// The elements that stand where they were inserted.
fn unmoved(
    rows: &dyn RowsInOrder,
    range: &Range,
    limit: usize,
    some_moved: bool,
    hidden: &dyn Fn(&Position) -> bool,
) -> Result<Vec<Element>, ApplyError> {
    let mut rest = ids(range);
    let mut out: Vec<Element> = Vec::new();
    // The element whose place was read last, when going backwards.
    let mut gone: Option<Bytes> = None;
    let mut read: usize = 0;
    loop {
        let passed = read.saturating_sub(out.len());
        let step = (limit - out.len()).max(passed.clamp(STEP, STRIDE));
        let found = rows.scan(&rest.within(&[ENTRY]), step)?;
        read += found.len();
        let last = found.len() < step;
        for (sub, row) in found {
            let name = sub.slice(1..);
            rest = rest.behind(&name);
            if let Some(id) = name.strip_suffix(&[MARK]).filter(|_| some_moved)
                && position::prefix(&name) == id.len()
            {
                out.pop_if(|element| element.id.bytes() == id);
                gone = Some(name.slice_ref(id));
                continue;
            }
            // Only now is it certain that the one before stays, because its place would have come by now.
            if out.len() == limit {
                return Ok(out);
            }
            let id = Position::parse(name).ok_or(CodecError::Malformed { what: "position" });
            let id = id.map_err(damaged(KIND))?;
            let is_moved = range.back && gone.as_ref() == Some(id.bytes());
            if !is_moved && !hidden(&id) && range.contains(&order(&id, &id)) {
                let value = row::value(KIND, &row)?;
                out.push(Element { place: id.clone(), id, value });
            }
        }
        if last || (out.len() == limit && !some_moved) {
            return Ok(out);
        }
    }
}

/// The elements that stand elsewhere.
fn moved(
    rows: &dyn RowsInOrder,
    range: &Range,
    limit: usize,
    hidden: &dyn Fn(&Position) -> bool,
) -> Result<Vec<Element>, ApplyError> {
    let mut out = Vec::new();
    let mut rest = range.clone();
    let mut miss = false;
    loop {
        let step = (limit - out.len()).max(STEP);
        let found = rows.scan(&rest.within(&[MOVED]), step)?;
        let last = found.len() < step;
        for (sub, _) in found {
            let name = sub.slice(1..);
            rest = rest.behind(&name);
            let element = parse_order(&name).ok_or(CodecError::Malformed { what: "order" });
            let (place, id) = element.map_err(damaged(KIND))?;
            // After a miss the reads go on, so that one load brings all of them.
            match get(rows, &id) {
                Ok(Some(value)) if !hidden(&id) => out.push(Element { place, id, value }),
                Ok(_) => {}
                Err(ApplyError::Row(RowError::Miss)) => miss = true,
                Err(error) => return Err(error),
            }
        }
        if miss {
            return Err(RowError::Miss.into());
        }
        if last || out.len() >= limit {
            return Ok(out);
        }
    }
}

/// Brings count and order up to date when a row has changed.
pub(crate) fn follow(
    rows: &mut dyn RowsMut,
    sub: &[u8],
    old: Option<Bytes>,
    new: Option<Bytes>,
    last: Dot,
) -> Result<Option<OpKind>, ApplyError> {
    let name = sub.get(1..).unwrap_or_default();
    let Some(id) = name.strip_suffix(&[MARK]).filter(|id| position::prefix(name) == id.len()) else {
        Count::follow(KIND, rows, last, |count| {
            count.live = counted(count.live, old.is_some(), new.is_some());
        })?;
        return entries::change(KIND, old.as_ref(), new.as_ref());
    };
    Count::follow(KIND, rows, last, |count| {
        count.moved = counted(count.moved, old.is_some(), new.is_some());
    })?;
    let index = |row: Option<&Bytes>| {
        let place = row.map(place_in).transpose()?;
        Ok::<_, ApplyError>(place.map(|place| [&[MOVED], &place.bytes()[..], &[MARK], id].concat()))
    };
    let old = index(old.as_ref())?;
    let new = index(new.as_ref())?;
    if old == new {
        return Ok(None);
    }
    if let Some(old) = old {
        rows.delete(&old)?;
    }
    if let Some(new) = new {
        rows.put(&new, Bytes::new())?;
    }
    Ok(Some(OpKind::Insert))
}
