//! The past states of a datastore.
//!
//! The state at a time is a *base* before that time, plus the log up to it. A base is the empty start of a log, the node's
//! checkpoint or a snapshot. A time means the writers' clocks, and a state never has a batch without those that it
//! depends on.
//!
//! - [`Timeline`] joins a datastore's log with the bases of its [`Source`]s. It reads beside the running node.
//! - [`Timeline::state_at`] gives a [`Past`], and [`Timeline::changes`] lists what happened to a key.
//! - [`archive`] keeps snapshots and the log for a longer period.
//! - [`parse_time`] and [`parse_zoned_time`] read the times that users give.

#![forbid(unsafe_code)]

pub mod archive;

mod changes;
mod cut;
mod datastore;
mod error;
mod layered;
mod past;
mod scope;
mod snapshots;
mod source;
mod time;
mod timeline;

pub use changes::{Change, ChangeFilter, Searched};
pub use datastore::CheckpointTime;
pub use error::HistoryError;
pub use numax_snapshots::{Progress, quiet};
pub use past::Past;
pub use scope::Scope;
pub use snapshots::{NodeSnapshots, open_snapshot};
pub use source::{Archived, Base, Source};
pub use time::{Time, parse_time, parse_zoned_time};
pub use timeline::Timeline;
