//! `kv`, which is now called `local`.

use super::bindings::Answer;
use super::bindings::old::kv;
use super::page;
use crate::api::bindings::host::local;
use crate::instance::Data;
use crate::session::Session;
use numax_crdt::Range;
use numax_policy::{KeyPattern, Subject, Values};

impl kv::Host for Data {
    async fn get(&mut self, key: String) -> Answer<Option<Vec<u8>>> {
        Ok(local::Host::get(&mut self.session, key).await?)
    }

    async fn set(&mut self, key: String, value: Vec<u8>) -> Answer<()> {
        Ok(local::Host::set(&mut self.session, key, value).await?)
    }

    async fn delete(&mut self, key: String) -> Answer<()> {
        Ok(local::Host::remove(&mut self.session, key).await?)
    }

    async fn delete_prefix(&mut self, prefix: String) -> Answer<u64> {
        Session::key(&prefix)?;
        page::clear(
            &mut self.session,
            (Values::Local, Subject::Keys(&KeyPattern::below(&prefix))),
            Range::default().within(prefix.as_bytes()),
            |draft, range, limit| draft.kv_scan(range, limit).map(page::names),
            |draft, key| draft.kv_delete(key),
        )
        .await
    }

    async fn exists(&mut self, key: String) -> Answer<bool> {
        Ok(local::Host::contains(&mut self.session, key).await?)
    }

    async fn scan(&mut self, prefix: String, after: Option<String>, limit: u32) -> Answer<kv::Page> {
        let range = page::range(prefix, after, limit)?;
        let local::Page { entries, next } = local::Host::entries(&mut self.session, range).await?;
        Ok(kv::Page { entries, next })
    }
}
