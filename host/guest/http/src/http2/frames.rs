//! Where the frames of HTTP/2 begin in what a client sends (RFC 9113, 4.1).

use std::ops::Range;
use tokio::io::ReadBuf;

/// Bytes before the first frame.
pub(super) const PREFACE: usize = 24;

/// Bytes of a frame before its payload.
pub(super) const HEADER: usize = 9;

/// Bytes of a payload at most.
pub(super) const LARGEST: usize = 16 << 10;

/// Bytes of a head that are waited for: a priority, and the first of its headers.
const FIRST: usize = 6;

#[cfg(test)]
pub(super) const DATA: u8 = 0;
pub(super) const HEADERS: u8 = 1;
pub(super) const SETTINGS: u8 = 4;
/// No client may send it. h2 decodes it before it says so, and takes a malformed one for a stream to refuse.
pub(super) const PUSH_PROMISE: u8 = 5;
pub(super) const GOAWAY: u8 = 7;
pub(super) const CONTINUATION: u8 = 9;

pub(super) const ACK: u8 = 0x01;
pub(super) const END_HEADERS: u8 = 0x04;
pub(super) const PADDED: u8 = 0x08;
/// Five bytes stand before the headers.
pub(super) const PRIORITY: u8 = 0x20;

/// The beginning of a frame.
pub(super) struct Frame<'a> {
    pub(super) kind: u8,
    pub(super) flags: u8,
    pub(super) stream: [u8; 4],
    pub(super) length: usize,
    /// Of a head, its first bytes.
    pub(super) first: &'a [u8],
}

/// Passes a connection's input on, however it is cut. The beginning of each frame is held back until all of it has come.
pub(super) struct Frames {
    /// Bytes until the next frame.
    skip: usize,
    /// As much as has come of that frame's beginning, and room to [insert](Frames::insert) a byte.
    start: [u8; HEADER + FIRST + 1],
    filled: usize,
    /// What is still to be passed on of the present frame's beginning.
    held: Range<usize>,
}

impl Frames {
    pub(super) fn new() -> Frames {
        Frames { skip: PREFACE, start: Default::default(), filled: 0, held: 0..0 }
    }

    /// Passes on what is left of the present frame; true if that was all of it.
    pub(super) fn finish(&mut self, bytes: &mut &[u8], output: &mut ReadBuf<'_>) -> bool {
        let held = self.held.len().min(output.remaining());
        output.put_slice(&self.start[self.held.start..][..held]);
        self.held.start += held;
        let passed;
        (passed, *bytes) = bytes.split_at(self.skip.min(bytes.len()).min(output.remaining()));
        output.put_slice(passed);
        self.skip -= passed.len();
        self.skip == 0 && self.held.is_empty()
    }

    /// Takes the beginning of the next frame from `bytes`, or all of them. The present one is [finished](Frames::finish).
    pub(super) fn begin(&mut self, bytes: &mut &[u8]) -> Option<Frame<'_>> {
        loop {
            self.start[self.filled] = *bytes.split_off_first()?;
            self.filled += 1;
            let Some(first) = self.filled.checked_sub(HEADER) else { continue };
            let [high, middle, low, kind, flags, a, b, c, d, ..] = self.start;
            let length = usize::from(high) << 16 | usize::from(middle) << 8 | usize::from(low);
            if kind != HEADERS || first == length.min(FIRST) {
                (self.skip, self.held, self.filled) = (length - first, 0..self.filled, 0);
                let first = &self.start[HEADER..][..first];
                return Some(Frame { kind, flags, stream: [a, b, c, d], length, first });
            }
        }
    }

    /// Makes the frame that has just [begun](Frames::begin) one byte longer, after so many of its [first](Frame::first).
    pub(super) fn insert(&mut self, after: usize, byte: u8) {
        self.start[HEADER + after..].rotate_right(1);
        self.start[HEADER + after] = byte;
        self.held.end += 1;
        let [.., high, middle, low] = (self.held.end - HEADER + self.skip).to_be_bytes();
        self.start[..3].copy_from_slice(&[high, middle, low]);
    }
}

/// For the fuzzer: what is passed on of a stream that arrives in pieces of one size, and the kind and length of each frame.
pub(crate) fn pass_on(stream: &[u8], piece: usize) -> (Vec<u8>, Vec<(u8, usize)>) {
    let mut frames = Frames::new();
    let mut buffer = vec![0; stream.len()];
    let mut found = Vec::new();
    let mut output = ReadBuf::new(&mut buffer);
    for mut bytes in stream.chunks(piece) {
        while frames.finish(&mut bytes, &mut output)
            && let Some(frame) = frames.begin(&mut bytes)
        {
            found.push((frame.kind, frame.length));
        }
    }
    (output.filled().to_vec(), found)
}
