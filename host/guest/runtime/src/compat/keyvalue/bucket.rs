//! An open store: reading, writing and listing its keys.

use super::{Answer, Failure, PREFIX};
use crate::instance::Data;
use crate::session::reads::Names;
use crate::session::{Cost, Session, SessionError, fits};
use bytes::Bytes;
use numax_crdt::limits::MAX_VALUE;
use numax_crdt::{Key, Kind, Range};
use numax_policy::Capability;
use wasmtime_wasi::WasiView;
use wasmtime_wasi::p2::bindings::random::insecure::Host as _;

/// Bytes of a key: with the store's name and an id it must fit the key of a counter.
const MAX_KEY: usize = 8000;

/// Keys of one page of a listing.
const PAGE: usize = 1000;

/// Bytes of an answer that cannot be paged. The host holds all of it before the guest's memory limit applies.
const MAX_ANSWER: usize = 16 << 20;

/// The id of a write.
pub(super) type Id = [u8; 8];

/// A store that the module is granted.
#[derive(Clone)]
pub(super) struct Bucket {
    pub(super) name: String,
    pub(super) map: Key,
}

/// What stands under a key.
pub(super) struct Entry {
    /// The map's field: id and value.
    pub(super) field: Bytes,
    pub(super) id: Id,
    /// The value with its increments.
    pub(super) value: Vec<u8>,
}

/// The number that a value is, in decimal text.
pub(super) fn number(value: &[u8]) -> Option<i64> {
    str::from_utf8(value).ok()?.parse().ok()
}

fn reserved(key: String) -> Result<Key, SessionError> {
    Key::new(key).map_err(|e| SessionError::Invalid(e.to_string()))
}

impl Bucket {
    pub(super) fn open(session: &Session, name: &str) -> Result<Bucket, SessionError> {
        // Components of wasmtime and wasmCloud name their only store so.
        let name = if name.is_empty() { "default" } else { name };
        session.authorise(Capability::KeyValue, name, Cost::Free)?;
        Ok(Bucket { name: name.to_owned(), map: reserved(format!("{PREFIX}{name}/"))? })
    }

    /// Begins a call. Having the handle is enough; asking again charges the call and puts it into the audit log.
    pub(super) fn access(&self, session: &Session, key: &str, cost: Cost) -> Result<(), SessionError> {
        fits("key", key.len(), MAX_KEY)?;
        session.authorise(Capability::KeyValue, &self.name, cost)
    }

    pub(super) fn counter(&self, key: &str, id: Id) -> Result<Key, SessionError> {
        reserved(format!("{PREFIX}{}/{key}/{:016x}", self.name, u64::from_be_bytes(id)))
    }

    /// The sum of the increments that follow a write.
    pub(super) async fn added(&self, session: &mut Session, key: &str, id: Id) -> Result<i64, SessionError> {
        let counter = self.counter(key, id)?;
        session.live.record(|reads| reads.add(Kind::PnCounter, Names::one(counter.as_bytes()), Names::ALL));
        session.step(|d| d.as_system(|d| d.pn_counter_value(&counter))).await
    }

    pub(super) async fn entry(
        &self,
        session: &mut Session,
        key: &str,
    ) -> Result<Option<Entry>, SessionError> {
        self.access(session, key, Cost::Free)?;
        session.live.record(|reads| reads.add(Kind::Map, Names::one(self.map.as_bytes()), Names::one(key)));
        let field = session.step(|d| d.as_system(|d| d.map_get(&self.map, key.as_bytes()))).await?;
        let Some(field) = field else { return Ok(None) };
        let damaged = || SessionError::Unavailable(format!("the value of {key:?} is damaged; set it again"));
        let (&id, written) = field.split_first_chunk().ok_or_else(damaged)?;
        let mut value = written.to_vec();
        if let Some(start) = number(written) {
            match self.added(session, key, id).await? {
                // "007" stays as it was written.
                0 => {}
                added => value = start.saturating_add(added).to_string().into(),
            }
        }
        Ok(Some(Entry { field, id, value }))
    }

