//! Cluster locks: the turns that lock one name run one after another, on whichever nodes they run.
//!
//! [`Locks::step`] takes the time and an [`Event`] and gives [`Effect`]s. It reads no clock, disk or socket, so a node and the
//! simulator run the same code. [`Locks`] contains the [vote](numax_claims::Claims), and passes its events and effects through.
//! [`read`] and [`Release`] carry out the effects that need a datastore.
//!
//! The *node* claims a lock's key. It then has a *hold*, under which it grants the lock to one local turn after another. A turn's
//! output waits until a majority has synced the hold's batches. The release is an ordinary batch, so it depends on all of them.
//!
//! No rule frees a lock because time has passed. `docs/design/locks.md` gives the argument for each rule.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod config;
mod event;
mod message;
mod owner;
mod protocol;
mod store;

pub use config::{Config, HOLD_MS, Planted};
pub use event::{Effect, Event, MAX_CALL, Membership, Report, Request};
pub use message::Message;
pub use owner::{Owner, key_of, name_of};
pub use protocol::{Counters, HolderState, Locks};
pub use store::{Found, Release, read};
