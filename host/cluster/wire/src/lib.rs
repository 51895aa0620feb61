//! The messages between nodes, as bytes: frames, protocol versions and typed errors.
//!
//! Sans-IO: this crate turns a [`Message`] into a frame and back, and knows nothing of sockets, clocks or nodes.
//!
//! A frame on a stream is `u32 length | u8 class | u16 type | body`, integers big-endian, the length counting what
//! follows it. [`encode`] makes a frame without its length and [`decode`] takes one; the transport writes the length,
//! and checks one before it allocates anything.
//!
//! Requests are answered by an [`Answer`], which may be larger than a frame. It is sent in pieces
//! ([`Message::Piece`]), so that a receiver on a slow line sees progress, and reassembled ([`Assembly`]).
//!
//! # What may change and what may not
//! The layouts of [`Hello`] and of the error message are fixed for ever, except that later versions append fields at
//! their end, which older ones ignore: two nodes that share no version must still be able to tell each other so. All
//! other layouts belong to the protocol version that [`negotiate`] chose. A type with its high bit set is optional: who
//! does not know it skips it ([`Message::Skipped`]). Golden bytes in the tests keep version 1 as it is.
//!
//! No input makes the decoder panic or allocate more than a small multiple of the input's size.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod aliases;
mod answer;
mod codec;
mod error;
pub mod frame;
mod message;
mod protocol;
mod range;

pub use aliases::{Aliases, MAX_ALIASES, unpack};
pub use answer::{Answer, Assembly, End};
pub use codec::{MAX_ANSWER, MAX_BATCHES, MAX_LABEL, MAX_PARTS, decode, encode};
pub use error::{Backoff, WireError};
pub use frame::{DecodeError, MAX_FRAME};
pub use message::{Class, Fleeting, Hello, Intake, MAX_PAYLOAD, Message, News, RowsDigest, Vectors};
pub use protocol::{PROTOCOL_VERSION, SUPPORTED, negotiate};
pub use range::ProtocolRange;