    pub(super) async fn get(&self, session: &mut Session, key: &str) -> Answer<Option<Vec<u8>>> {
        Ok(self.entry(session, key).await?.map(|entry| session.give(entry.value)).transpose()?)
    }

    pub(super) async fn get_many(
        &self,
        session: &mut Session,
        keys: Vec<String>,
    ) -> Answer<Vec<(String, Option<Vec<u8>>)>> {
        let _keys = session.hold_list(keys.iter().map(String::len))?;
        let mut found = Vec::new();
        let mut bytes = 0;
        for key in keys {
            let value = self.entry(session, &key).await?.map(|entry| entry.value);
            bytes += size_of::<(String, Vec<u8>)>() + key.len() + value.as_ref().map_or(0, Vec::len);
            fits("answer", bytes, MAX_ANSWER)?;
            session.hold_answer(bytes)?;
            found.push((key, value));
        }
        Ok(found)
    }

    /// The field of a new write, which is charged to the module's quotas.
    pub(super) fn new_field(&self, data: &mut Data, key: &str, value: &[u8]) -> Answer<Bytes> {
        fits("value", value.len(), MAX_VALUE - size_of::<Id>())?;
        self.access(&data.session, key, Cost::Write(key.len() + value.len()))?;
        let id = data.ctx().ctx.random().get_insecure_random_u64().map_err(Failure::Fatal)?;
        Ok([&id.max(1).to_be_bytes(), value].concat().into())
    }

    pub(super) async fn set(&self, data: &mut Data, key: &str, value: &[u8]) -> Answer<()> {
        let field = self.new_field(data, key, value)?;
        Ok(data
            .session
            .step(|d| d.as_system(|d| d.map_set(&self.map, key.as_bytes(), field.clone())))
            .await?)
    }

    pub(super) async fn delete(&self, session: &mut Session, key: &str) -> Answer<()> {
        self.access(session, key, Cost::Write(key.len()))?;
        Ok(session.step(|d| d.as_system(|d| d.map_remove(&self.map, key.as_bytes()))).await?)
    }

    /// A page of the keys behind `after`, and the last of them if more follow.
    pub(super) async fn keys(
        &self,
        session: &mut Session,
        after: Option<String>,
    ) -> Answer<(Vec<String>, Option<String>)> {
        let (keys, next) = self.page(session, after).await?;
        session.hold_answer(memory_of(&keys))?;
        Ok((keys, next))
    }

    async fn page(
        &self,
        session: &mut Session,
        after: Option<String>,
    ) -> Answer<(Vec<String>, Option<String>)> {
        self.access(session, after.as_deref().unwrap_or_default(), Cost::Free)?;
        session.live.record(|reads| reads.add(Kind::Map, Names::one(self.map.as_bytes()), Names::ALL));
        let rest = after.map_or_else(Range::default, |after| Range::default().behind(&Bytes::from(after)));
        let page = session.step(|d| d.as_system(|d| d.map_entries(&self.map, &rest, PAGE))).await?;
        let text = |key: Bytes| String::from_utf8(key.into()).ok();
        Ok((page.items.into_iter().filter_map(|(key, _)| text(key)).collect(), page.next.and_then(text)))
    }

    pub(super) async fn all_keys(&self, session: &mut Session) -> Answer<Vec<String>> {
        let mut all = Vec::new();
        let mut after = None;
        let mut bytes = 0;
        loop {
            let (keys, next) = self.page(session, after).await?;
            bytes += memory_of(&keys);
            fits("list of all keys", bytes, MAX_ANSWER)?;
            session.hold_answer(bytes)?;
            all.extend(keys);
            if next.is_none() {
                return Ok(all);
            }
            after = next;
        }
    }
}

pub(super) fn memory_of(keys: &[String]) -> usize {
    keys.iter().map(|key| size_of::<String>() + key.len()).sum()
}
