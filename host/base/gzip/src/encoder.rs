//! Writes one gzip member (RFC 1952) as a sequence of independent deflate blocks (RFC 1951).

use crate::MIN_BYTES;
use bytes::{Buf, BufMut, Bytes};
use flate2::{Compress, Compression, Crc, FlushCompress};
use std::cell::RefCell;

/// The most input for one piece: the size of deflate's window. It bounds what a slow client keeps in memory, and how long a
/// thread is busy.
const PIECE: usize = 32 << 10;

/// About twice as fast as the usual level 6, for a few per cent more bytes.
const LEVEL: Compression = Compression::new(3);

/// Deflate, with no name, time or operating system.
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];

/// An empty block with the mark of the last one.
const LAST_BLOCK: [u8; 5] = [1, 0, 0, 0xff, 0xff];

thread_local! {
    /// The last piece that this thread compressed, and the result. One event often goes to thousands of clients in a row.
    static LAST: RefCell<(Vec<u8>, Vec<u8>)> = RefCell::default();
}

/// Encodes one response body.
#[derive(Debug, Default)]
pub struct Encoder {
    crc: Crc,
    has_begun: bool,
}

impl Encoder {
    /// Takes up to 32 KiB from `input`. A client can decode all of that from the result, without waiting for more.
    pub fn encode(&mut self, input: &mut impl Buf) -> Bytes {
        let piece = input.copy_to_bytes(input.remaining().min(PIECE));
        self.crc.update(&piece);
        let mut output = self.begin();
        if piece.len() < MIN_BYTES {
            output.extend(store(&piece));
        } else {
            LAST.with_borrow_mut(|(last, blocks)| {
                if piece != *last {
                    *blocks = deflate(&piece).unwrap_or_else(|| store(&piece));
                    *last = piece.to_vec();
                }
                output.extend_from_slice(blocks);
            });
        }
        output.into()
    }

    /// The end of the body.
    #[must_use]
    pub fn finish(mut self) -> Bytes {
        let mut output = self.begin();
        output.put_slice(&LAST_BLOCK);
        output.put_u32_le(self.crc.sum());
        output.put_u32_le(self.crc.amount());
        output.into()
    }

    fn begin(&mut self) -> Vec<u8> {
        if std::mem::replace(&mut self.has_begun, true) { Vec::new() } else { HEADER.to_vec() }
    }
}

/// Compressed blocks that end on a byte boundary. None if they would be no shorter than the piece.
fn deflate(piece: &[u8]) -> Option<Vec<u8>> {
    let mut blocks = Vec::with_capacity(piece.len());
    let mut compressor = Compress::new(LEVEL, false);
    compressor.compress_vec(piece, &mut blocks, FlushCompress::Sync).ok()?;
    let is_complete = compressor.total_in() == piece.len() as u64 && blocks.len() < piece.len();
    is_complete.then_some(blocks)
}

/// An uncompressed block. An empty one follows it, because some decoders, such as Go's, return data only after that.
fn store(piece: &[u8]) -> Vec<u8> {
    let mut blocks = Vec::with_capacity(piece.len() + 10);
    for content in [piece, &[]] {
        let length = u16::try_from(content.len()).unwrap_or(u16::MAX);
        blocks.put_u8(0);
        blocks.put_u16_le(length);
        blocks.put_u16_le(!length);
        blocks.put_slice(content);
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::write::GzDecoder;
    use std::hash::{DefaultHasher, Hash, Hasher};
    use std::io::Write;

    fn noise(length: usize) -> Vec<u8> {
        let mut hasher = DefaultHasher::new();
        let mut next = |number: usize| {
            number.hash(&mut hasher);
            hasher.finish().to_le_bytes()[0]
        };
        (0..length).map(&mut next).collect()
    }

    #[test]
    fn every_event_can_be_read_before_the_next_one() {
        let rows = "{\"key\":\"product\"},".repeat(5_000).into_bytes();
        let events = [
            b"a".to_vec(),
            rows.clone(),
            noise(PIECE + MIN_BYTES),
            rows[..PIECE].to_vec(),
            rows,
            b"z".to_vec(),
        ];
        let mut encoder = Encoder::default();
        let mut decoder = GzDecoder::new(Vec::new());
        let mut sent = 0;
        for event in events {
            let mut rest = &event[..];
            while rest.has_remaining() {
                let piece = encoder.encode(&mut rest);
                sent += piece.len();
                decoder.write_all(&piece).unwrap();
            }
            decoder.flush().unwrap();
            assert!(std::mem::take(decoder.get_mut()) == event);
        }
        assert!(sent < 2 * PIECE, "{sent} bytes");
        decoder.write_all(&encoder.finish()).unwrap();
        assert_eq!(decoder.finish().unwrap(), b"", "the checksum and the length are right");
    }

    #[test]
    fn an_empty_body_is_valid() {
        let mut decoder = GzDecoder::new(Vec::new());
        decoder.write_all(&Encoder::default().finish()).unwrap();
        assert_eq!(decoder.finish().unwrap(), b"");
    }
}
