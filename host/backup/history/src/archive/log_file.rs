//! A log file of the archive: batches in the order in which the node applied them.
//!
//! ```text
//! file    = header | length u32 | zstd(batches) | BLAKE3 of all bytes before it
//! header  = "numaxarc" | version u32 | archive id 16 bytes | span u64 | number u64
//! batches = (length varint | batch)*
//! ```
//! Integers are little-endian, and `length` is the size of `batches`. The header ties a file to its place, so a renamed file
//! or one from another archive is refused.

use bytes::Bytes;
use numax_crdt::codec::{Reader, put_bytes};
use numax_snapshots::SnapshotError;

use super::{ArchiveError, VERSION};

const MAGIC: &[u8; 8] = b"numaxarc";
const HEADER_BYTES: usize = 8 + 4 + 16 + 8 + 8;
/// The fastest level that still compresses, because archiving competes with commits for the CPU.
const ZSTD_LEVEL: i32 = -1;

/// A file ends with the batch that takes it to this many bytes. It bounds memory, and suits one request to a bucket.
pub(super) const TARGET_BYTES: usize = 8 << 20;
/// No file is longer, compressed or not: the target, the largest batch, and a margin.
pub(super) const MAX_BYTES: u64 = 32 << 20;

/// The place of a log file.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogFile {
    pub archive: [u8; 16],
    pub span: u64,
    /// Its number in the span, from 0.
    pub number: u64,
}

impl LogFile {
    /// Its name in the span's folder.
    pub(super) fn name(&self) -> String {
        format!("{:06}.log", self.number)
    }

    pub(super) fn header(&self) -> Vec<u8> {
        [
            &MAGIC[..],
            &VERSION.to_le_bytes(),
            &self.archive,
            &self.span.to_le_bytes(),
            &self.number.to_le_bytes(),
        ]
        .concat()
    }

    pub(super) fn encode(&self, batches: &[Bytes]) -> Result<Vec<u8>, SnapshotError> {
        let mut plain = Vec::with_capacity(batches.iter().map(|batch| batch.len() + 4).sum());
        batches.iter().for_each(|batch| put_bytes(&mut plain, batch));
        let packed = zstd::bulk::compress(&plain, ZSTD_LEVEL).map_err(|error| SnapshotError::Io {
            what: "compressing the log".to_owned(),
            detail: error.to_string(),
        })?;
        let mut file = self.header();
        file.reserve_exact(4 + packed.len() + blake3::OUT_LEN);
        file.extend_from_slice(&(plain.len() as u32).to_le_bytes());
        file.extend_from_slice(&packed);
        let checksum = blake3::hash(&file);
        file.extend_from_slice(checksum.as_bytes());
        Ok(file)
    }

    /// Verifies a file and returns its batches. Errors call it `path`.
    pub(super) fn decode(&self, file: &[u8], path: &str) -> Result<Vec<Bytes>, ArchiveError> {
        let damaged = |detail: &str| ArchiveError::damaged(path, detail);
        let parts = file.split_last_chunk::<{ blake3::OUT_LEN }>().and_then(|(body, checksum)| {
            let (header, rest) = body.split_first_chunk::<HEADER_BYTES>()?;
            let (length, packed) = rest.split_first_chunk::<4>()?;
            (blake3::hash(body) == *checksum).then_some((header, u32::from_le_bytes(*length), packed))
        });
        let Some((header, length, packed)) = parts else {
            return Err(damaged("its checksum does not match, so it was truncated or altered"));
        };
        if header[..] != self.header() {
            return Err(damaged("it belongs to another archive, or was renamed"));
        }
        let plain = zstd::bulk::decompress(packed, u64::from(length).min(MAX_BYTES) as usize)
            .map_err(|error| damaged(&format!("it cannot be decompressed: {error}")))?;
        let mut reader = Reader::new(plain.into());
        let mut batches = Vec::new();
        while reader.remaining() > 0 {
            batches.push(reader.bytes("batch", usize::MAX).map_err(|error| damaged(&error.to_string()))?);
        }
        Ok(batches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_truncation_and_every_changed_byte_is_refused() {
        let place = LogFile { archive: [7; 16], span: 2, number: 3 };
        let batches = [Bytes::from_static(b"first"), Bytes::from_static(b"second")];
        let file = place.encode(&batches).unwrap();
        assert_eq!(place.decode(&file, "f").unwrap(), batches);
        for at in 0..file.len() {
            let mut changed = file.clone();
            changed[at] ^= 1;
            assert!(place.decode(&changed, "f").is_err() && place.decode(&file[..at], "f").is_err(), "{at}");
        }
        for other in [
            LogFile { number: 4, ..place },
            LogFile { span: 1, ..place },
            LogFile { archive: [8; 16], ..place },
        ] {
            assert!(other.decode(&file, "f").unwrap_err().to_string().contains("was renamed"));
        }
    }
}
