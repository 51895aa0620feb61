//! Where the frames of HTTP/2 begin in what a client sends (RFC 9113, 4.1).

/// Bytes before the first frame.
pub(super) const PREFACE: usize = 24;

/// Bytes of a frame before its payload.
pub(super) const HEADER: usize = 9;

/// Bytes of a head that are waited for: a priority, and the first of its headers.
const FIRST: usize = 6;

pub(super) const DATA: u8 = 0;
pub(super) const HEADERS: u8 = 1;
pub(super) const SETTINGS: u8 = 4;
/// No client may send it, and h2 decodes it before it says so.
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

/// Follows a connection's input, however it is cut.
pub(super) struct Frames {
    /// Bytes until the next frame.
    skip: usize,
    /// As much as has come of that frame's beginning.
    start: [u8; HEADER + FIRST],
    filled: usize,
}

impl Frames {
    pub(super) fn new() -> Frames {
        Frames { skip: PREFACE, start: Default::default(), filled: 0 }
    }

    /// Takes what is left of the present frame from `bytes`; true if that was all of it.
    pub(super) fn finish(&mut self, bytes: &mut &[u8]) -> bool {
        let skipped = self.skip.min(bytes.len());
        (self.skip, *bytes) = (self.skip - skipped, &bytes[skipped..]);
        self.skip == 0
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
                (self.skip, self.filled) = (length - first, 0);
                let first = &self.start[HEADER..][..first];
                return Some(Frame { kind, flags, stream: [a, b, c, d], length, first });
            }
        }
    }
}
