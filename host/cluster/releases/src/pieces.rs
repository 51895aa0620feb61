//! Cuts a file into compressed pieces, and lists them.
//!
//! ```text
//! piece = one zstd frame, named by the first 16 bytes of the BLAKE3 hash of its content
//! list  = format (1) | piece id (16) ...
//! ```
//! The content decides where a piece ends, so an insertion changes only the pieces around it. Readers do not depend on where
//! the cuts are.

use bytes::Bytes;
use fastcdc::v2020::FastCDC;
use numax_replica::DraftError;

const FORMAT: u8 = 1;

/// Bytes of a piece before compression. The minimum keeps the list of the largest file within one row. Smaller pieces would save
/// only about 1 % of a JavaScript component.
const MIN_PIECE: usize = 8 << 10;
const AVERAGE_PIECE: usize = 16 << 10;
const MAX_PIECE: usize = 64 << 10;

/// The zstd level. Level 9 takes six times as long, and saves a twentieth.
const LEVEL: i32 = 3;

/// Names a piece. It only finds equal pieces: a reader checks the SHA-256 of the whole file.
pub(crate) type PieceId = [u8; 16];

/// The pieces of a file, in order.
pub(crate) fn cut(file: &[u8]) -> impl Iterator<Item = (PieceId, &[u8])> {
    FastCDC::new(file, MIN_PIECE, AVERAGE_PIECE, MAX_PIECE).map(|chunk| {
        let piece = &file[chunk.offset..][..chunk.length];
        let mut id = PieceId::default();
        blake3::Hasher::new().update(piece).finalize_xof().fill(&mut id);
        (id, piece)
    })
}

pub(crate) fn compress(piece: &[u8]) -> Result<Bytes, DraftError> {
    let mut compressed = zstd::bulk::compress(piece, LEVEL)
        .map_err(|error| DraftError::Unavailable(format!("cannot compress a file: {error}")))?;
    compressed.shrink_to_fit();
    Ok(compressed.into())
}

/// Returns `None` if the row is damaged.
pub(crate) fn decompress(row: &[u8]) -> Option<Vec<u8>> {
    zstd::bulk::decompress(row, MAX_PIECE).ok()
}

pub(crate) fn encode_list(ids: &[PieceId]) -> Bytes {
    [&[FORMAT], ids.as_flattened()].concat().into()
}

/// Returns `None` if the row is damaged, or has a later format.
pub(crate) fn decode_list(row: &[u8]) -> Option<&[PieceId]> {
    let (ids, rest) = row.strip_prefix(&[FORMAT])?.as_chunks();
    rest.is_empty().then_some(ids)
}
