//! Asks peers which uploads they have removed, so that a node with a full disk can remove their chunks too.

use numax_blobs::StoredUpload;
use numax_crdt::{NodeId, Range};
use numax_replica::{DraftError, Trouble};

use crate::calls::Request;
use crate::wire_upload::Upload;
use crate::{Inspector, REPORT_TIMEOUT};

impl Inspector {
    /// Removes the chunks of all uploads that a linked peer has removed. Returns the number of uploads that had chunks here.
    pub async fn remove_deleted_chunks(&self) -> Result<usize, DraftError> {
        let replica = &self.node.replica;
        let mut peers = self.linked();
        let mut count = 0;
        let mut rest = Some(Range::default());
        while let Some(range) = rest.filter(|_| !peers.is_empty()) {
            let page = StoredUpload::list(replica, range.clone()).await?;
            rest = page.next.map(|last| range.behind(&last));
            if page.items.is_empty() {
                continue;
            }
            for peer in peers.clone() {
                let Some(removed) = self.removed_on(peer, &page.items).await else {
                    peers.remove(&peer);
                    continue;
                };
                for (upload, is_removed) in page.items.iter().zip(removed) {
                    count += usize::from(is_removed && upload.remove_chunks(replica).await?);
                }
            }
        }
        Ok(count)
    }

    /// None if the peer cannot tell.
    async fn removed_on(&self, peer: NodeId, uploads: &[StoredUpload]) -> Option<Vec<bool>> {
        let request = Request::RemovedUploads(uploads.iter().map(Upload::of).collect());
        let reply = self.calls.call(peer, request, REPORT_TIMEOUT).await;
        reply.inspect_err(|reason| tracing::debug!(peer = %peer.short(), reason, "a peer did not list its removed files")).ok()
    }

    /// The reply to [`Request::RemovedUploads`].
    pub(crate) async fn removed_here(&self, uploads: &[Upload]) -> Result<Vec<bool>, String> {
        let replica = &self.node.replica;
        let mut removed = Vec::new();
        for upload in uploads {
            let upload = upload.parse().ok_or("an upload is not valid")?;
            removed.push(upload.is_removed(replica).await.map_err(|error| error.to_string())?);
        }
        if replica.trouble() == Some(Trouble::RowsDamaged) {
            return Err("its rows are damaged".to_owned());
        }
        // A power cut must not bring a file back here after the peer has removed its chunks.
        if removed.contains(&true) && !self.stores(&self.own_heads().await?).await? {
            return Err("its removals are not synced yet".to_owned());
        }
        Ok(removed)
    }
}
