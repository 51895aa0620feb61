//! Takes back what changed in a period, by new ordinary batches.
//!
//! An [`Undo`] compares the state before the period with the state at its end, entry by entry. Where they differ, it reads the
//! live entry. If nobody has changed that since, the entry gets its earlier value. Both states are read in pages, and batches are
//! committed on the way, so memory does not grow with the prefix. docs/guides/recover.md gives the reasons.
//!
//! | Module | Job |
//! |---|---|
//! | `run` | Visits the keys of every family |
//! | `diff` | Lists the keys and rows of both states side by side |
//! | `row` | Decides what happens to one row, and which time its write gets |
//! | `later` | Remembers entries that were written and removed again after the period |
//! | `entries`, `counters`, `windows`, `documents`, `files`, `claims` | The families |
//! | `notes` | What earlier undos have recorded in the reserved map `__nx/undo` |
//! | `note_cleanup` | Replaces the keys in older notes by hashes, and removes notes that are no longer needed |
//! | `writer` | Collects writes into batches, and reports each entry once its outcome is known |
//!
//! Every call blocks. Run it on a blocking thread of a tokio runtime.

#![forbid(unsafe_code)]

mod claims;
mod counters;
mod diff;
mod documents;
mod entries;
mod error;
mod files;
mod host;
mod later;
mod note_cleanup;
mod notes;
mod period;
mod report;
mod row;
mod run;
mod windows;
mod writer;

pub use error::UndoError;
pub use host::{Claim, Host};
pub use note_cleanup::{KeptNotes, clean_up_notes};
pub use period::{Options, Prefixes};
pub use run::Undo;
