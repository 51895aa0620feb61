//! Signed releases of modules, stored in the replicated data. This crate knows nothing of WebAssembly or networks.
//!
//! A [`Record`] is a signed [`Statement`]. [`Trust`] turns it into a [`Release`], and a [`Ranking`] chooses the current release of a
//! module. These parts are pure. [`publish`] and [`prune`] write records and their [`Files`] to a replica, and a [`Catalog`] reads
//! them. docs/design/releases.md gives the reasons.

#![forbid(unsafe_code)]

mod catalog;
mod choice;
mod files;
mod hash;
mod record;
mod statement;
mod store;
mod trust;

pub use catalog::Catalog;
pub use choice::{KEPT, Rank, Ranking};
pub use files::Files;
pub use hash::{Hash, NotAHash};
pub use record::{MAX_RECORD, Record, Refusal};
pub use statement::{Action, Content, Statement};
pub use store::{INDEX, prune, publish};
pub use trust::{Ignored, MAX_UNVERIFIED_NUMBER, Release, Trust};
