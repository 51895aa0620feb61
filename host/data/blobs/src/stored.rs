//! Lets a node with a full disk remove the chunks that a peer has already removed.
//!
//! The peer's removal reaches this node only after all earlier batches, and those do not fit. So this node removes the chunks by a
//! batch of its own. That changes no result, because an upload's id is never used again.

use numax_crdt::{Dot, Key, Kind, Range};
use numax_replica::{Draft, DraftError, Page, Replica, UploadId, UploadMarker};

use crate::{batches, leftovers::is_used};

/// Uploads in one page. With the longest keys, a page still fits one message to a peer.
const PAGE: usize = 128;

/// One version of a file of which a node has chunks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredUpload {
    /// The upload.
    pub id: UploadId,
    /// The key of the file.
    pub key: Key,
    /// The batch that stored its marker and its first chunk.
    pub batch: Dot,
}

impl StoredUpload {
    /// Lists a page of the uploads in a range of ids.
    ///
    /// # Errors
    /// Storage cannot be read.
    pub async fn list(replica: &Replica, range: Range) -> Result<Page<Self>, DraftError> {
        let list = move |draft: &mut Draft| {
            let markers = draft.upload_markers(&range, PAGE)?;
            let mut items = Vec::new();
            for UploadMarker { id, kind, key } in markers.items {
                let batch = draft.upload_batch(id)?.filter(|_| kind == Kind::BLOB_CHUNKS);
                items.extend(batch.map(|batch| Self { id, key, batch }));
            }
            Ok(Page { items, next: markers.next })
        };
        batches::run(replica, list).await
    }

    /// Whether this replica had the upload and has removed it.
    ///
    /// # Errors
    /// Storage cannot be read.
    pub async fn is_removed(&self, replica: &Replica) -> Result<bool, DraftError> {
        if !replica.reader().has(self.batch) {
            return Ok(false);
        }
        let marker = self.marker();
        // The manifest is checked too, because a marker that the disk has lost looks like a removal.
        let is_gone =
            move |draft: &mut Draft| Ok(draft.upload_batch(marker.id)?.is_none() && !is_used(draft, &marker));
        batches::run(replica, is_gone).await
    }

    /// Removes its chunks, and returns whether there were any. Call it only if a peer [has removed](Self::is_removed) the upload.
    ///
    /// The marker stays until the peer's removal arrives, so chunks that arrive before then can be found again.
    ///
    /// # Errors
    /// Storage cannot be read or written.
    pub async fn remove_chunks(&self, replica: &Replica) -> Result<bool, DraftError> {
        let mut had_chunks = false;
        loop {
            let marker = self.marker();
            let (is_last, batch) =
                batches::prepare(replica, move |draft| draft.upload_remove_content(&marker)).await?;
            had_chunks |= !batch.is_empty();
            replica.commit(batch).await.map_err(batches::refused)?;
            if is_last {
                return Ok(had_chunks);
            }
        }
    }

    fn marker(&self) -> UploadMarker {
        UploadMarker { id: self.id, kind: Kind::BLOB_CHUNKS, key: self.key.clone() }
    }
}
