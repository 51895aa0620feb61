//! Migrations of stored data to the current schema. No other crate reads an older one.
//!
//! A [`Step`] reads schema N and writes a verified datastore of schema N + 1 into a scratch directory. It never changes
//! its input. [`migrate_datastore`] runs the steps that a datastore needs and then switches its files.
//! [`migrate_backup`] runs them on a snapshot or an export, and stores the result as a new snapshot.
//!
//! Schema 0 is the format of pre-release builds such as commit 57b55d5, although their files say 1.

#![forbid(unsafe_code)]

mod backup;
mod chain;
mod datastore;
mod error;
mod job;
mod switch;
mod v0;

pub use backup::migrate_backup;
pub use chain::{Migrated, Options, STEPS, Step};
pub use datastore::{Outcome, migrate_datastore};
pub use error::UpgradeError;
pub use job::{Job, Progress};
pub use switch::KEPT;
