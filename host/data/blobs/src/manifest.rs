//! The manifest, which describes one version of a file.
//!
//! ```text
//! manifest = format (1) | upload id (16) | size (8) | chunk size (4) | BLAKE3 hash (32) | content type
//! ```
//! Numbers are big-endian. Every chunk but the last has the chunk size.

use bytes::{Buf, BufMut, Bytes};
use numax_replica::{DraftError, UploadId};

const FORMAT: u8 = 1;

/// The name of the manifest's row, in [`Kind::BLOBS`](numax_crdt::Kind::BLOBS).
pub const MANIFEST_ROW: &[u8] = b"";

/// Bytes of the hash that an entity tag shows.
const ETAG_BYTES: usize = 16;

/// One version of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    /// The upload that stored its chunks.
    pub upload: UploadId,
    /// The length of the file in bytes.
    pub size: u64,
    /// The length of a chunk in bytes. It is not 0.
    pub chunk_size: u32,
    /// The BLAKE3 hash of the content.
    pub hash: [u8; 32],
    /// The media type.
    pub content_type: String,
}

impl Manifest {
    /// Identifies the content. It is the same for equal files.
    pub fn etag(&self) -> String {
        Self::etag_of(&self.hash)
    }

    /// The entity tag of content with this hash.
    pub fn etag_of(hash: &[u8; 32]) -> String {
        hex::encode(&hash[..ETAG_BYTES])
    }

    /// The number of chunks.
    pub fn chunks(&self) -> u64 {
        self.size.div_ceil(self.chunk_size.into())
    }

    /// The name of a chunk's row, in [`Kind::BLOB_CHUNKS`](numax_crdt::Kind::BLOB_CHUNKS) under the file's key.
    pub fn chunk_row(&self, index: u64) -> Vec<u8> {
        chunk_row(self.upload, index)
    }

    /// The value of its row.
    pub fn encode(&self) -> Bytes {
        let mut out = vec![FORMAT];
        out.put_slice(&self.upload.0);
        out.put_u64(self.size);
        out.put_u32(self.chunk_size);
        out.put_slice(&self.hash);
        out.put_slice(self.content_type.as_bytes());
        out.into()
    }

    /// Reads the value of a row.
    ///
    /// # Errors
    /// [`DraftError::Unavailable`] if it is damaged or has a later format.
    pub fn decode(value: &[u8]) -> Result<Self, DraftError> {
        let manifest = match value.split_first() {
            Some((&FORMAT, fields)) => Self::decode_fields(fields),
            Some((format @ 2.., _)) => {
                return Err(DraftError::Unavailable(format!(
                    "the file has format {format}, and this node reads format {FORMAT}; upgrade the node"
                )));
            }
            _ => None,
        };
        manifest.ok_or_else(|| {
            DraftError::Unavailable("the file's manifest is damaged; upload it again".to_owned())
        })
    }

    fn decode_fields(fields: &[u8]) -> Option<Self> {
        let (upload, mut rest) = fields.split_first_chunk()?;
        let size = rest.try_get_u64().ok()?;
        let chunk_size = rest.try_get_u32().ok()?;
        let (hash, content_type) = rest.split_first_chunk()?;
        let content_type = String::from_utf8(content_type.to_vec()).ok()?;
        (chunk_size > 0).then_some(Self {
            upload: UploadId(*upload),
            size,
            chunk_size,
            hash: *hash,
            content_type,
        })
    }
}

pub(crate) fn chunk_row(upload: UploadId, index: u64) -> Vec<u8> {
    let mut name = upload.row_prefix();
    name.put_u64(index);
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These bytes are format 1. Every later release must read them, so do not change them.
    #[test]
    fn format_1_is_read_and_other_bytes_are_refused() {
        let bytes =
            [&[1][..], &[7; 16], &[0, 0, 0, 0, 0, 0, 1, 1], &[0, 0, 1, 0], &[0xab; 32], b"a/b"].concat();
        let manifest = Manifest::decode(&bytes).unwrap();
        assert_eq!((manifest.size, manifest.chunks(), &*manifest.content_type), (257, 2, "a/b"));
        assert_eq!((manifest.etag(), manifest.encode()), ("ab".repeat(16), bytes.clone().into()));
        assert_eq!(manifest.chunk_row(1), [&[1][..], &[7; 16], &[0, 0, 0, 0, 0, 0, 0, 1]].concat());
        for length in 0..bytes.len() - 3 {
            assert!(Manifest::decode(&bytes[..length]).is_err());
        }
        assert!(Manifest::decode(&Manifest { chunk_size: 0, ..manifest }.encode()).is_err());
        assert!(Manifest::decode(&[2]).unwrap_err().to_string().contains("upgrade the node"));
    }
}
