//! The doors into a running node, and the way through them. All are HTTP and give what
//! [`RuntimeIntrospection`](numax_introspect::RuntimeIntrospection) says.
//!
//! - [`Door`] is the control socket in the node's datastore, for whoever may read that.
//! - [`Client`] finds it there.
//! - [`Observed`] is an address at which anybody learns whether the node is well, and its metrics.

#![forbid(unsafe_code)]

mod api;
mod client;
mod commands;
mod door;
mod key;
mod recent;
mod serve;

pub use client::{Client, ClientError};
pub use door::{Door, Observed};
