//! Messages that wait until the access of their connection is confirmed.

/// A full backlog stops its source. The connection then falls behind as a slow client does.
const MAX_MESSAGES: usize = 256;
const MAX_BYTES: usize = 256 << 10;

pub(crate) struct Backlog<T> {
    messages: Vec<T>,
    bytes: usize,
}

impl<T> Backlog<T> {
    pub(crate) fn new() -> Backlog<T> {
        Backlog { messages: Vec::new(), bytes: 0 }
    }

    /// Adds a message of so many bytes, even if the backlog is full.
    pub(crate) fn push(&mut self, message: T, bytes: usize) {
        self.messages.push(message);
        self.bytes += bytes;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.messages.len() >= MAX_MESSAGES || self.bytes >= MAX_BYTES
    }

    pub(crate) fn take(&mut self) -> Vec<T> {
        self.bytes = 0;
        std::mem::take(&mut self.messages)
    }
}
