//! `numax:runtime/maps`.

use super::bindings::host::common::{KeyPage, Range};
use super::bindings::host::maps::{Host, PackedPage, Page};
use super::{Answer, packed, page};
use crate::session::reads::Names;
use crate::session::{Session, fits};
use bytes::Bytes;
use numax_crdt::Key;
use numax_crdt::Kind::Map;
use numax_crdt::limits::MAX_FIELD;
use numax_replica::{Draft, DraftError};

fn get(draft: &mut Draft, key: &Key, field: &str) -> Result<Option<Vec<u8>>, DraftError> {
    Ok(draft.map_get(key, field.as_bytes())?.map(Vec::from))
}

async fn entries(session: &mut Session, key: &str, within: &Range) -> Answer<page::Part<(String, Bytes)>> {
    let key = session.readable_entries(Map, key, Names::below(&within.prefix))?;
    let read = |d: &mut Draft, range: &numax_crdt::Range, limit: usize| d.map_entries(&key, range, limit);
    page::within(session, within, None, read).await
}

impl Host for Session {
    async fn get(&mut self, key: String, field: String) -> Answer<Option<Vec<u8>>> {
        fits("field", field.len(), MAX_FIELD)?;
        let key = self.readable_entries(Map, &key, Names::one(&field))?;
        let value = self.step(|d| get(d, &key, &field)).await?;
        page::one(self, value)
    }

    async fn get_many(&mut self, key: String, fields: Vec<String>) -> Answer<Vec<Option<Vec<u8>>>> {
        let key = self.authorise_read(Map, &key)?;
        self.live.record(|reads| {
            for field in &fields {
                reads.add(Map, Names::one(key.as_bytes()), Names::one(field));
            }
        });
        let _held = self.hold_list(fields.iter().map(String::len))?;
        page::first(self, &fields, |d, field| get(d, &key, field)).await
    }

    async fn contains(&mut self, key: String, field: String) -> Answer<bool> {
        fits("field", field.len(), MAX_FIELD)?;
        let key = self.readable_entries(Map, &key, Names::one(&field))?;
        self.step(|d| d.map_contains(&key, field.as_bytes())).await
    }

    async fn set(&mut self, key: String, field: String, value: Vec<u8>) -> Answer<()> {
        let size = field.len() + value.len();
        let value = Bytes::from(value);
        self.write(Map, &key, size, |d, key| d.map_set(key, field.as_bytes(), value.clone())).await
    }

    async fn remove(&mut self, key: String, field: String) -> Answer<()> {
        self.write(Map, &key, field.len(), |d, key| d.map_remove(key, field.as_bytes())).await
    }

    async fn set_default(&mut self, key: String, field: String, value: Vec<u8>) -> Answer<()> {
        let size = field.len() + value.len();
        let value = Bytes::from(value);
        self.write(Map, &key, size, |d, key| d.map_set_default(key, field.as_bytes(), value.clone())).await
    }

    async fn entries(&mut self, key: String, within: Range) -> Answer<Page> {
        let (entries, next) = entries(self, &key, &within).await?;
        Ok(Page { entries: page::owned(entries), next })
    }

    async fn entries_packed(&mut self, key: String, within: Range) -> Answer<PackedPage> {
        let (entries, next) = entries(self, &key, &within).await?;
        let (index, values) = packed::entries(&entries);
        self.hold_answer(index.len() + values.len())?;
        Ok(PackedPage { index, values, next })
    }

    async fn size(&mut self, key: String) -> Answer<u64> {
        self.read(Map, &key, |d, key| d.map_size(key)).await
    }

    async fn clear(&mut self, key: String, within: Range) -> Answer<bool> {
        let key = self.writable(Map, &key, 0)?;
        let read = |d: &mut Draft, range: &numax_crdt::Range, limit: usize| {
            d.map_entries(&key, range, limit).map(|page| page::names(page, |(field, _)| field))
        };
        page::clear(self, (Map.into(), key.as_bytes().into()), within, read, |d, field| {
            d.map_remove(&key, field.as_bytes())
        })
        .await
    }

    async fn keys(&mut self, within: Range) -> Answer<KeyPage> {
        page::keys(self, Map, &within).await.map(|(keys, next)| KeyPage { keys, next })
    }
}
