//! What jobs need from their node.

use numax_crdt::{NodeId, VersionVector};
use numax_jobs::Scope;
use numax_replica::Replica;

/// The node on which jobs run. Its synchronous methods are called often, and must not block.
#[async_trait::async_trait]
pub trait Host: Send + Sync + 'static {
    /// The replica, if the datastore is open.
    fn replica(&self) -> Option<Replica>;

    /// Whether the node is in a cluster.
    fn is_clustered(&self) -> bool;

    /// The other members that are not retired, whether they run or not.
    fn members(&self) -> Vec<NodeId>;

    /// The scope that this node would store for its cluster. `None` if the datastore is closed.
    async fn scope(&self) -> Option<Scope>;

    /// Waits until a node that began empty has fetched the data of its first peer, or has found none.
    async fn joined(&self);

    /// Whether a restarted node still fetches what its peers wrote meanwhile.
    fn is_behind(&self) -> bool;

    /// Whether the node is retiring or revoked, so that its writes are refused.
    fn is_leaving(&self) -> bool;

    /// Whether the node reaches a majority of the voters. `None` without voters.
    fn majority(&self) -> Option<bool>;

    /// Waits until a majority of the voters has synced these batches, and this node has theirs. Returns false after a timeout.
    async fn sync_with_majority(&self, batches: VersionVector) -> bool;

    /// Waits until this node has every batch that a peer has now. Returns false after a timeout.
    async fn catch_up_with(&self, peer: NodeId) -> bool;
}
