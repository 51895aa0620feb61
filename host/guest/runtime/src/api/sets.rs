//! `numax:runtime/sets`.

use super::bindings::host::common::{KeyPage, Range};
use super::bindings::host::sets::{Host, Page};
use super::{Answer, page};
use crate::session::reads::Names;
use crate::session::{Session, fits};
use bytes::Bytes;
use numax_crdt::Kind::Set;
use numax_crdt::limits::MAX_FIELD;
use numax_replica::Draft;

impl Host for Session {
    async fn add(&mut self, key: String, element: String) -> Answer<()> {
        fits("element", element.len(), MAX_FIELD)?;
        let element = Bytes::from(element);
        self.write(Set, &key, element.len(), |d, key| d.set_add(key, element.clone())).await
    }

    async fn remove(&mut self, key: String, element: String) -> Answer<()> {
        self.write(Set, &key, element.len(), |d, key| d.set_remove(key, element.as_bytes())).await
    }

    async fn contains(&mut self, key: String, element: String) -> Answer<bool> {
        let _held = self.hold_bytes(element.len())?;
        let key = self.readable_entries(Set, &key, Names::one(&element))?;
        self.step(|d| d.set_contains(&key, element.as_bytes())).await
    }

    async fn entries(&mut self, key: String, within: Range) -> Answer<Page> {
        let key = self.readable_entries(Set, &key, Names::below(&within.prefix))?;
        let read = |d: &mut Draft, range: &numax_crdt::Range, limit: usize| {
            d.set_elements(&key, range, limit).map(|page| page::names(page, |element| element))
        };
        let (entries, next) = page::within(self, &within, None, read).await?;
        Ok(Page { entries: entries.into_iter().map(|(element, ())| element).collect(), next })
    }

    async fn size(&mut self, key: String) -> Answer<u64> {
        self.read(Set, &key, |d, key| d.set_size(key)).await
    }

    async fn clear(&mut self, key: String, within: Range) -> Answer<bool> {
        let key = self.writable(Set, &key, 0)?;
        let read = |d: &mut Draft, range: &numax_crdt::Range, limit: usize| {
            d.set_elements(&key, range, limit).map(|page| page::names(page, |element| element))
        };
        page::clear(self, (Set.into(), key.as_bytes().into()), within, read, |d, element| {
            d.set_remove(&key, element.as_bytes())
        })
        .await
    }

    async fn keys(&mut self, within: Range) -> Answer<KeyPage> {
        page::keys(self, Set, &within).await.map(|(keys, next)| KeyPage { keys, next })
    }
}
