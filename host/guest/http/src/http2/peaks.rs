//! Memory that h2 keeps for as long as a connection lasts, because it has once needed it: its tables and buffers never shrink.

use super::frames::{CONTINUATION, Frame, HEADERS};

/// Bytes of a stream with a frame that waits to be sent.
const STREAM: usize = 768;

/// Bytes of a field, which can be one on the wire, and of as many as a head can have.
const FIELD: usize = 72;
const ALL_FIELDS: usize = 256 << 10;

/// The most that one connection has needed so far.
#[derive(Default)]
pub(super) struct Peaks {
    /// Bytes of a head of several frames. The buffer in which its strings are decoded has twice as many, and grows by doubling.
    head: usize,
    /// Bytes of trailers, which h2 keeps decoded if nobody reads their body.
    trailers: usize,
    newest_stream: u32,
    /// Bytes so far of the head that arrives, and whether that is trailers.
    arrived: usize,
    is_trailing: bool,
}

impl Peaks {
    /// Counts a frame that comes when h2 has had so many streams at once. Gives the bytes that are kept by now.
    pub(super) fn count(&mut self, frame: &Frame<'_>, streams: usize) -> usize {
        if frame.kind == HEADERS {
            let stream = u32::from_be_bytes(frame.stream) & u32::MAX >> 1;
            (self.arrived, self.is_trailing) = (frame.length, stream <= self.newest_stream);
            self.newest_stream = self.newest_stream.max(stream);
        } else if frame.kind == CONTINUATION {
            self.arrived += frame.length;
            self.head = self.head.max(self.arrived);
        }
        if self.is_trailing {
            self.trailers = self.trailers.max(self.arrived);
        }
        streams * STREAM + 4 * self.head + ALL_FIELDS.min(self.trailers * FIELD)
    }
}
