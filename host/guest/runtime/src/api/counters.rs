//! `numax:runtime/counters`.

use super::bindings::host::common::Range;
use super::bindings::host::counters::{Host, Page};
use super::{Answer, page};
use crate::session::Session;
use numax_crdt::Kind::Counter;

impl Host for Session {
    async fn increment(&mut self, key: String, by: u64) -> Answer<()> {
        self.write(Counter, &key, 8, |d, key| d.counter_increment(key, by)).await
    }

    async fn get(&mut self, key: String) -> Answer<u64> {
        self.read(Counter, &key, |d, key| d.counter_value(key)).await
    }

    async fn get_many(&mut self, keys: Vec<String>) -> Answer<Vec<u64>> {
        page::many(self, Counter, &keys, |d, key| d.counter_value(key)).await
    }

    async fn entries(&mut self, within: Range) -> Answer<Page> {
        let get = page::entries(self, Counter, &within, |d, key| d.counter_value(key).map(Some));
        get.await.map(|(entries, next)| Page { entries, next })
    }
}
