//! The log: every batch in the order in which it was applied here, own and received, with the node-local writes of
//! the same turn. Rows are an index of it.
//!
//! # Format, version 1
//! A *position* is a byte offset in the whole log. Segments are files `log/<start, 16 hex digits>.seg`, each beginning
//! at the position where the one before ends. Integers are little-endian; lengths inside records are varints.
//!
//! ```text
//! segment = "numaxlog" | version u32 | header length u32 | start u64 | applied vector | crc32c u32 | frames
//! frame   = length u32 | crc32c u32 | record       the checksum covers position, length and record
//! record  = flags u8 | [unsynced bytes] | [batch length | batch] | [local writes]
//!           flags: 1 batch, 2 remote, 4 local writes, 8 kept for a transfer of state, 16 unsynced bytes
//! local   = count | count x (tag u8 | key length | key | [value length | value])       tag: 0 delete, 1 put
//! ```
//! The checksum is salted with the position, so that a record found anywhere else, in a recycled block or a copied
//! file, is not taken for one. The header carries the vector of everything that was known before the segment: with it a
//! reader finds the segment to begin at, for any vector of a peer.
//!
//! A torn write at the end is cut off. Only the last segment can have one, after the position up to which the log is
//! known to be synced: from the rows, and from the first record of each group, which says how many bytes before it
//! were not synced. Nothing that was confirmed as synced is lost with it, and no dot is used again. Anything else is
//! damage, and an error. Only damage in the last synced record cannot be told from a torn write.

mod frame;
mod index;
mod open;
mod pinned;
mod read;
mod record;
mod segment;
mod survey;
mod sync;
mod trim;
mod writer;

pub(crate) use open::{begin_at, open};
pub use pinned::PinnedSegment;
pub(crate) use pinned::pin;
pub(crate) use read::LogReader;
pub use record::{LocalWrite, Record, Source};
pub(crate) use record::{decode_local, encode_local};
pub use survey::{Damage, Salvaged, end, salvage, start};
pub(crate) use sync::LogSync;
pub use writer::LogStats;
pub(crate) use writer::{Frames, FramesMark, Log};

/// The directory of the segments.
pub const DIR: &str = "log";
