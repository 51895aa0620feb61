//! Puts a node together: its configuration, its datastore, its identity and its cluster, started
//! when they are needed and stopped in order.
//!
//! What a node does for its modules is [`Node`], which is the runtime's
//! [`Backend`](numax_runtime::Backend). The cluster's protocol is sans-IO; [`cluster`] is the one
//! task that carries its effects out.

mod cluster;
pub mod config;
mod datastore;
mod discovery;
mod error;
mod identity;
mod introspect;
mod meters;
mod modules;
mod network;
mod node;
pub mod signing;
mod snapshots;
mod store_sizes;

pub use cluster::ClusterAddress;
pub use error::NodeError;
pub use modules::{ModuleError, Modules, State, Status, audit_log, guarded, load};
pub use node::Node;
pub use snapshots::{SnapshotStats, Snapshots, cluster_of};
