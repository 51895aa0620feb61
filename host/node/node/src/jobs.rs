//! Joins a node with the driver of its jobs.

use std::sync::{Arc, Weak};

use numax_config::NodeConfig;
use numax_crdt::{NodeId, VersionVector};
use numax_jobs::Scope;
use numax_jobs_driver::{Host, Jobs};
use numax_locks_driver::ClaimService;
use numax_replica::Replica;

use crate::cluster::ClusterHandle;
use crate::datastore::Datastore;
use crate::identity::cluster_id::release_cluster_id;

/// The parts of a node that jobs use. They are weak, so that a module's handle does not keep the datastore open.
struct Parts {
    config: NodeConfig,
    datastore: Weak<Datastore>,
    cluster: Weak<ClusterHandle>,
    claims: Weak<ClaimService>,
}

pub(crate) fn start(
    jobs: &Jobs,
    config: &NodeConfig,
    datastore: &Arc<Datastore>,
    cluster: Option<&Arc<ClusterHandle>>,
    claims: &Arc<ClaimService>,
) {
    let parts = Parts {
        config: config.clone(),
        datastore: Arc::downgrade(datastore),
        cluster: cluster.map(Arc::downgrade).unwrap_or_default(),
        claims: Arc::downgrade(claims),
    };
    jobs.start(Arc::new(parts), cluster.is_some_and(|cluster| cluster.began_empty));
}

#[async_trait::async_trait]
impl Host for Parts {
    fn replica(&self) -> Option<Replica> {
        Some(self.datastore.upgrade()?.opened()?.replica.clone())
    }

    fn is_clustered(&self) -> bool {
        self.cluster.strong_count() > 0
    }

    fn members(&self) -> Vec<NodeId> {
        let Some(cluster) = self.cluster.upgrade() else { return Vec::new() };
        cluster.inspector.members().iter().map(|member| member.id).collect()
    }

    async fn scope(&self) -> Option<Scope> {
        let own = self.replica()?.node();
        if let Some(cluster) = self.cluster.upgrade() {
            // All of a user's clusters on loopback have one authority, and most have no name.
            let salt = if cluster.net.has_development_authority() { own.0 } else { [0; 32] };
            return Some(Scope { cluster: cluster.net.cluster_id(), salt });
        }
        let config = self.config.clone();
        let cluster = numax_tasks::spawn_blocking(move || release_cluster_id(&config, own)).await.ok()?;
        Some(Scope { cluster: cluster.0, salt: [0; 32] })
    }

    async fn joined(&self) {
        if let Some(caught_up) = self.cluster.upgrade().map(|cluster| cluster.caught_up()) {
            caught_up.await;
        }
    }

    fn is_behind(&self) -> bool {
        self.cluster.upgrade().is_some_and(|cluster| cluster.is_behind_after_restart())
    }

    fn is_leaving(&self) -> bool {
        self.cluster.upgrade().is_some_and(|cluster| {
            cluster.inspector.is_retiring() || cluster.net.own_revocation().is_revoked()
        })
    }

    fn majority(&self) -> Option<bool> {
        self.claims.upgrade()?.reaches_majority()
    }

    async fn sync_with_majority(&self, batches: VersionVector) -> bool {
        let Some(claims) = self.claims.upgrade() else { return false };
        claims.sync(batches).await.is_ok()
    }

    async fn catch_up_with(&self, peer: NodeId) -> bool {
        let Some(inspector) = self.cluster.upgrade().map(|cluster| cluster.inspector.clone()) else {
            return false;
        };
        let addresses =
            inspector.known_nodes().all().remove(&peer).map(|entry| entry.addresses).unwrap_or_default();
        inspector.catch_up_with(peer, &addresses).await.is_ok()
    }
}
