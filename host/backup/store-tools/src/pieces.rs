//! Exports a file as one entry for each chunk, so that neither a line nor a page holds the whole file.

use base64::prelude::{BASE64_STANDARD, Engine};
use numax_blobs::Manifest;
use numax_crdt::{Key, Kind};
use numax_text::escape::escape;
use serde_json::Value as Json;

use crate::{DatastoreError, extended::Extended, store::Store};

/// The rest of a file that is being exported.
pub(crate) struct Pieces {
    key: Key,
    manifest: Manifest,
    /// `None` after the last piece. An empty file has one piece.
    offset: Option<u64>,
}

impl Pieces {
    pub(crate) fn new(key: Key, manifest: Manifest) -> Self {
        Self { key, manifest, offset: Some(0) }
    }

    /// Continues where [`position`](Self::position) was taken, on an earlier page.
    pub(crate) fn resume(store: &Store, key: Key, position: &str) -> Result<Self, DatastoreError> {
        let parsed = position.split_once('@').and_then(|(etag, offset)| Some((etag, offset.parse().ok()?)));
        let (etag, offset) = parsed.ok_or_else(DatastoreError::invalid_cursor)?;
        match numax_blobs::stat_rows(&store.rows().value(Kind::BLOBS, &key))? {
            Some(manifest) if manifest.etag() == etag => Ok(Self { key, manifest, offset: Some(offset) }),
            _ => Err(DatastoreError::Nothing(format!(
                "the file \"{}\" was replaced or removed while it was being exported; export again",
                escape(key.as_bytes())
            ))),
        }
    }

    pub(crate) fn key(&self) -> &Key {
        &self.key
    }

    /// The version of the file and the next offset, for a cursor. `None` after the last piece.
    pub(crate) fn position(&self) -> Option<String> {
        self.offset.map(|offset| format!("{}@{offset}", self.manifest.etag()))
    }

    /// The next piece: the description of the file, with `offset` and with `data` in base64.
    pub(crate) fn next(&mut self, store: &Store) -> Result<Json, DatastoreError> {
        let offset = self.offset.unwrap_or(self.manifest.size);
        let data =
            numax_blobs::read_rows(&store.rows().value(Kind::BLOB_CHUNKS, &self.key), &self.manifest, offset);
        let data = data.map_err(|_| {
            let key = escape(self.key.as_bytes());
            DatastoreError::Rows(format!("the file \"{key}\" has no valid chunk at offset {offset}"))
        })?;
        self.offset = Some(offset + data.len() as u64).filter(|next| *next < self.manifest.size);
        let mut piece = Extended::File(self.manifest.clone()).json();
        (piece["offset"], piece["data"]) = (offset.into(), BASE64_STANDARD.encode(data).into());
        Ok(piece)
    }
}
