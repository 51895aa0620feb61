//! `crdt_*` for counters, registers, maps and sets: the same values that components see.

use super::call::{Answer, Call, Failure, Listing, Span, with_room};
use crate::instance::Data;
use bytes::Bytes;
use numax_crdt::Kind::{self, Counter, Map, PnCounter, Register, Set};
use numax_crdt::limits::MAX_FIELD;
use numax_crdt::{Key, Range};
use numax_replica::{Draft, DraftError, Page};

/// Entries of a collection that are read at a time.
pub(super) const STEP: usize = 1000;

/// Bytes of a counter's value.
const NUMBER: usize = size_of::<u64>();

async fn write(
    data: &mut Data,
    kind: Kind,
    key: &str,
    bytes: usize,
    step: impl FnMut(&mut Draft, &Key) -> Result<(), DraftError>,
) -> Answer {
    with_room(&mut data.session).await?.write(kind, key, bytes, step).await?;
    Ok(0)
}

/// A whole collection.
async fn list<T>(
    mut c: Call<'_>,
    kind: Kind,
    key: Span,
    out: Span,
    read: impl Fn(&mut Draft, &Key, &Range, usize) -> Result<Page<T>, DraftError>,
    encode: fn(&mut Listing, T) -> Answer<()>,
) -> Answer {
    let mut listing = Listing::new(out, &c.data.session)?;
    let mut rest = Range::default();
    let key = c.data.session.readable(kind, c.memory.key(key)?)?;
    loop {
        let page = c.data.session.step(|d| read(d, &key, &rest, STEP)).await?;
        page.items.into_iter().try_for_each(|item| encode(&mut listing, item))?;
        let Some(last) = page.next else { return listing.write(&mut c.memory) };
        rest = rest.behind(&last);
    }
}

pub(super) async fn crdt_gcounter_inc(c: Call<'_>, key: Span, by: u64) -> Answer {
    write(c.data, Counter, c.memory.key(key)?, NUMBER, |d, key| d.counter_increment(key, by)).await
}

pub(super) async fn crdt_gcounter_value(mut c: Call<'_>, key: Span, out: Span) -> Answer {
    out.holds(NUMBER)?;
    let value = c.data.session.read(Counter, c.memory.key(key)?, Draft::counter_value).await?;
    c.memory.write(out, &value.to_le_bytes())
}

pub(super) async fn crdt_pncounter_inc(c: Call<'_>, key: Span, by: u64) -> Answer {
    write(c.data, PnCounter, c.memory.key(key)?, NUMBER, |d, key| d.pn_counter_increment(key, by)).await
}

pub(super) async fn crdt_pncounter_dec(c: Call<'_>, key: Span, by: u64) -> Answer {
    write(c.data, PnCounter, c.memory.key(key)?, NUMBER, |d, key| d.pn_counter_decrement(key, by)).await
}

pub(super) async fn crdt_pncounter_value(mut c: Call<'_>, key: Span, out: Span) -> Answer {
    out.holds(NUMBER)?;
    let value = c.data.session.read(PnCounter, c.memory.key(key)?, Draft::pn_counter_value).await?;
    c.memory.write(out, &value.to_le_bytes())
}

pub(super) async fn crdt_lww_set(c: Call<'_>, key: Span, value: Span) -> Answer {
    let key = c.memory.key(key)?;
    let value = c.memory.value(value)?;
    write(c.data, Register, key, value.len(), |d, key| d.register_set(key, value.clone())).await
}

pub(super) async fn crdt_lww_get(mut c: Call<'_>, key: Span, out: Span) -> Answer {
    out.check_capacity()?;
    let value = c.data.session.read(Register, c.memory.key(key)?, Draft::register_get).await?;
    c.memory.write(out, &value.ok_or(Failure::NotFound)?)
}

pub(super) async fn crdt_lww_map_set(c: Call<'_>, key: Span, field: Span, value: Span) -> Answer {
    let key = c.memory.key(key)?;
    let field = c.memory.text("field", field, MAX_FIELD)?.as_bytes();
    let value = c.memory.value(value)?;
    write(c.data, Map, key, field.len() + value.len(), |d, key| d.map_set(key, field, value.clone())).await
}

pub(super) async fn crdt_lww_map_remove(c: Call<'_>, key: Span, field: Span) -> Answer {
    let key = c.memory.key(key)?;
    let field = c.memory.text("field", field, MAX_FIELD)?.as_bytes();
    write(c.data, Map, key, field.len(), |d, key| d.map_remove(key, field)).await
}

pub(super) async fn crdt_lww_map_get(mut c: Call<'_>, key: Span, field: Span, out: Span) -> Answer {
    out.check_capacity()?;
    let key = c.memory.key(key)?;
    let field = c.memory.text("field", field, MAX_FIELD)?.as_bytes();
    let value = c.data.session.read(Map, key, |d, key| d.map_get(key, field)).await?;
    c.memory.write(out, &value.ok_or(Failure::NotFound)?)
}

pub(super) async fn crdt_lww_map_contains(c: Call<'_>, key: Span, field: Span) -> Answer {
    let key = c.memory.key(key)?;
    let field = c.memory.text("field", field, MAX_FIELD)?.as_bytes();
    Ok(c.data.session.read(Map, key, |d, key| d.map_contains(key, field)).await?.into())
}

pub(super) async fn crdt_lww_map_entries(c: Call<'_>, key: Span, out: Span) -> Answer {
    // Unlike in the rows of `db_scan`, each length stands right before its bytes.
    let encode = |listing: &mut Listing, (field, value): (Bytes, Bytes)| {
        listing.push(&[&field])?;
        listing.extend(&[&value])
    };
    list(c, Map, key, out, Draft::map_entries, encode).await
}

pub(super) async fn crdt_orset_add(c: Call<'_>, key: Span, element: Span) -> Answer {
    let key = c.memory.key(key)?;
    let element = c.memory.text("element", element, MAX_FIELD)?.as_bytes();
    write(c.data, Set, key, element.len(), |d, key| d.set_add(key, Bytes::copy_from_slice(element))).await
}

pub(super) async fn crdt_orset_remove(c: Call<'_>, key: Span, element: Span) -> Answer {
    let key = c.memory.key(key)?;
    let element = c.memory.text("element", element, MAX_FIELD)?.as_bytes();
    write(c.data, Set, key, element.len(), |d, key| d.set_remove(key, element)).await
}

pub(super) async fn crdt_orset_contains(c: Call<'_>, key: Span, element: Span) -> Answer {
    let key = c.memory.key(key)?;
    let element = c.memory.text("element", element, MAX_FIELD)?.as_bytes();
    Ok(c.data.session.read(Set, key, |d, key| d.set_contains(key, element)).await?.into())
}

pub(super) async fn crdt_orset_elements(c: Call<'_>, key: Span, out: Span) -> Answer {
    list(c, Set, key, out, Draft::set_elements, |listing, element| listing.push(&[&element])).await
}
