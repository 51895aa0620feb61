//! `numax:runtime/lists`.

use super::bindings::host::common::{KeyPage, Range};
use super::bindings::host::lists::{Host, Page, Place};
use super::{Answer, page};
use crate::session::reads::Names;
use crate::session::{Session, SessionError};
use bytes::Bytes;
use numax_crdt::{Key, Kind::List, ParsePositionError, Position};
use numax_replica::{Draft, ListPage};

/// The id of an element as a guest names it.
fn element(id: &str) -> Answer<Position> {
    id.parse().map_err(|e: ParsePositionError| SessionError::Invalid(e.to_string()))
}

fn place(place: &Place) -> Answer<numax_replica::Place> {
    Ok(match place {
        Place::First => numax_replica::Place::First,
        Place::Last => numax_replica::Place::Last,
        Place::Before(id) => numax_replica::Place::Before(element(id)?),
        Place::Behind(id) => numax_replica::Place::Behind(element(id)?),
    })
}

/// The elements within a range, as many as a page holds.
async fn elements(session: &mut Session, key: &Key, range: &Range) -> Answer<ListPage> {
    if !range.prefix.is_empty() {
        return Err(SessionError::Invalid("a range of list elements cannot have a prefix".to_owned()));
    }
    let bound = |id: &Option<String>| id.as_deref().map(element).transpose();
    let after = bound(&range.after)?;
    let before = bound(&range.before)?;
    let limit = page::limit(range);
    let found = session
        .step(|d| d.list_entries(key, after.as_ref(), before.as_ref(), range.backwards, limit))
        .await?;
    let bytes = found.items.iter().map(|(id, value)| 2 * id.bytes().len() + value.len()).sum();
    page::hold(session, found.items.len(), bytes).map(|()| found)
}

impl Host for Session {
    async fn insert(&mut self, key: String, r#where: Place, value: Vec<u8>) -> Answer<String> {
        let place = place(&r#where)?;
        let value = Bytes::from(value);
        let insert = |d: &mut Draft, key: &Key| d.list_insert(key, &place, value.clone());
        self.write(List, &key, value.len(), insert).await.map(|id| id.to_string())
    }

    async fn move_(&mut self, key: String, id: String, r#where: Place) -> Answer<()> {
        let id = element(&id)?;
        let place = place(&r#where)?;
        self.write(List, &key, id.bytes().len(), |d, key| d.list_move(key, &id, &place)).await
    }

    async fn get(&mut self, key: String, id: String) -> Answer<Option<Vec<u8>>> {
        let id = element(&id)?;
        let key = self.readable_entries(List, &key, Names::one(id.bytes()))?;
        let value = self.step(|d| d.list_get(&key, &id)).await?;
        page::one(self, value.map(Vec::from))
    }

    async fn set(&mut self, key: String, id: String, value: Vec<u8>) -> Answer<()> {
        let id = element(&id)?;
        let value = Bytes::from(value);
        self.write(List, &key, value.len(), |d, key| d.list_set(key, &id, value.clone())).await
    }

    async fn remove(&mut self, key: String, id: String) -> Answer<()> {
        let id = element(&id)?;
        self.write(List, &key, id.bytes().len(), |d, key| d.list_remove(key, &id)).await
    }

    async fn entries(&mut self, key: String, within: Range) -> Answer<Page> {
        let key = self.readable(List, &key)?;
        let ListPage { items, next } = elements(self, &key, &within).await?;
        let entries = items.into_iter().map(|(id, value)| (id.to_string(), value.into())).collect();
        Ok(Page { entries, next: next.map(|id| id.to_string()) })
    }

    async fn size(&mut self, key: String) -> Answer<u64> {
        self.read(List, &key, |d, key| d.list_size(key)).await
    }

    async fn clear(&mut self, key: String, mut within: Range) -> Answer<bool> {
        let key = self.writable(List, &key, 0)?;
        let limit = within.limit;
        let mut removed = 0;
        loop {
            let ListPage { items, next } = match elements(self, &key, &within).await {
                // A call that fails has changed nothing.
                Err(_) if removed > 0 => return Ok(false),
                page => page?,
            };
            let remove = |d: &mut Draft, (id, _): &(Position, Bytes)| d.list_remove(&key, id);
            if !page::remove_all(self, (List.into(), key.as_bytes().into()), &items, &mut removed, remove)
                .await?
            {
                return Ok(false);
            }
            if next.is_none() || limit > 0 && removed >= limit {
                return Ok(true);
            }
            within.limit = limit.saturating_sub(removed);
        }
    }

    async fn keys(&mut self, within: Range) -> Answer<KeyPage> {
        page::keys(self, List, &within).await.map(|(keys, next)| KeyPage { keys, next })
    }
}
