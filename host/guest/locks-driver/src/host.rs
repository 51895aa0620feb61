//! What claims and locks need from their node.

use std::path::Path;

use numax_expiry::ClusterTime;
use numax_locks::Membership;
use numax_replica::Replica;

/// The node's datastore, which may not be open yet.
#[async_trait::async_trait]
pub trait Host: Send + Sync + 'static {
    /// The datastore's folder.
    fn folder(&self) -> &Path;

    /// Whether the datastore has been in a cluster. Blocks.
    fn had_peers(&self) -> bool;

    /// The replica, if the datastore is open.
    fn replica(&self) -> Option<&Replica>;

    /// Waits until another part of the node has opened the datastore.
    async fn wait_until_open(&self);

    /// Opens the datastore. The error is worded for an operator.
    async fn open(&self) -> Result<Replica, String>;

    /// Opens the datastore. The error is worded for a guest.
    async fn open_for_module(&self) -> Result<Replica, String>;
}

/// What the node knows about the other members of its cluster. Each method returns `None` once the cluster has stopped.
#[async_trait::async_trait]
pub trait Members: Send + Sync + 'static {
    /// The present membership. It must not block.
    fn membership(&self) -> Option<Membership>;

    /// The time by which the node sets deadlines.
    async fn time(&self) -> Option<ClusterTime>;

    /// Catches up with every member that is not retired, and returns the names of those with which that failed.
    async fn catch_up(&self) -> Option<Vec<String>>;
}
