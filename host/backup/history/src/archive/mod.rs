//! The log archive: a node's snapshots and the log between them, in its snapshot folder or bucket.
//!
//! ```text
//! history/<node id>/index.json                   lists everything below
//! history/<node id>/facts.json                   what the node knows about its cluster
//! history/<node id>/<span>/<snapshot id>/…       an ordinary snapshot
//! history/<node id>/<span>/<number>.log          the batches that follow it
//! ```
//! Each node writes only below its own id. The snapshots lie deeper than any release looks when it lists or prunes the
//! location's own snapshots.
//!
//! [`Writer`] writes an archive. [`Archive`] reads one, as a [`Source`](crate::Source) of past states. A [`Plan`]
//! restores a datastore from the archives of a cluster.

mod choice;
mod error;
mod facts_file;
#[doc(hidden)]
pub mod fuzz;
mod index;
mod lineage;
mod log_file;
mod part;
mod prune;
mod reader;
mod restore;
mod schedule;
#[cfg(test)]
mod tests;
mod writer;

pub use choice::{Choice, Plan};
pub use error::ArchiveError;
pub use part::{Line, Verdict};
pub use reader::{Archive, Period};
pub use restore::RestoredAt;
pub use schedule::Schedule;
pub use writer::{Copied, LastCopy, Writer, WriterOptions};

/// The version of the index and the log files that this program writes and reads.
const VERSION: u32 = 1;
