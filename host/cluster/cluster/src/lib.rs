//! The node protocol: who is ready, what to push to whom, and how two nodes find out what each of them lacks.
//!
//! Sans-IO: [`Cluster::step`] takes the time, an [`Event`] and gives [`Effect`]s. It opens no socket, reads no clock,
//! log or row, and draws randomness only from the seed it was made with; it iterates nothing whose order is left to chance
//! and decides nothing with floats. The same code runs under tokio in a node and under the simulator, and the same events
//! give the same effects.
//!
//! Membership ([`numax_swim`]) runs behind the same `step` and the same timer. It decides whom to dial; batches use whatever
//! links there are.
//!
//! # How batches spread
//! 1. **Push.** A batch that was applied here for the first time, written here or received, goes down its writer's tree
//!    (`routes`), to K links at most, and to fewer when links are congested (`fanout`). Push makes operations fast; it is
//!    allowed to fail, and under load it is dropped.
//! 2. **Repair.** Links tell each other what advanced (`news`), and a batch names what it depends on. What does not come
//!    by itself in time (`missing`) is pulled, which also mends the tree. A push that is only slow is waited for (`transit`).
//! 3. **Anti-entropy** (`sync`). About once a second a random ready peer gets a digest of our version vector, and at
//!    once when it becomes ready. Where its own differs it sends its vector.
//!
//! A node requests what it lacks as pages of logs, each origin from one peer at a time; and when no log reaches back so far,
//! as state (`state`): rows, page by page, each from any peer that has them.
//!
//! Version vectors suffice because batches are numbered without gaps per origin and applied in causal order: a vector
//! names exactly the set of batches that a node has. Only cloned memory breaks that, which `compare` finds.
//!
//! # What bounds cost
//! A node asks for the next page when the last one is applied. It reads at most one page for a link and a few at once.
//! Pushes to a peer whose transport is behind, and pushes from a peer whose batches we cannot apply fast enough, are
//! dropped. A frame costs as much in a large cluster as in a small one; whole vectors are gone through once a second, when
//! a link begins, and when something is missing. Fleeting messages are never stored: 6 MiB of them wait for a link at most
//! (`fleeting_queue`).

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod announced;
mod cluster;
mod config;
mod congestion;
mod digest;
mod event;
mod fleeting_queue;
mod link;
mod meter;
mod planted;
mod receipts;
mod routes;

pub use cluster::{Cluster, Handover, Lag, SlowestPeer, Totals};
pub use config::{Config, Identity};
pub use digest::digest;
pub use event::{CopyRequest, Effect, Event, LinkId, Millis, PeerView, Report};
pub use planted::Planted;
