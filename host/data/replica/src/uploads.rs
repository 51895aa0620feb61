//! Uploads: content that is stored in several batches, before a last batch makes it visible.
//!
//! Files and large document updates are written this way. The content rows of an upload are named `1 | id | number`. The batch
//! with the first of them also writes a *marker* under one reserved key. Clean-up lists the markers, so it never scans content.

use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use numax_crdt::{Key, Kind};

/// The first byte of the names of content rows. Segments of documents use the same byte.
const CONTENT_ROW: u8 = 1;

/// Names one upload in the whole cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct UploadId(pub [u8; 16]);

impl UploadId {
    /// The bytes that the names of all its content rows begin with.
    pub fn row_prefix(self) -> Vec<u8> {
        [&[CONTENT_ROW][..], &self.0].concat()
    }
}

/// Says where the content rows of an upload are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UploadMarker {
    /// The upload.
    pub id: UploadId,
    /// The kind of its rows.
    pub kind: Kind,
    /// The key of its rows.
    pub key: Key,
}

impl UploadMarker {
    /// The marker's row is named by the id, and has the value `kind | key`.
    pub(crate) fn value(&self) -> Bytes {
        [&[self.kind.number()][..], self.key.as_bytes()].concat().into()
    }

    pub(crate) fn decode(name: &[u8], value: &[u8]) -> Option<Self> {
        let (kind, key) = value.split_first()?;
        let key = Key::new(key.to_vec()).ok()?;
        Some(Self { id: UploadId(name.try_into().ok()?), kind: Kind::from_number(*kind), key })
    }
}

#[derive(Debug)]
enum Use {
    /// The number of writers. Two editors can send the same document update at once.
    Writing(usize),
    Removing,
}

/// The uploads that this process is writing or removing.
#[derive(Debug, Clone, Default)]
pub(crate) struct ActiveUploads(Arc<Mutex<BTreeMap<UploadId, Use>>>);

impl ActiveUploads {
    /// None while the upload is being removed.
    pub(crate) fn write(&self, id: UploadId) -> Option<UploadGuard> {
        match self.0.lock().entry(id).or_insert(Use::Writing(0)) {
            Use::Writing(writers) => *writers += 1,
            Use::Removing => return None,
        }
        Some(UploadGuard { active: self.clone(), id })
    }

    /// None while the upload is being written or removed.
    pub(crate) fn remove(&self, id: UploadId) -> Option<UploadGuard> {
        let mut uses = self.0.lock();
        if uses.contains_key(&id) {
            return None;
        }
        uses.insert(id, Use::Removing);
        Some(UploadGuard { active: self.clone(), id })
    }
}

/// While it exists, clean-up cannot lock the upload.
#[derive(Debug)]
pub struct UploadGuard {
    active: ActiveUploads,
    id: UploadId,
}

impl UploadGuard {
    /// The upload.
    pub fn id(&self) -> UploadId {
        self.id
    }
}

impl Drop for UploadGuard {
    fn drop(&mut self) {
        let mut uses = self.active.0.lock();
        match uses.get_mut(&self.id) {
            Some(Use::Writing(writers @ 2..)) => *writers -= 1,
            _ => _ = uses.remove(&self.id),
        }
    }
}
