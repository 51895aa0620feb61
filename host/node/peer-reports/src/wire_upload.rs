//! How a request to a peer names an upload.

use base64::prelude::{BASE64_STANDARD, Engine};
use numax_blobs::StoredUpload;
use numax_crdt::Key;
use numax_crdt::names::{dot, parse_dot};
use numax_replica::UploadId;
use serde::{Deserialize, Serialize};

/// A [`StoredUpload`] in a request.
#[derive(Serialize, Deserialize)]
pub(crate) struct Upload {
    id: [u8; 16],
    /// In base64.
    key: String,
    batch: String,
}

impl Upload {
    pub(crate) fn of(upload: &StoredUpload) -> Self {
        Self {
            id: upload.id.0,
            key: BASE64_STANDARD.encode(upload.key.as_bytes()),
            batch: dot(&upload.batch),
        }
    }

    pub(crate) fn parse(&self) -> Option<StoredUpload> {
        let key = Key::new(BASE64_STANDARD.decode(&self.key).ok()?).ok()?;
        Some(StoredUpload { id: UploadId(self.id), key, batch: parse_dot(&self.batch)? })
    }
}
