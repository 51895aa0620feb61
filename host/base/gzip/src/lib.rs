//! Compresses HTTP responses with gzip, including event streams that stay open for days.
//!
//! An ordinary compressor keeps 300 kB for each stream, and holds input back. The [`Encoder`] here compresses each piece by
//! itself. So an idle stream costs no memory, and a client can read every piece as soon as it arrives.

#![forbid(unsafe_code)]

mod body;
mod encoder;
mod headers;

pub use body::GzipBody;
pub use encoder::Encoder;
pub use headers::{gains, is_accepted, mark_encoded, mark_negotiated};

/// Shorter responses and pieces are not compressed: they would save about one packet at most.
const MIN_BYTES: usize = 2 << 10;
