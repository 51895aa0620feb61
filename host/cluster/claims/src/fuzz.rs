//! Entry points for the fuzzer. Each returns whether its input was accepted, and panics if an invariant is broken.

use bytes::Bytes;

use crate::message::Message;
use crate::rows::{ATTEMPT, AttemptId, Entry};

/// A message survives being forwarded, which encodes it again.
#[must_use]
pub fn message(input: Bytes) -> bool {
    let Ok(message) = Message::decode(input) else { return false };
    assert_eq!(Message::decode(message.encode()), Ok(message));
    true
}

/// The row of an attempt can be written again.
#[must_use]
pub fn attempt(value: &[u8]) -> bool {
    let id = AttemptId { run: 1, number: 2 };
    let Some(entry) = Entry::parse(id, value) else { return false };
    assert_eq!(Entry::parse(id, &entry.value(ATTEMPT)), Some(entry));
    true
}
