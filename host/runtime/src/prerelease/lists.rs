//! Lists.
//!
//! The pre-release host gave each element a UUID, which an app may have stored. `numax migrate` embeds the UUID in the
//! element's id, so the app still knows the element by it. Elements inserted since have the ids of the released API.

use super::bindings::old::crdt;
use super::bindings::{Answer, Failure};
use super::handle::{Handle, close, open, resolve};
use super::page;
use crate::api::bindings::host::lists;
use crate::instance::Data;
use crate::session::{Session, SessionError};
use bytes::Bytes;
use numax_crdt::{Key, Kind, ParsePositionError, Position, Range};
use numax_replica::Place;
use uuid::Uuid;

/// The id that the migration gives to the element with this UUID.
fn migrated(uuid: Uuid) -> Option<Position> {
    let (head, tail) = uuid.as_bytes().split_at(13);
    Position::parse([&[0xc7, 0x01], head, &[0xc3, 0x01], tail, &[0x80]].concat().into())
}

/// The inverse of [`migrated`].
fn uuid_of(position: &Position) -> Option<Uuid> {
    let bytes = position.bytes();
    let uuid = Uuid::from_slice(&[bytes.get(2..15)?, bytes.get(17..20)?].concat()).ok()?;
    (migrated(uuid)? == *position).then_some(uuid)
}

fn parse_id(id: &str) -> Result<Position, SessionError> {
    match Uuid::try_parse(id).ok().filter(|_| id.contains('-')).and_then(migrated) {
        Some(position) => Ok(position),
        None => id.parse().map_err(|error: ParsePositionError| SessionError::Invalid(error.to_string())),
    }
}

/// An id of the released API, as the guest knows it.
fn guest_id(id: String) -> String {
    id.parse().ok().as_ref().and_then(uuid_of).map_or(id, |uuid| uuid.to_string())
}

/// The position of an element that is still in the list.
async fn existing(session: &mut Session, list: &Key, id: &str) -> Answer<Position> {
    let position = parse_id(id)?;
    session.step(|draft| draft.list_get(list, &position)).await?.ok_or(Failure::NotFound)?;
    Ok(position)
}

/// The cursor for the page after an element.
///
/// The migration stores some elements as moved, and a list forgets a move when the element is removed. So the cursor of a moved
/// element is `ID@PLACE`. Otherwise a guest that removes elements while it pages would skip some.
async fn cursor_after(session: &mut Session, list: &Key, id: String) -> Answer<String> {
    let position = parse_id(&id)?;
    let place = session.step(|draft| draft.list_position(list, &position)).await?;
    Ok(if place == position { guest_id(id) } else { format!("{}@{place}", guest_id(id)) })
}

/// The position after which a cursor continues.
async fn resume_at(session: &mut Session, list: &Key, cursor: &str) -> Answer<Position> {
    let Some((id, place)) = cursor.split_once('@') else { return Ok(parse_id(cursor)?) };
    match existing(session, list, id).await {
        Err(Failure::NotFound) => Ok(parse_id(place)?),
        found => found,
    }
}

impl crdt::HostRga for Data {
    async fn open(&mut self, key: String) -> Answer<Handle> {
        open(self, Kind::List, key)
    }

    async fn insert(&mut self, this: Handle, after: Option<String>, value: Vec<u8>) -> Answer<String> {
        let (session, key) = resolve(self, this)?;
        let key = session.writable(Kind::List, &key, value.len())?;
        let (_held, value) = (session.hold_bytes(value.len())?, Bytes::from(value));
        let place = match after {
            Some(id) => Place::Behind(existing(session, &key, &id).await?),
            None => Place::First,
        };
        Ok(session.step(|draft| draft.list_insert(&key, &place, value.clone())).await?.to_string())
    }

    async fn push(&mut self, this: Handle, value: Vec<u8>) -> Answer<String> {
        let (session, key) = resolve(self, this)?;
        Ok(lists::Host::insert(session, key, lists::Place::Last, value).await?)
    }

    async fn get(&mut self, this: Handle, id: String) -> Answer<Option<Vec<u8>>> {
        let (session, key) = resolve(self, this)?;
        let id = parse_id(&id)?.to_string();
        Ok(lists::Host::get(session, key, id).await?)
    }

    async fn remove(&mut self, this: Handle, id: String) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        let key = session.writable(Kind::List, &key, id.len())?;
        let position = existing(session, &key, &id).await?;
        Ok(session.step(|draft| draft.list_remove(&key, &position)).await?)
    }

    async fn entries(&mut self, this: Handle, after: Option<String>, limit: u32) -> Answer<crdt::RgaPage> {
        let (session, key) = resolve(self, this)?;
        let list = session.readable(Kind::List, &key)?;
        let after = match after {
            Some(cursor) => Some(resume_at(session, &list, &cursor).await?.to_string()),
            None => None,
        };
        let range = page::range(String::new(), after, limit)?;
        let page = lists::Host::entries(session, key, range).await?;
        let entries = page.entries.into_iter().map(|(id, value)| (guest_id(id), value)).collect();
        let next = match page.next {
            Some(id) => Some(cursor_after(session, &list, id).await?),
            None => None,
        };
        Ok(crdt::RgaPage { entries, next })
    }

    async fn size(&mut self, this: Handle) -> Answer<u64> {
        let (session, key) = resolve(self, this)?;
        Ok(lists::Host::size(session, key).await?)
    }

    async fn clear(&mut self, this: Handle) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        let key = Session::key(&key)?;
        page::clear(
            session,
            (Kind::List.into(), key.as_bytes().into()),
            Range::default(),
            |draft, range, limit| draft.list_ids(&key, range, limit),
            |draft, id| Position::parse(id.clone()).map_or(Ok(()), |id| draft.list_remove(&key, &id)),
        )
        .await
        .map(drop)
    }

    async fn drop(&mut self, this: Handle) -> wasmtime::Result<()> {
        close(self, this)
    }
}
