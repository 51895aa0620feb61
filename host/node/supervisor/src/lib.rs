//! Runs the modules of a node: loads, starts, restarts, replaces and stops them.
//!
//! The crate knows its node only as a [`Host`]. It has three layers, and each uses only those before it.
//!
//! 1. [`Supervisor`] gives each module a task that loads it and keeps it running. Loading verifies the policy's signature
//!    ([`signing`]) and reads the variables that the module names. [`Yjs`] is the one built-in module.
//! 2. A deployment is a module that came through the API. Its versions are files in the datastore folder. A [`Change`] locks
//!    one module, and uploads, activates, stops or removes it. [`start_deployed`] starts them all after a restart.
//! 3. [`Releases`] reads the signed releases in the replica, and switches to each with an ordinary [`Change`]. It also
//!    publishes them.

#![forbid(unsafe_code)]

mod deployments;
mod host;
mod modules;
mod releases;
pub mod signing;
mod variables;
mod yjs;

pub use deployments::{Change, has_uploads, load_command, needs_voters, start_deployed};
pub use host::{Host, HostError};
pub use modules::problems::of_module;
pub use modules::{ModuleError, State, Status, Supervisor, audit_log, guarded, load};
pub use releases::{Releases, RestoredRelease, releases_after_restore};
pub use variables::{VariableError, resolve as resolve_variables};
pub use yjs::Yjs;
