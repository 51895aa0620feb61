//! `numax:runtime/local`.

use super::bindings::host::common::Range;
use super::bindings::host::local::{Host, Page};
use super::{Answer, page};
use crate::session::{Cost, Session};
use bytes::Bytes;
use numax_crdt::Key;
use numax_policy::{Capability, KeyPattern, Subject, Values::Local};
use numax_replica::{Draft, DraftError};

fn get(draft: &mut Draft, key: &Key) -> Result<Option<Vec<u8>>, DraftError> {
    Ok(draft.kv_get(key.as_bytes())?.map(Vec::from))
}

impl Host for Session {
    async fn get(&mut self, key: String) -> Answer<Option<Vec<u8>>> {
        let value = self.read(Local, &key, get).await?;
        page::one(self, value)
    }

    async fn get_many(&mut self, keys: Vec<String>) -> Answer<Vec<Option<Vec<u8>>>> {
        page::many(self, Local, &keys, get).await
    }

    async fn contains(&mut self, key: String) -> Answer<bool> {
        self.read(Local, &key, |d, key| d.kv_exists(key.as_bytes())).await
    }

    async fn set(&mut self, key: String, value: Vec<u8>) -> Answer<()> {
        let value = Bytes::from(value);
        self.write(Local, &key, value.len(), |d, key| d.kv_set(key.as_bytes(), value.clone())).await
    }

    async fn remove(&mut self, key: String) -> Answer<()> {
        self.write(Local, &key, 0, |d, key| d.kv_delete(key.as_bytes())).await
    }

    async fn entries(&mut self, within: Range) -> Answer<Page> {
        let read = |d: &mut Draft, range: &numax_crdt::Range, limit: usize| d.kv_scan(range, limit);
        let (entries, next) = page::within(self, &within, Some(Local), read).await?;
        Ok(Page { entries: page::owned(entries), next })
    }

    async fn clear(&mut self, within: Range) -> Answer<bool> {
        let keys = KeyPattern::below(&within.prefix);
        self.grant().authorise(Capability::Write(Local), Subject::Keys(&keys), Cost::Free)?;
        let read = |d: &mut Draft, range: &numax_crdt::Range, limit: usize| {
            d.kv_scan(range, limit).map(|page| page::names(page, |(key, _)| key))
        };
        page::clear(self, (Local, Subject::Keys(&keys)), within, read, |d, key| d.kv_delete(key.as_bytes()))
            .await
    }
}
