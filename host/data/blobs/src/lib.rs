//! Files on a replica, stored as chunks and a manifest. This crate knows nothing of WebAssembly or networks.
//!
//! An [`Upload`] commits each chunk as a batch of its own. Its [`Manifest`] comes last, so causal delivery gives every node the
//! chunks first. A [`Sweep`] removes the chunks that a turn has left unused. A [`Leftover`] is what a crash has left.
//! docs/guides/blobs.md gives the reasons.

#![forbid(unsafe_code)]

mod batches;
mod leftovers;
mod manifest;
mod read;
mod stored;
mod sweep;
mod upload;

pub use leftovers::{Leftover, find_leftovers};
pub use manifest::{MANIFEST_ROW, Manifest};
pub use read::{read, read_rows, replaced, stat, stat_rows};
pub use stored::StoredUpload;
pub use sweep::{Sweep, TurnGuard, remove_file};
pub use upload::{CHUNK_SIZE, Chunk, MAX_FILE, Upload, check_content_type};
