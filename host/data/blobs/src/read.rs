//! Reads files from a draft, or from the rows of a datastore that is not running.

use bytes::Bytes;
use numax_crdt::{ApplyError, Key, Kind, Rows, family::entries};
use numax_replica::{Draft, DraftError, UploadId};

use crate::manifest::{MANIFEST_ROW, Manifest};

/// The file that a turn sees under a key.
///
/// # Errors
/// See [`DraftError`].
pub fn stat(draft: &Draft, key: &Key) -> Result<Option<Manifest>, DraftError> {
    draft.named_get(Kind::BLOBS, key, MANIFEST_ROW)?.as_deref().map(Manifest::decode).transpose()
}

/// The bytes of one version from `offset` to the end of that chunk. They are empty only at the end of the file.
///
/// # Errors
/// [`DraftError::Unavailable`] also if the version has been replaced or removed.
pub fn read(draft: &Draft, key: &Key, manifest: &Manifest, offset: u64) -> Result<Bytes, DraftError> {
    read_with(manifest, offset, |name| draft.named_get(Kind::BLOB_CHUNKS, key, name))
}

/// Like [`stat`], from a key's rows of [`Kind::BLOBS`].
///
/// # Errors
/// The rows cannot be read or are damaged.
pub fn stat_rows(rows: &dyn Rows) -> Result<Option<Manifest>, DraftError> {
    entries::get(rows, Kind::BLOBS, MANIFEST_ROW)
        .map_err(unreadable)?
        .as_deref()
        .map(Manifest::decode)
        .transpose()
}

/// Like [`read`], from a key's rows of [`Kind::BLOB_CHUNKS`].
///
/// # Errors
/// The rows cannot be read, or the chunk is missing.
pub fn read_rows(rows: &dyn Rows, manifest: &Manifest, offset: u64) -> Result<Bytes, DraftError> {
    read_with(manifest, offset, |name| entries::get(rows, Kind::BLOB_CHUNKS, name).map_err(unreadable))
}

fn unreadable(error: ApplyError) -> DraftError {
    DraftError::Unavailable(error.to_string())
}

fn read_with(
    manifest: &Manifest,
    offset: u64,
    get: impl FnOnce(&[u8]) -> Result<Option<Bytes>, DraftError>,
) -> Result<Bytes, DraftError> {
    if offset >= manifest.size {
        return Ok(Bytes::new());
    }
    let chunk_size = u64::from(manifest.chunk_size);
    let index = offset / chunk_size;
    let skipped = offset % chunk_size;
    let length = chunk_size.min(manifest.size - (offset - skipped));
    match get(&manifest.chunk_row(index))? {
        Some(chunk) if chunk.len() as u64 == length => Ok(chunk.slice(skipped as usize..)),
        Some(_) => {
            Err(DraftError::Unavailable(format!("chunk {index} of the file is damaged; upload it again")))
        }
        None => Err(replaced()),
    }
}

/// The error for a version that is gone.
pub fn replaced() -> DraftError {
    DraftError::Unavailable(
        "the file was replaced or removed while it was being read; read it again".to_owned(),
    )
}

/// The uploads that the committed manifests of a key name. There are several after concurrent uploads. Those that lost count too,
/// because a node that saw only the winner can remove it.
pub(crate) fn uploads_in_use(draft: &Draft, key: &Key) -> Result<Vec<UploadId>, DraftError> {
    let writes = draft.named_writes(Kind::BLOBS, key, MANIFEST_ROW)?;
    writes.iter().map(|write| Ok(Manifest::decode(&write.value)?.upload)).collect()
}
