//! `numax chaos`: runs an app on a local cluster, injects faults, and checks the app's rules.
//!
//! ```text
//! command ─► proxy ─► node-1, node-2, node-3      each node is a process
//!                        └── relay ──┘            every packet between nodes
//! ```
//!
//! - `schedule` turns a seed into faults. It is a pure function.
//! - `proxy` spreads requests over the nodes, and injects the faults of requests.
//! - [`numax_relay`] carries the packets between nodes, and cuts or delays their links.
//! - [`cluster`] starts, pauses and kills the nodes, and waits until they have recovered.
//! - `load` runs the user's command once.
//! - [`run()`] takes all of these through the phases of a test, and returns a [`Report`].
//!
//! The crate knows a node only as a process with a management API.

#![forbid(unsafe_code)]

pub mod cluster;
mod load;
mod proxy;
mod report;
mod run;
mod schedule;

pub use proxy::forward;
pub use report::{Failure, FailureKind, Outcome, Report, shell_word};
pub use run::{Options, Progress, run};
pub use schedule::FaultKind;
