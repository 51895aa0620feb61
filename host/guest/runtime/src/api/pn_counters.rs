//! `numax:runtime/pn-counters`.

use super::bindings::host::common::Range;
use super::bindings::host::pn_counters::{Host, Page};
use super::{Answer, page};
use crate::session::Session;
use numax_crdt::Kind::PnCounter;

impl Host for Session {
    async fn increment(&mut self, key: String, by: u64) -> Answer<()> {
        self.write(PnCounter, &key, 8, |d, key| d.pn_counter_increment(key, by)).await
    }

    async fn decrement(&mut self, key: String, by: u64) -> Answer<()> {
        self.write(PnCounter, &key, 8, |d, key| d.pn_counter_decrement(key, by)).await
    }

    async fn get(&mut self, key: String) -> Answer<i64> {
        self.read(PnCounter, &key, |d, key| d.pn_counter_value(key)).await
    }

    async fn get_many(&mut self, keys: Vec<String>) -> Answer<Vec<i64>> {
        page::many(self, PnCounter, &keys, |d, key| d.pn_counter_value(key)).await
    }

    async fn entries(&mut self, within: Range) -> Answer<Page> {
        let get = page::entries(self, PnCounter, &within, |d, key| d.pn_counter_value(key).map(Some));
        get.await.map(|(entries, next)| Page { entries, next })
    }
}
