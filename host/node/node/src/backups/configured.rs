//! What a snapshot or a restore reads from the datastore that a configuration names.

use std::fmt::Display;

use numax_config::NodeConfig;
use numax_crdt::NodeId;
use numax_net::NodeKey;
use numax_snapshots::{CreateOptions, SnapshotError};
use numax_supervisor::{RestoredRelease, releases_after_restore};

use crate::NodeError;
use crate::backups::facts::gather;
use crate::backups::offline::OfflineDatastore;
use crate::identity::cluster_id::{cluster_of, release_cluster_id};
use crate::identity::node_key;

/// The datastore that a [`NodeConfig`] names. All methods block, and none needs a running node.
pub trait ConfiguredDatastore {
    /// The key of the datastore. A new datastore adopts the configured key, or generates one.
    ///
    /// # Errors
    /// The directory cannot be a datastore, or the key is refused. Nothing is written then.
    fn node_key(&self) -> Result<NodeKey, NodeError>;

    /// The options for a snapshot of the datastore of `node`, with the facts of its cluster.
    ///
    /// # Errors
    /// A file with such facts cannot be read.
    fn snapshot_options(&self, node: NodeId) -> Result<CreateOptions, SnapshotError>;

    /// One entry for each module that has a release. It opens and closes the datastore; do not call it from async code.
    ///
    /// # Errors
    /// The datastore is in use, or cannot be read.
    fn releases_after_restore(&self) -> Result<Vec<RestoredRelease>, NodeError>;
}

impl ConfiguredDatastore for NodeConfig {
    fn node_key(&self) -> Result<NodeKey, NodeError> {
        node_key(&self.datastore.value, self.tls_key.value.as_deref())
    }

    fn snapshot_options(&self, node: NodeId) -> Result<CreateOptions, SnapshotError> {
        let facts = gather(self, node)
            .map_err(|detail| SnapshotError::Io { what: "reading the cluster's facts".to_owned(), detail })?;
        Ok(CreateOptions { engine: None, cluster: cluster_of(self), facts: Some(facts) })
    }

    fn releases_after_restore(&self) -> Result<Vec<RestoredRelease>, NodeError> {
        let runtime = tokio::runtime::Builder::new_current_thread().build().map_err(unreadable)?;
        let Some(datastore) = OfflineDatastore::open(&self.datastore.value)? else { return Ok(Vec::new()) };
        runtime.block_on(async {
            let replica = datastore.replica();
            let releases =
                releases_after_restore(self, replica, release_cluster_id(self, replica.node())).await;
            datastore.close().await.map_err(unreadable)?;
            releases.map_err(unreadable)
        })
    }
}

fn unreadable(error: impl Display) -> NodeError {
    NodeError::Internal(format!("cannot tell which releases will run: {error}"))
}
