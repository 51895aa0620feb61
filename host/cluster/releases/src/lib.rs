//! Signed releases of modules, stored in the replicated data. This crate knows nothing of WebAssembly or networks.
//!
//! A [`Record`] is a signed [`Statement`]. [`Trust`] turns it into a [`Release`], and a [`Ranking`] chooses the current release of a
//! module. These parts are pure. [`transfer()`] writes a release's [`Files`] to a replica at the pace of the [`Peers`], and
//! [`publish`] lists its record. A [`Catalog`] reads the records, and [`prune()`] deletes old ones. docs/guides/deploy.md gives the reasons.

#![forbid(unsafe_code)]

mod catalog;
mod choice;
mod files;
mod hash;
mod pieces;
mod plan;
mod prune;
mod record;
mod rows;
mod statement;
mod store;
mod transfer;
mod trust;
mod window;

pub use catalog::Catalog;
pub use choice::{KEPT, Rank, Ranking};
pub use files::{Files, Fingerprint, Layout};
pub use hash::{Hash, NotAHash};
pub use prune::prune;
pub use record::{MAX_RECORD, Record, Refusal};
pub use statement::{Action, Content, Statement};
pub use store::{INDEX, publish};
pub use transfer::{Peers, Progress, abandon, abandon_interrupted, needs_pacing, transfer};
pub use trust::{Ignored, MAX_UNVERIFIED_NUMBER, Release, Trust};
