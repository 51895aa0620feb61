//! Runs [cluster locks](numax_locks) and the [vote on claims](numax_claims) inside them on a node. It supplies the time and the
//! rows, and carries out the effects.
//!
//! [`ClaimService`] is the node's handle. It starts the protocol's task, and passes calls to it. The node provides its datastore
//! as a [`Host`]. A cluster also provides its [`Members`], and carries the messages of a [`Network`].

#![forbid(unsafe_code)]

mod conflicts;
mod host;
mod lock_driver;
mod seat_file;
mod service;
mod storage;
mod task;
mod vote_loss;

pub use conflicts::ConflictWatch;
pub use host::{Host, Members};
pub use seat_file::seated_voters;
pub use service::{ClaimService, HeldLock, LockStatus, Settings, StartError};
pub use task::Network;
pub use vote_loss::VoteLoss;

/// The error of a call that the task can no longer answer.
const STOPPED: &str = "the node is shutting down";
