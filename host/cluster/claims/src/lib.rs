//! Claims: keys with at most one owner in the whole cluster.
//!
//! [`Claims::step`] takes the time and an [`Event`] and gives [`Effect`]s. It reads no clock, disk or socket, so a node and the
//! simulator run the same code. [`rows`] defines what is stored, and [`Edit`] and [`Inspection`] carry out the effects that need a
//! datastore.
//!
//! A claim takes three rounds. The claimant commits an *attempt*, and a majority of the voters must store it without holding an
//! attempt of another owner. The claimant then commits a *mark*, and a majority must store that too. Last, it *confirms* the mark,
//! which makes the owner visible, and waits until a majority stores the confirmation. Attempts and marks are ordinary
//! replicated rows, so the messages here carry only questions and answers.
//!
//! Cluster locks use the same vote on [keys of their own](rows::is_lock). Such a claim never waits for a rival, and ends with
//! [`Outcome::Held`] after two rounds. The holder then confirms its turns with [`Event::Confirm`].
//!
//! No rule depends on a clock for its safety. Timeouts only decide when a node gives up or tries something else.
//! `docs/guides/claims.md` gives the argument for each rule.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod config;
mod conflicts;
mod event;
#[doc(hidden)]
pub mod fuzz;
mod handover;
mod message;
mod protocol;
mod routes;
pub mod rows;
mod store;

pub use config::{Config, Planted, SEAT_FILE, Seat, TIMEOUT_MS, VoterList};
pub use conflicts::Conflicts;
pub use event::{Effect, Event, Outcome, Request};
pub use handover::Handover;
pub use protocol::{Claims, HeardNode, Status, VoterState};
pub use rows::{AttemptId, Entry};
pub use store::{Edit, Findings, Inspection};
