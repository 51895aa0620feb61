//! Finds and removes uploads that no file and no document uses.
//!
//! These rules are local. The caller decides whether a manifest can still arrive from another node.

use numax_crdt::{Dot, Key, Kind, NodeId, Origin, Range};
use numax_replica::{Draft, DraftError, Replica, UploadMarker};

use crate::{batches, manifest::MANIFEST_ROW, read::uploads_in_use};

/// Markers that one step examines.
const PAGE: usize = 256;

/// An upload whose rows were not in use when it was found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leftover {
    marker: UploadMarker,
    /// The process that stored it.
    pub origin: Origin,
}

/// Lists the unused uploads of all nodes. Those that are still running are among them.
///
/// It also removes the manifests of this node that lost against a concurrent upload. Their chunks are then leftovers.
///
/// # Errors
/// Storage cannot be read or written.
pub async fn find_leftovers(replica: &Replica) -> Result<Vec<Leftover>, DraftError> {
    let mut found = Vec::new();
    let mut rest = Some(Range::default());
    while let Some(range) = rest {
        let listed = range.clone();
        let page = batches::run(replica, move |draft| draft.upload_markers(&listed, PAGE)).await?;
        rest = page.next.map(|last| range.behind(&last));
        let markers = page.items.clone();
        let node = replica.node();
        let remove_losers = move |draft: &mut Draft| {
            let mut files = markers.iter().filter(|marker| marker.kind == Kind::BLOB_CHUNKS);
            files.try_for_each(|marker| remove_losing_manifests(draft, &marker.key, node))
        };
        batches::run(replica, remove_losers).await?;
        found.extend(batches::run(replica, move |draft| leftovers_among(draft, page.items)).await?);
    }
    Ok(found)
}

fn remove_losing_manifests(draft: &mut Draft, key: &Key, node: NodeId) -> Result<(), DraftError> {
    // A batch has room for only so many long keys. The next round removes the rest.
    if draft.is_nearly_full() {
        return Ok(());
    }
    let writes = draft.named_writes(Kind::BLOBS, key, MANIFEST_ROW)?;
    let losers = writes.iter().skip(1).map(|write| write.dot).filter(|dot| dot.origin.node == node);
    draft.named_remove_writes(Kind::BLOBS, key, MANIFEST_ROW, losers.collect())
}

fn leftovers_among(draft: &mut Draft, markers: Vec<UploadMarker>) -> Result<Vec<Leftover>, DraftError> {
    let mut found = Vec::new();
    for marker in markers {
        if !is_used(draft, &marker)
            && let Some(Dot { origin, .. }) = draft.upload_batch(marker.id)?
        {
            found.push(Leftover { marker, origin });
        }
    }
    Ok(found)
}

/// An upload counts as used if that cannot be decided, as for a kind or a format of a later release.
pub(crate) fn is_used(draft: &mut Draft, UploadMarker { id, kind, key }: &UploadMarker) -> bool {
    match *kind {
        Kind::BLOB_CHUNKS => uploads_in_use(draft, key).map_or(true, |uploads| uploads.contains(id)),
        Kind::DOC_SEGMENTS => draft.text_has_upload(key, *id).unwrap_or(true),
        _ => true,
    }
}

impl Leftover {
    /// Whether no other process can have published it. That holds for the files of this process. The piece of a document keeps
    /// its id when it is sent again, so an earlier process may have published it.
    pub fn is_local(&self, replica: &Replica) -> bool {
        self.marker.kind == Kind::BLOB_CHUNKS && Some(self.origin) == replica.origin()
    }

    /// Removes its rows, unless it is running in this process or has come into use. Returns whether it did.
    ///
    /// The caller must know that no other process runs the upload, and that this node has every batch that could publish it.
    ///
    /// # Errors
    /// Storage cannot be read or written.
    pub async fn remove(&self, replica: &Replica) -> Result<bool, DraftError> {
        // The lock comes first. An upload that ended before it has made its last batch visible.
        let Some(_lock) = replica.reader().lock_upload(self.marker.id) else { return Ok(false) };
        let marker = self.marker.clone();
        if batches::run(replica, move |draft| Ok(is_used(draft, &marker))).await? {
            return Ok(false);
        }
        batches::remove_upload(replica, &self.marker).await.map(|()| true)
    }
}
