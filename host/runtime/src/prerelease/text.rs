//! Texts, each of which is one part of a document.

use super::bindings::Answer;
use super::bindings::old::crdt;
use super::handle::{Handle, close, open, resolve};
use crate::api::bindings::host::docs;
use crate::instance::Data;
use numax_crdt::Kind;

const PART: &str = "text";

impl crdt::HostText for Data {
    async fn open(&mut self, key: String) -> Answer<Handle> {
        open(self, Kind::Doc, key)
    }

    async fn insert(&mut self, this: Handle, index: u32, chunk: String) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(docs::Host::insert(session, key, PART.to_owned(), index, chunk).await?)
    }

    async fn remove(&mut self, this: Handle, index: u32, length: u32) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(docs::Host::remove(session, key, PART.to_owned(), index, length).await?)
    }

    async fn read(&mut self, this: Handle) -> Answer<String> {
        let (session, key) = resolve(self, this)?;
        Ok(docs::Host::get(session, key, PART.to_owned()).await?)
    }

    async fn size(&mut self, this: Handle) -> Answer<u32> {
        let (session, key) = resolve(self, this)?;
        let key = session.readable(Kind::Doc, &key)?;
        Ok(session.step_apart(key, 0, |draft, key| draft.text_size(key)).await?)
    }

    async fn clear(&mut self, this: Handle) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(docs::Host::clear(session, key).await?)
    }

    async fn state_vector(&mut self, this: Handle) -> Answer<Vec<u8>> {
        let (session, key) = resolve(self, this)?;
        Ok(docs::Host::state_vector(session, key).await?)
    }

    async fn diff(&mut self, this: Handle, since: Option<Vec<u8>>) -> Answer<Vec<u8>> {
        let (session, key) = resolve(self, this)?;
        Ok(docs::Host::diff(session, key, since).await?)
    }

    async fn apply_update(&mut self, this: Handle, update: Vec<u8>) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(docs::Host::apply_update(session, key, update).await?)
    }

    async fn drop(&mut self, this: Handle) -> wasmtime::Result<()> {
        close(self, this)
    }
}
