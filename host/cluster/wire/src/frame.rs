//! How long a frame may be, and what can be wrong with one.

use crate::WireError;
use numax_crdt::CodecError;
use thiserror::Error;

/// Bytes of a frame before its body: class and type.
pub const HEADER_BYTES: usize = 3;

/// The greatest frame, in bytes without its length field.
///
/// It must hold the greatest encoded batch (6 MiB, `numax_crdt::limits::MAX_ENCODED_BATCH`) in one message, because a
/// batch is never split: half of one must never be visible. The rest is room for the page before it. It is still small
/// enough that one hostile peer cannot take much memory: a receiver holds at most one frame per class and peer.
pub const MAX_FRAME: usize = 8 * 1024 * 1024;
const _: () = assert!(MAX_FRAME > numax_crdt::limits::MAX_ENCODED_BATCH + 1024 * 1024);

/// Why a frame was refused. The link it came by should be closed with [`WireError::Malformed`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// Shorter than a frame's header.
    #[error("a frame is shorter than its header")]
    TooShort,
    /// Longer than a frame may be.
    #[error("a frame of {len} bytes is longer than the {MAX_FRAME} bytes allowed")]
    TooLong {
        /// Its length in bytes.
        len: usize,
    },
    /// A type that this build does not know and that is not optional.
    #[error("a message has the unknown type {0}")]
    UnknownType(u16),
    /// A class that does not exist, or not the type's.
    #[error("a message of type {kind} is not allowed on stream class {class}")]
    WrongClass {
        /// The message's type.
        kind: u16,
        /// The class it named.
        class: u8,
    },
    /// A body that is not what its type says.
    #[error("a message has an invalid body: {0}")]
    Body(#[from] CodecError),
}

impl From<DecodeError> for WireError {
    fn from(error: DecodeError) -> Self {
        Self::Malformed { detail: error.to_string() }
    }
}
