//! Snapshots of a datastore: made while it serves, kept in a folder or a bucket, restored, exported into one file.
//!
//! - [`Repository`] is where snapshots lie, at a [`Location`] that people write. Two kinds of it:
//!   - a folder: `<folder>/<id>/`, a closed engine with a `manifest.json`. A snapshot is made under a temporary name and
//!     renamed: it is there as a whole or not at all.
//!   - a bucket: the same names as objects of a store that speaks S3. The manifest is put last.
//! - [`Snapshot`] is one of them: to be [verified](Snapshot::verify), [restored](Snapshot::restore),
//!   exported, or [read row by row](Snapshot::each_row).
//! - [`Replaced`] keeps the data that a restore replaces.
//! - [`Facts`] are what a snapshot records about its cluster.
//! - [`Objects`] are plain files in the same place, for the log archive.
//! - [`portable`] is the one-file form, which no engine is needed to understand.

#![forbid(unsafe_code)]

#[cfg(feature = "object-store")]
mod bucket;
mod create;
mod error;
pub mod facts;
mod files;
mod folder;
#[doc(hidden)]
pub mod fuzz;
mod id;
mod inventory;
mod latest;
mod location;
mod manifest;
mod objects;
pub mod portable;
mod replaced;
mod repository;
mod restore;
mod retention;
mod rows;
mod shelf;
mod snapshot;
mod source;
mod variables;

pub use create::CreateOptions;
pub use error::SnapshotError;
pub use facts::Facts;
pub use inventory::Inventory;
pub use latest::{Latest, Recipient};
pub use location::{BucketUrl, Location, LocationError};
pub use manifest::{FileEntry, Manifest};
pub use objects::Objects;
pub use replaced::{REPLACED, Replaced};
pub use repository::Repository;
pub use restore::{BeforeSwitch, RestoreOptions, Restored};
pub use retention::LastCopies;
pub use rows::OpenCopy;
pub use snapshot::{Found, Snapshot};
pub use variables::AwsVariables;

/// The subfolder of a location that holds the nodes' log archives.
pub const ARCHIVES: &str = "history";

/// Told how many bytes of how many are done; the second number is 0 while nobody knows. Called from several threads.
pub type Progress<'a> = &'a (dyn Fn(u64, u64) + Sync);

/// A [`Progress`] that tells nobody.
pub fn quiet(_done: u64, _total: u64) {}

/// A row: its table, its key there, its value.
pub type Row = (numax_store::Table, bytes::Bytes, bytes::Bytes);
