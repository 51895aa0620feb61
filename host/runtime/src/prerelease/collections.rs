//! Maps, sets, and the keys of a family.
//!
//! A set's elements are any bytes here. The released interface takes only short text, so sets use the session directly.

use super::bindings::Answer;
use super::bindings::old::common::CrdtKind;
use super::bindings::old::crdt;
use super::handle::{Handle, close, open, resolve};
use super::page;
use crate::api::bindings::host::{maps, sets};
use crate::api::page::{hold, keys};
use crate::instance::Data;
use crate::session::{Session, fits};
use bytes::Bytes;
use numax_crdt::limits::MAX_VALUE;
use numax_crdt::{Kind, Range};

impl crdt::Host for Data {
    async fn keys(
        &mut self,
        kind: CrdtKind,
        prefix: String,
        after: Option<String>,
        limit: u32,
    ) -> Answer<crdt::KeyPage> {
        let range = page::range(prefix, after, limit)?;
        let (keys, next) = keys(&mut self.session, kind.into(), &range).await?;
        Ok(crdt::KeyPage { keys, next })
    }
}

impl crdt::HostLwwMap for Data {
    async fn open(&mut self, key: String) -> Answer<Handle> {
        open(self, Kind::Map, key)
    }

    async fn set(&mut self, this: Handle, field: String, value: Vec<u8>) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(maps::Host::set(session, key, field, value).await?)
    }

    async fn get(&mut self, this: Handle, field: String) -> Answer<Option<Vec<u8>>> {
        let (session, key) = resolve(self, this)?;
        Ok(maps::Host::get(session, key, field).await?)
    }

    async fn contains(&mut self, this: Handle, field: String) -> Answer<bool> {
        let (session, key) = resolve(self, this)?;
        Ok(maps::Host::contains(session, key, field).await?)
    }

    async fn remove(&mut self, this: Handle, field: String) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(maps::Host::remove(session, key, field).await?)
    }

    async fn entries(&mut self, this: Handle, after: Option<String>, limit: u32) -> Answer<crdt::MapPage> {
        let (session, key) = resolve(self, this)?;
        let range = page::range(String::new(), after, limit)?;
        let maps::Page { entries, next } = maps::Host::entries(session, key, range).await?;
        Ok(crdt::MapPage { entries, next })
    }

    async fn size(&mut self, this: Handle) -> Answer<u64> {
        let (session, key) = resolve(self, this)?;
        Ok(maps::Host::size(session, key).await?)
    }

    async fn clear(&mut self, this: Handle) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        let key = Session::key(&key)?;
        page::clear(
            session,
            (Kind::Map.into(), key.as_bytes().into()),
            Range::default(),
            |draft, range, limit| Ok(page::names(draft.map_entries(&key, range, limit)?)),
            |draft, field| draft.map_remove(&key, field),
        )
        .await
        .map(drop)
    }

    async fn drop(&mut self, this: Handle) -> wasmtime::Result<()> {
        close(self, this)
    }
}

impl crdt::HostOrSet for Data {
    async fn open(&mut self, key: String) -> Answer<Handle> {
        open(self, Kind::Set, key)
    }

    async fn add(&mut self, this: Handle, element: Vec<u8>) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        let element = Bytes::from(element);
        Ok(session.write(Kind::Set, &key, element.len(), |d, key| d.set_add(key, element.clone())).await?)
    }

    async fn remove(&mut self, this: Handle, element: Vec<u8>) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(session.write(Kind::Set, &key, element.len(), |d, key| d.set_remove(key, &element)).await?)
    }

    async fn contains(&mut self, this: Handle, element: Vec<u8>) -> Answer<bool> {
        let (session, key) = resolve(self, this)?;
        let _held = session.hold_bytes(element.len())?;
        Ok(session.read(Kind::Set, &key, |d, key| d.set_contains(key, &element)).await?)
    }

    async fn elements(&mut self, this: Handle, after: Option<Vec<u8>>, limit: u32) -> Answer<crdt::SetPage> {
        let (session, key) = resolve(self, this)?;
        let (limit, cursor_bytes) = (page::limit(limit)? as usize, after.as_ref().map_or(0, Vec::len));
        fits("element", cursor_bytes, MAX_VALUE)?;
        let _held = session.hold_bytes(cursor_bytes)?;
        let range = after.map_or_else(Range::default, |after| Range::default().behind(&after));
        let page = session.read(Kind::Set, &key, |d, key| d.set_elements(key, &range, limit)).await?;
        hold(session, page.items.len(), page.items.iter().map(Bytes::len).sum())?;
        let elements = page.items.into_iter().map(Vec::from).collect();
        Ok(crdt::SetPage { elements, next: page.next.map(Vec::from) })
    }

    async fn size(&mut self, this: Handle) -> Answer<u64> {
        let (session, key) = resolve(self, this)?;
        Ok(sets::Host::size(session, key).await?)
    }

    async fn clear(&mut self, this: Handle) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        let key = Session::key(&key)?;
        page::clear(
            session,
            (Kind::Set.into(), key.as_bytes().into()),
            Range::default(),
            |draft, range, limit| draft.set_elements(&key, range, limit),
            |draft, element| draft.set_remove(&key, element),
        )
        .await
        .map(drop)
    }

    async fn drop(&mut self, this: Handle) -> wasmtime::Result<()> {
        close(self, this)
    }
}
