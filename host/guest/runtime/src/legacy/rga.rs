//! `crdt_rga_*`: lists whose elements the guest knows by UUIDs.
//!
//! A position does not fit the 36 bytes of an id. So each list has a replicated map from UUID to position under a reserved
//! key. Its entries outlive their elements, because the ABI lets a guest insert behind a removed element.

use super::call::{Answer, Call, Failure, Listing, Span, with_room};
use super::crdt::STEP;
use super::system::unix_millis;
use crate::grant::{SessionError, list_ids};
use crate::instance::Data;
use crate::session::Session;
use numax_crdt::Kind::List;
use numax_crdt::limits::MAX_FIELD;
use numax_crdt::{Key, Position};
use numax_replica::Place;
use uuid::fmt::Hyphenated;
use wasmtime_wasi::WasiView;
use wasmtime_wasi::p2::bindings::random::insecure::Host as _;

/// The map of a list's ids. Its name has only the beginning of the list's key, which may have the greatest length already, and a hash.
fn ids_of(list: &Key) -> Answer<Key> {
    let start = list_ids(&String::from_utf8_lossy(list.as_bytes()));
    let hash = blake3::hash(list.as_bytes());
    let key = Key::new(format!("{start}\0{:.32}", hash.to_hex().as_str()));
    Ok(key.map_err(|error| SessionError::Invalid(error.to_string()))?)
}

async fn position(session: &mut Session, ids: &Key, id: &str) -> Answer<Option<Position>> {
    let found = session.step(|d| d.as_system(|d| d.map_get(ids, id.as_bytes()))).await?;
    Ok(found.and_then(|text| str::from_utf8(&text).ok()?.parse().ok()))
}

/// A UUID of version 7. It tells neither the time nor secure random bytes to a module that is not granted them.
fn new_id(data: &mut Data) -> wasmtime::Result<String> {
    let millis = if data.session.grant().policy().time() { unix_millis(data)? } else { 0 };
    let random = data.legacy().wasi.ctx().ctx.random().get_insecure_random_bytes(10)?;
    Ok(uuid::Builder::from_unix_timestamp_millis(millis, random.as_slice().try_into()?)
        .into_uuid()
        .to_string())
}

pub(super) async fn crdt_rga_insert(
    mut c: Call<'_>,
    key: Span,
    parent: Span,
    value: Span,
    out: Span,
) -> Answer {
    out.check_capacity()?;
    // A call that cannot tell the id must not insert; errors of the other arguments come first.
    let has_room = c.memory.output(out, Hyphenated::LENGTH).map(drop);
    let key = c.memory.key(key)?;
    let parent = (parent.len > 0).then(|| c.memory.text("parent", parent, MAX_FIELD)).transpose()?;
    let value = c.memory.value(value)?;
    has_room?;

    let key = c.data.session.writable(List, key, value.len() + Hyphenated::LENGTH)?;
    let ids = ids_of(&key)?;
    let id = new_id(c.data).map_err(Failure::Fatal)?;
    let session = with_room(&mut c.data.session).await?;
    let place = match parent {
        Some(parent) => position(session, &ids, parent).await?.map_or(Place::First, Place::Behind),
        None => Place::First,
    };
    let inserted = session.step(|d| d.list_insert(&key, &place, value.clone())).await?;
    session
        .step(|d| {
            // Also if the element has taken the last of the module's storage: without its id nobody could remove it.
            d.set_full(false);
            d.as_system(|d| d.map_set(&ids, id.as_bytes(), inserted.to_string().into()))
        })
        .await?;
    c.memory.write(out, id.as_bytes())
}

pub(super) async fn crdt_rga_delete(c: Call<'_>, key: Span, id: Span) -> Answer {
    let key = c.memory.key(key)?;
    let id = c.memory.text("id", id, MAX_FIELD)?;
    let key = c.data.session.writable(List, key, id.len())?;
    let session = with_room(&mut c.data.session).await?;
    if let Some(element) = position(session, &ids_of(&key)?, id).await? {
        session.step(|d| d.list_remove(&key, &element)).await?;
    }
    Ok(0)
}

pub(super) async fn crdt_rga_values(mut c: Call<'_>, key: Span, out: Span) -> Answer {
    let mut listing = Listing::new(out, &c.data.session)?;
    let mut after = None;
    let key = c.data.session.readable(List, c.memory.key(key)?)?;
    loop {
        let page = c.data.session.step(|d| d.list_entries(&key, after.as_ref(), None, false, STEP)).await?;
        page.items.iter().try_for_each(|(_, value)| listing.push(&[value]))?;
        after = page.next;
        if after.is_none() {
            return listing.write(&mut c.memory);
        }
    }
}
