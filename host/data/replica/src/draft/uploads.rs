//! The markers and content rows of [uploads](crate::uploads).

use bytes::Bytes;
use numax_crdt::{Dot, Key, Kind, Range};
use numax_yjs::Piece;

use super::{Draft, DraftError, Page, RowWrite, Takes};
use crate::uploads::{UploadId, UploadMarker};

/// The markers are rows of [`Kind::BLOB_CHUNKS`] under this key.
const MARKERS: &str = "__nx/uploads";

/// The first byte of the name of a segment's index row, which the segment's id follows.
const SEGMENT_INDEX_ROW: u8 = 0;

/// Content rows that one batch removes at most. Every node reads them to apply the batch, while its other writers wait.
const REMOVED_ROWS: usize = 7;

fn markers() -> Result<Key, DraftError> {
    Key::new(MARKERS).map_err(|error| DraftError::Invalid(error.to_string()))
}

fn id_of(piece: &Piece) -> Option<UploadId> {
    let (name, _) = piece.index_row()?;
    Some(UploadId(name.strip_prefix(&[SEGMENT_INDEX_ROW])?.try_into().ok()?))
}

impl Draft {
    /// Writes the marker of an upload. It belongs in the batch with the first content row.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here.
    pub fn upload_mark(&mut self, marker: &UploadMarker) -> Result<(), DraftError> {
        self.as_system(|draft| draft.row_set(Kind::BLOB_CHUNKS, &markers()?, &marker.id.0, marker.value()))
    }

    /// Removes the marker of an upload, and leaves its content.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn upload_unmark(&mut self, id: UploadId) -> Result<(), DraftError> {
        self.as_system(|draft| draft.row_remove(Kind::BLOB_CHUNKS, &markers()?, &id.0))
    }

    /// The markers in a range of ids.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn upload_markers(&mut self, range: &Range, limit: usize) -> Result<Page<UploadMarker>, DraftError> {
        let page = self.as_system(|draft| draft.row_entries(Kind::BLOB_CHUNKS, &markers()?, range, limit))?;
        let items = page.items.iter().filter_map(|(name, value)| UploadMarker::decode(name, value)).collect();
        Ok(Page { items, next: page.next })
    }

    /// The batch that wrote the committed marker of an upload.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn upload_batch(&mut self, id: UploadId) -> Result<Option<Dot>, DraftError> {
        let writes = self.as_system(|draft| draft.named_writes(Kind::BLOB_CHUNKS, &markers()?, &id.0))?;
        Ok(writes.first().map(|write| write.dot))
    }

    /// Removes some content rows of an upload, and its marker with the last of them. Returns whether those were the last.
    /// Commit the batch before the next call.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn upload_remove_some(&mut self, marker: &UploadMarker) -> Result<bool, DraftError> {
        let is_last = self.upload_remove_content(marker)?;
        if is_last {
            self.upload_unmark(marker.id)?;
        }
        Ok(is_last)
    }

    /// Like [`upload_remove_some`](Self::upload_remove_some), but leaves the marker.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn upload_remove_content(&mut self, marker: &UploadMarker) -> Result<bool, DraftError> {
        let rows = Range::default().within(&marker.id.row_prefix());
        self.as_system(|draft| {
            let page = draft.row_entries(marker.kind, &marker.key, &rows, REMOVED_ROWS)?;
            for (name, value) in &page.items {
                let removal = RowWrite { takes: Takes::All, put: None, replaces: value.len() };
                draft.row_write(marker.kind, &marker.key, name, removal)?;
            }
            Ok(page.next.is_none())
        })
    }

    /// Whether the upload with this id is a segment of the document.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn text_has_upload(&mut self, key: &Key, id: UploadId) -> Result<bool, DraftError> {
        let name = Bytes::from([&[SEGMENT_INDEX_ROW][..], &id.0].concat());
        Ok(self.row_get(Kind::DOC_SEGMENTS, key, &name)?.is_some())
    }

    /// Marks a piece of a document update, and keeps clean-up from removing it until this draft is dropped.
    pub(super) fn mark_piece(&mut self, key: &Key, piece: &Piece) -> Result<(), DraftError> {
        let Some(id) = id_of(piece).filter(|_| !piece.content_rows().is_empty()) else { return Ok(()) };
        if self.uploads.iter().all(|guard| guard.id() != id) {
            let why = "an earlier upload of this update is being removed; send it again";
            let guard = self.reader.shared.uploads.write(id);
            self.uploads.push(guard.ok_or_else(|| DraftError::Unavailable(why.to_owned()))?);
        }
        self.upload_mark(&UploadMarker { id, kind: Kind::DOC_SEGMENTS, key: key.clone() })
    }

    /// Removes the markers of pieces that this turn publishes. All reads come first, so a miss changes nothing.
    pub(super) fn unmark_pieces(&mut self, pieces: &[Piece]) -> Result<(), DraftError> {
        for id in pieces.iter().filter_map(id_of) {
            self.as_system(|draft| draft.row_removal(Kind::BLOB_CHUNKS, &markers()?, &id.0))?;
        }
        pieces.iter().filter_map(id_of).try_for_each(|id| self.upload_unmark(id))
    }
}
