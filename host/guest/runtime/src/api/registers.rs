//! `numax:runtime/registers`.

use super::bindings::host::common::Range;
use super::bindings::host::registers::{Host, Page};
use super::{Answer, page};
use crate::session::Session;
use numax_crdt::Key;
use numax_crdt::Kind::Register;
use numax_replica::{Draft, DraftError};

fn get(draft: &mut Draft, key: &Key) -> Result<Option<Vec<u8>>, DraftError> {
    Ok(draft.register_get(key)?.map(Vec::from))
}

impl Host for Session {
    async fn get(&mut self, key: String) -> Answer<Option<Vec<u8>>> {
        let value = self.read(Register, &key, get).await?;
        page::one(self, value)
    }

    async fn get_many(&mut self, keys: Vec<String>) -> Answer<Vec<Option<Vec<u8>>>> {
        page::many(self, Register, &keys, get).await
    }

    async fn contains(&mut self, key: String) -> Answer<bool> {
        self.read(Register, &key, |d, key| Ok(d.register_get(key)?.is_some())).await
    }

    async fn set(&mut self, key: String, value: Vec<u8>) -> Answer<()> {
        let value = bytes::Bytes::from(value);
        self.write(Register, &key, value.len(), |d, key| d.register_set(key, value.clone())).await
    }

    async fn remove(&mut self, key: String) -> Answer<()> {
        self.write(Register, &key, 0, |d, key| d.register_clear(key)).await
    }

    async fn set_default(&mut self, key: String, value: Vec<u8>) -> Answer<()> {
        let value = bytes::Bytes::from(value);
        self.write(Register, &key, value.len(), |d, key| d.register_set_default(key, value.clone())).await
    }

    async fn entries(&mut self, within: Range) -> Answer<Page> {
        page::entries(self, Register, &within, get).await.map(|(entries, next)| Page { entries, next })
    }
}
