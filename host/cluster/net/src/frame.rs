//! Frames on a stream: `u32` length (big endian), then that many bytes.
//!
//! A stream begins with one byte, its class. What is in a frame is not this crate's business.
//!
//! If the highest bit of the length is set, the bytes are one zstd frame that states its content size. Only a peer that has
//! said in its READY that it reads such frames gets them.

use bytes::{Bytes, BytesMut};
pub use numax_wire::MAX_FRAME;

/// Memory reserved when a length arrives. Lengths are claims: beyond this, memory grows with the bytes that really come.
const FIRST_RESERVE: usize = 64 * 1024;

/// Frames up to this length are copied together into one write; longer ones are handed over as they are.
const COPY_LIMIT: usize = 8 * 1024;

/// The bit of a length that marks a compressed frame.
const COMPRESSED: u32 = 1 << 31;

/// Shorter frames are not compressed: they would save less than a packet.
const COMPRESS_FROM: usize = 2 * 1024;

/// The fastest of zstd's regular levels. It is faster than QUIC's own processing, so a fast link loses little.
const ZSTD_LEVEL: i32 = 1;

/// A stream that does not keep to the format. The connection is closed with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// A length beyond [`MAX_FRAME`].
    #[error("it announced a frame of {0} bytes, the limit is {MAX_FRAME}")]
    TooLong(usize),
    /// A frame of no bytes.
    #[error("it sent an empty frame")]
    Empty,
    /// A compressed frame that is damaged, or does not state its size.
    #[error("it sent a compressed frame that cannot be read")]
    BadCompression,
    /// The stream ended inside a frame.
    #[error("its stream ended inside a frame")]
    Truncated,
}

/// Puts a stream's pieces together again. Feed it with [`FrameDecoder::push`], then take frames until there is none.
#[derive(Debug, Default)]
pub struct FrameDecoder {
    /// What has arrived and is not decoded yet; in the order of the stream.
    input: Bytes,
    /// The part of the length that has arrived.
    head: Vec<u8>,
    /// The frame that is being filled, and how long it will be.
    open: Option<(BytesMut, usize)>,
    /// Whether that frame is compressed.
    is_compressed: bool,
}

impl FrameDecoder {
    /// Gives the next piece. Every frame of the piece before must have been taken.
    pub fn push(&mut self, piece: Bytes) {
        if self.input.is_empty() {
            self.input = piece;
        } else {
            self.input = [&self.input[..], &piece[..]].concat().into();
        }
    }

    /// The next whole frame, `None` when more pieces are needed. A frame owns its memory: keeping it keeps nothing else.
    ///
    /// # Errors
    /// The stream does not keep to the format; nothing after that can be understood.
    pub fn next_frame(&mut self) -> Result<Option<Bytes>, FrameError> {
        loop {
            if let Some((frame, length)) = &mut self.open {
                let take = self.input.len().min(*length - frame.len());
                frame.extend_from_slice(&self.input.split_to(take));
                if frame.len() < *length {
                    return Ok(None);
                }
                let frame = std::mem::take(frame).freeze();
                self.open = None;
                return if self.is_compressed { decompress(&frame).map(Some) } else { Ok(Some(frame)) };
            }
            let take = self.input.len().min(4 - self.head.len());
            self.head.extend_from_slice(&self.input.split_to(take));
            let Ok(head) = <[u8; 4]>::try_from(self.head.as_slice()) else { return Ok(None) };
            self.head.clear();
            let head = u32::from_be_bytes(head);
            let length = checked_length((head & !COMPRESSED).into())?;
            self.is_compressed = head & COMPRESSED != 0;
            self.open = Some((BytesMut::with_capacity(length.min(FIRST_RESERVE)), length));
        }
    }

    /// Whether the stream may end here.
    ///
    /// # Errors
    /// It ends inside a frame.
    pub fn finish(&self) -> Result<(), FrameError> {
        match self.head.is_empty() && self.open.is_none() && self.input.is_empty() {
            true => Ok(()),
            false => Err(FrameError::Truncated),
        }
    }
}

fn checked_length(length: u64) -> Result<usize, FrameError> {
    match usize::try_from(length).unwrap_or(usize::MAX) {
        0 => Err(FrameError::Empty),
        length if length > MAX_FRAME => Err(FrameError::TooLong(length)),
        length => Ok(length),
    }
}

/// The limit of a frame applies to its content too, and is checked before memory is allocated.
fn decompress(frame: &[u8]) -> Result<Bytes, FrameError> {
    let stated = zstd::zstd_safe::get_frame_content_size(frame).ok().flatten();
    let length = checked_length(stated.ok_or(FrameError::BadCompression)?)?;
    zstd::bulk::decompress(frame, length).map(Bytes::from).map_err(|_| FrameError::BadCompression)
}

/// A frame in compressed form, if that saves at least a sixteenth.
fn compress(frame: &[u8]) -> Option<Bytes> {
    if frame.len() < COMPRESS_FROM {
        return None;
    }
    let compressed = zstd::bulk::compress(frame, ZSTD_LEVEL).ok()?;
    // A copy, because the buffer is as large as the frame, and only its used part counts against the transport's window.
    (compressed.len() <= frame.len() - frame.len() / 16).then(|| Bytes::copy_from_slice(&compressed))
}

/// Frames on their way out, as few pieces as sensible.
#[derive(Debug, Default)]
pub(crate) struct FrameEncoder {
    pieces: Vec<Bytes>,
    small: BytesMut,
    compresses: bool,
}

