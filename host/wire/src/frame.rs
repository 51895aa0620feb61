//! The length before each frame.

use crate::WireError;
use numax_crdt::CodecError;
use thiserror::Error;

/// Bytes of the length field before each frame.
pub const LENGTH_BYTES: usize = 4;

/// Bytes of a frame before its body: class and type.
pub const HEADER_BYTES: usize = 3;

/// The greatest frame, in bytes without its length field.
///
/// It must hold the greatest encoded batch (6 MiB, `numax_crdt::limits::MAX_ENCODED_BATCH`) in one message, because a
/// batch is never split: half of one must never be visible. The rest is room for the page before it. It is still small
/// enough that one hostile peer cannot take much memory: a receiver holds at most one frame per class and peer.
pub const MAX_FRAME: usize = 8 * 1024 * 1024;
const _: () = assert!(MAX_FRAME > numax_crdt::limits::MAX_ENCODED_BATCH + 1024 * 1024);

/// Reads the length field.
///
/// # Errors
/// [`DecodeError::TooShort`] below a header, [`DecodeError::TooLong`] above [`MAX_FRAME`]. Nothing after such a length
/// can be trusted: close the link.
pub fn length(field: [u8; LENGTH_BYTES]) -> Result<usize, DecodeError> {
    let len = usize::try_from(u32::from_be_bytes(field)).unwrap_or(usize::MAX);
    if len < HEADER_BYTES {
        Err(DecodeError::TooShort)
    } else if len > MAX_FRAME {
        Err(DecodeError::TooLong { len })
    } else {
        Ok(len)
    }
}

/// The length field to write before `frame`, which is what [`encode`](crate::encode) gave.
///
/// # Errors
/// [`DecodeError::TooLong`] for a frame that no receiver would take.
pub fn length_prefix(frame: &[u8]) -> Result<[u8; LENGTH_BYTES], DecodeError> {
    match u32::try_from(frame.len()) {
        Ok(len) if frame.len() <= MAX_FRAME => Ok(len.to_be_bytes()),
        _ => Err(DecodeError::TooLong { len: frame.len() }),
    }
}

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
    #[error("a message of type {0} that is not known here")]
    UnknownType(u16),
    /// A class that does not exist, or not the type's.
    #[error("a message of type {kind} on stream class {class}, where it does not belong")]
    WrongClass {
        /// The message's type.
        kind: u16,
        /// The class it named.
        class: u8,
    },
    /// A body that is not what its type says.
    #[error("a message whose body is no good: {0}")]
    Body(#[from] CodecError),
}

impl From<DecodeError> for WireError {
    fn from(error: DecodeError) -> Self {
        Self::Malformed { detail: error.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_outside_the_limits_are_refused() {
        assert!(matches!(length([0, 0, 0, 2]), Err(DecodeError::TooShort)));
        assert!(matches!(length([0, 0, 0, 3]), Ok(3)));
        assert!(matches!(length([0, 0x80, 0, 0]), Ok(MAX_FRAME)));
        assert!(matches!(length([0, 0x80, 0, 1]), Err(DecodeError::TooLong { .. })));
        assert!(matches!(length([255; 4]), Err(DecodeError::TooLong { .. })));
        assert_eq!(length_prefix(&[0; 5]).unwrap(), [0, 0, 0, 5]);
        assert!(length_prefix(&vec![0; MAX_FRAME + 1]).is_err());
    }
}
