//! Cluster locks: the turns that lock one name run one after another, on whichever nodes they run.
//!
//! [`Locks::step`] takes the time and an [`Event`] and gives [`Effect`]s. It reads no clock, disk or socket, so a node and the
//! simulator run the same code. [`Locks`] contains the [vote](numax_claims::Claims), and passes its events and effects through.
//! [`Query`] and [`Edit`] carry out the effects that need a datastore.
//!
//! A process that locks has a *session*. It claims a lock's key for that session, and then has a *hold*, under which it grants the
//! lock to one local turn after another. A turn's batch is only a [proposal](numax_replica::Proposal). The holder publishes it once
//! a majority has synced it and still knows the session. Any node can end a session by a *takeover*, which decides its proposals
//! and frees its names.
//!
//! Time decides only when a takeover starts. `docs/guides/locks.md` gives the argument for each rule.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod config;
mod event;
mod message;
mod owner;
mod protocol;
mod store;

pub use config::{Config, Planted};
pub use event::{Effect, Ending, Event, Failure, MAX_CALL, Membership, Refusal, Report, Request};
pub use message::Message;
pub use owner::{Owner, key_of, name_of};
pub use protocol::{Counters, HolderState, Locks};
pub use store::{Edit, Found, Query, SessionRows};
