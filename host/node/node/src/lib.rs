//! Assembles a node from the other crates, starts its parts when they are needed, and stops them in order.
//!
//! [`Node`] joins the datastore with the cluster, and is the runtime's [`Backend`](numax_runtime::Backend). [`Modules`] adds the
//! supervisor of modules, and answers the management API.
//!
//! | Module | Job |
//! |---|---|
//! | `identity`, `datastore`, `network` | Turn the settings into a key and certificates, an open replica, and links |
//! | `cluster` | Drives the replication protocol: a task feeds it events and carries out its effects |
//! | `locks`, `jobs` | Give the drivers of locks and jobs the parts of the node that they need |
//! | `backups`, `past` | Take snapshots and archive the log; read earlier states from them |
//! | `background` | Clean up, measure, and send telemetry |
//! | `views`, `logs` | Gather what the dashboard and `numax top` show |
//! | `node`, `modules` | Hold and start the parts above |
//! | `api` | Implement the traits of [`numax_api_types`] |
//!
//! Another protocol gets a driver crate like [`numax_locks_driver`]. [`Node::start`] creates its service,
//! and `cluster` passes it its messages.

mod api;
mod background;
mod backups;
mod cluster;
mod datastore;
mod error;
mod identity;
mod jobs;
mod locks;
pub mod logs;
mod modules;
mod network;
mod node;
mod past;
mod views;

pub use api::introspect::snapshot_facts;
pub use api::retire::nodes_recorded_in;
pub use background::telemetry::Telemetry;
pub use backups::archiver::Archiver;
pub use backups::configured::ConfiguredDatastore;
pub use backups::facts::{Adoption, RestoreTarget};
pub use backups::offline::OfflineDatastore;
pub use backups::snapshots::{SnapshotStats, Snapshots};
pub use cluster::ClusterAddress;
pub use error::NodeError;
pub use identity::cluster_id::cluster_of;
pub use modules::Modules;
pub use network::membership::is_member;
pub use node::Node;
pub use numax_config as config;
pub use numax_locks::{Counters as LockCounters, HolderState};
pub use numax_locks_driver::{HeldLock, LockStatus};
pub use numax_peer_reports::nodes_known_to;
pub use numax_supervisor::{
    ModuleError, RestoredRelease, State, Status, VariableError, Yjs, audit_log, guarded, has_uploads, load,
    resolve_variables, signing,
};