impl FrameEncoder {
    /// An encoder that compresses large frames if `compresses` is set. The default one does not.
    pub(crate) fn new(compresses: bool) -> Self {
        Self { compresses, ..Self::default() }
    }

    /// Adds a frame, which must have 1 to [`MAX_FRAME`] bytes.
    pub(crate) fn push(&mut self, frame: Bytes) {
        match self.compresses.then(|| compress(&frame)).flatten() {
            Some(compressed) => self.append(COMPRESSED, compressed),
            None => self.append(0, frame),
        }
    }

    fn append(&mut self, flag: u32, frame: Bytes) {
        let length = u32::try_from(frame.len()).unwrap_or(u32::MAX);
        self.small.extend_from_slice(&(flag | length).to_be_bytes());
        if frame.len() <= COPY_LIMIT {
            self.small.extend_from_slice(&frame);
        } else {
            self.pieces.push(self.small.split().freeze());
            self.pieces.push(frame);
        }
    }

    /// The pieces to write; the encoder is empty afterwards.
    pub(crate) fn take(&mut self) -> Vec<Bytes> {
        if !self.small.is_empty() {
            self.pieces.push(self.small.split().freeze());
        }
        std::mem::take(&mut self.pieces)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(stream: &[u8], piece: usize) -> Result<Vec<Bytes>, FrameError> {
        let mut decoder = FrameDecoder::default();
        let mut frames = Vec::new();
        for piece in stream.chunks(piece) {
            decoder.push(Bytes::copy_from_slice(piece));
            while let Some(frame) = decoder.next_frame()? {
                frames.push(frame);
            }
        }
        decoder.finish().map(|()| frames)
    }

    #[test]
    fn frames_come_back_however_the_stream_is_cut() {
        let frames: Vec<Bytes> = [1, 3, 4, 100, COPY_LIMIT, COPY_LIMIT + 1, 3 * FIRST_RESERVE, 2]
            .iter()
            .map(|n| vec![*n as u8; *n].into())
            .collect();
        let mut encoder = FrameEncoder::default();
        frames.iter().cloned().for_each(|frame| encoder.push(frame));
        let stream = encoder.take().concat();
        assert!(encoder.take().is_empty());
        for piece in [1, 2, 3, 5, 1_200, 65_536, stream.len()] {
            assert_eq!(decode(&stream, piece).unwrap(), frames, "cut into {piece}");
        }
        assert_eq!(decode(&stream[..stream.len() - 1], 7), Err(FrameError::Truncated));
        assert_eq!(decode(&stream[..3], 1), Err(FrameError::Truncated));
    }

    fn encode(frame: &Bytes, compresses: bool) -> Vec<u8> {
        let mut encoder = FrameEncoder::new(compresses);
        encoder.push(frame.clone());
        encoder.take().concat()
    }

    #[test]
    fn a_large_frame_is_compressed_only_if_that_gains() {
        let text = Bytes::from("a row of a table, ".repeat(1_000));
        let noise: Bytes = (0..2_000).flat_map(|number| numax_crdt::mix(number).to_le_bytes()).collect();
        for (frame, gains) in [(text.slice(..COMPRESS_FROM - 1), false), (text, true), (noise, false)] {
            let stream = encode(&frame, true);
            let plain = encode(&frame, false);
            assert_eq!(plain[4..], frame);
            assert!(if gains { stream.len() < plain.len() / 10 } else { stream == plain });
            assert_eq!(decode(&[stream, plain].concat(), 7).unwrap(), [frame.clone(), frame]);
        }
    }

    #[test]
    fn a_compressed_frame_expands_no_further_than_the_limit() {
        let stream = |body: Vec<u8>| {
            let mut encoder = FrameEncoder::default();
            encoder.append(COMPRESSED, body.into());
            encoder.take().concat()
        };
        let zeros = |length| zstd::bulk::compress(&vec![0; length], ZSTD_LEVEL).unwrap();
        assert_eq!(decode(&stream(zeros(MAX_FRAME)), 100).unwrap()[0].len(), MAX_FRAME);
        let without_size = zstd::encode_all(&[0; 5_000][..], ZSTD_LEVEL).unwrap();
        for (body, error) in [
            (zeros(MAX_FRAME + 1), FrameError::TooLong(MAX_FRAME + 1)),
            (zeros(0), FrameError::Empty),
            ([zeros(10), zeros(MAX_FRAME)].concat(), FrameError::BadCompression),
            (without_size, FrameError::BadCompression),
            (b"not zstd".to_vec(), FrameError::BadCompression),
        ] {
            assert_eq!(decode(&stream(body), 100), Err(error));
        }
    }

    #[test]
    fn bad_lengths_are_refused_before_memory_is_taken() {
        assert_eq!(decode(&[0, 0, 0, 0], 1), Err(FrameError::Empty));
        assert_eq!(decode(&[0xff; 4], 4), Err(FrameError::TooLong(i32::MAX as usize)));
        let over = u32::try_from(MAX_FRAME + 1).unwrap().to_be_bytes();
        assert_eq!(decode(&over, 4), Err(FrameError::TooLong(MAX_FRAME + 1)));
        let mut decoder = FrameDecoder::default();
        decoder.push(Bytes::copy_from_slice(&u32::try_from(MAX_FRAME).unwrap().to_be_bytes()));
        assert_eq!(decoder.next_frame(), Ok(None));
        assert!(decoder.open.as_ref().unwrap().0.capacity() <= FIRST_RESERVE);
    }
}
