//! `numax:runtime/docs`.

use super::bindings::host::common::{KeyPage, Range};
use super::bindings::host::docs::Host;
use super::{Answer, page};
use crate::session::{Cost, Session, fits};
use numax_crdt::Key;
use numax_crdt::Kind::Doc;
use numax_crdt::limits::{MAX_KEY, MAX_TEXT, MAX_TEXT_UPDATE};
use numax_crdt::text::Splice;
use numax_policy::Capability;
use numax_replica::{Draft, DraftError};
use numax_yjs::MAX_EDIT;

/// Makes a text that the turn holds read `new` by one insertion and one removal.
fn set(draft: &mut Draft, key: &Key, part: &str, new: &str) -> Result<(), DraftError> {
    let old = draft.text_read_part(key, part)?;
    if old == new {
        return Ok(());
    }
    let Splice { index, len, chunk } = Splice::between(&old, new);
    draft.text_replace_part(key, part, index, len, chunk)
}

impl Session {
    async fn read_doc<R: Send + 'static>(
        &mut self,
        name: &str,
        step: impl FnMut(&mut Draft, &Key) -> Result<R, DraftError> + Send + 'static,
    ) -> Answer<R> {
        let key = self.readable(Doc, name)?;
        self.step_apart(key, 0, step).await
    }

    async fn write_doc(
        &mut self,
        name: &str,
        bytes: usize,
        step: impl FnMut(&mut Draft, &Key) -> Result<(), DraftError> + Send + 'static,
    ) -> Answer<()> {
        let key = self.writable(Doc, name, bytes)?;
        self.edit(key, bytes, step).await
    }
}

impl Host for Session {
    async fn get(&mut self, key: String, part: String) -> Answer<String> {
        fits("part", part.len(), MAX_KEY)?;
        let text = self.read_doc(&key, move |d, key| d.text_read_part(key, &part)).await?;
        self.give(text)
    }

    async fn json(&mut self, key: String) -> Answer<String> {
        let json = self.read_doc(&key, Draft::text_json).await?;
        self.give(json)
    }

    async fn set(&mut self, key: String, part: String, value: String) -> Answer<()> {
        fits("part", part.len(), MAX_KEY)?;
        let key = self.writable(Doc, &key, value.len())?;
        // What it does not change shows what was there.
        self.authorise(Capability::Read(Doc.into()), key.as_str().unwrap_or_default(), Cost::Free)?;
        self.edit(key, value.len(), move |d, key| set(d, key, &part, &value)).await
    }

    async fn insert(&mut self, key: String, part: String, index: u32, chunk: String) -> Answer<()> {
        fits("part", part.len(), MAX_KEY)?;
        fits("chunk", chunk.len(), MAX_TEXT_UPDATE)?;
        self.write_doc(&key, chunk.len(), move |d, key| d.text_replace_part(key, &part, index, 0, &chunk))
            .await
    }

    async fn remove(&mut self, key: String, part: String, index: u32, length: u32) -> Answer<()> {
        fits("part", part.len(), MAX_KEY)?;
        self.write_doc(&key, 0, move |d, key| d.text_replace_part(key, &part, index, length, "")).await
    }

    async fn clear(&mut self, key: String) -> Answer<()> {
        self.write_doc(&key, 0, move |d, key| d.text_clear(key)).await
    }

    async fn state_vector(&mut self, key: String) -> Answer<Vec<u8>> {
        let vector = self.read_doc(&key, move |d, key| d.text_state_vector(key)).await?;
        self.give(vector.into())
    }

    async fn diff(&mut self, key: String, since: Option<Vec<u8>>) -> Answer<Vec<u8>> {
        let key = self.readable(Doc, &key)?;
        let bytes = since.as_ref().map_or(0, Vec::len);
        // Enough for 150,000 clients.
        fits("state vector", bytes, MAX_TEXT)?;
        let _held = self.hold_bytes(bytes)?;
        let update = self.step_apart(key, bytes, move |d, key| d.text_diff(key, since.as_deref())).await?;
        self.give(update.into())
    }

    async fn apply_update(&mut self, key: String, update: Vec<u8>) -> Answer<()> {
        fits("text update", update.len(), MAX_EDIT)?;
        self.write_doc(&key, update.len(), move |d, key| d.text_apply_update(key, &update)).await
    }

    async fn keys(&mut self, within: Range) -> Answer<KeyPage> {
        page::keys(self, Doc, &within).await.map(|(keys, next)| KeyPage { keys, next })
    }
}
