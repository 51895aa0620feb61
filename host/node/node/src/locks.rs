//! Joins a node with the driver of its claims and cluster locks.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Weak};

use futures_util::FutureExt;
use numax_config::NodeConfig;
use numax_expiry::ClusterTime;
use numax_locks::Membership;
use numax_locks_driver::{ClaimService, Host, Members, Settings, StartError};
use numax_peer_reports::{Inspector, KnownNodes};
use numax_replica::Replica;
use numax_runtime::{Bus, PeerState};
use numax_swim::MAX_NAME;

use crate::NodeError;
use crate::datastore::Datastore;
use crate::identity::restored::Restored;

/// Refuses a voter list that names a node twice, or has a name that peers would cut short.
pub(crate) fn check_voters(config: &NodeConfig) -> Result<(), NodeError> {
    let mut seen = BTreeSet::new();
    for name in &config.voters.value {
        let wrong = match seen.insert(name) {
            false => format!("the voter {name:?} is listed twice"),
            true if name.len() > MAX_NAME => format!("a voter's name has more than {MAX_NAME} bytes"),
            true => continue,
        };
        return Err(NodeError::Setting(format!(
            "{}: {wrong}; list each voter's --node-name once",
            config.voters.source
        )));
    }
    Ok(())
}

/// Creates the service. A node in a cluster that has no voter list uses the list of the backup that it was restored from.
pub(crate) fn service(
    config: &NodeConfig,
    datastore: Arc<Datastore>,
    is_deterministic: bool,
) -> Result<Arc<ClaimService>, NodeError> {
    let restored = Restored::read(datastore.path()).map_err(NodeError::Setting)?;
    let has_own_list = !config.voters.value.is_empty() || !config.clustered();
    let settings = Settings {
        name: config.node_name.value.clone().unwrap_or_default(),
        voters: if has_own_list { config.voters.value.clone() } else { restored.voters },
        is_clustered: config.clustered(),
        is_deterministic,
        may_lack_claims: restored.may_lack_claims,
    };
    let host = DatastoreHost { datastore, is_restored_from_cluster: restored.was_in_cluster };
    Ok(ClaimService::new(settings, Arc::new(host)))
}

/// A cluster calls this once, when it starts. The locks then know the members, and are released before this node retires.
pub(crate) fn follow_members(service: &Arc<ClaimService>, inspector: &Arc<Inspector>, bus: &Bus) {
    service.set_members(Box::new(ClusterMembers { inspector: Arc::downgrade(inspector), bus: bus.clone() }));
    let service = Arc::downgrade(service);
    inspector.set_retirement_hook(Arc::new(move |is_retiring| {
        let service = service.upgrade();
        async move {
            match service {
                Some(service) if is_retiring => service.begin_retirement().await,
                Some(service) => service.cancel_retirement(),
                None => {}
            }
        }
        .boxed()
    }));
}

impl From<StartError> for NodeError {
    fn from(error: StartError) -> Self {
        match error {
            StartError::Seat(_) => Self::Setting(error.to_string()),
            StartError::Thread(_) => Self::Internal(error.to_string()),
        }
    }
}

struct DatastoreHost {
    datastore: Arc<Datastore>,
    is_restored_from_cluster: bool,
}

#[async_trait::async_trait]
impl Host for DatastoreHost {
    fn folder(&self) -> &Path {
        self.datastore.path()
    }

    fn had_peers(&self) -> bool {
        let path = self.datastore.path();
        self.is_restored_from_cluster
            || numax_net::join::has_joined(path)
            || KnownNodes::load(path).all().len() > 1
    }

    fn replica(&self) -> Option<&Replica> {
        self.datastore.opened().map(|open| &open.replica)
    }

    async fn wait_until_open(&self) {
        self.datastore.wait().await;
    }

    async fn open(&self) -> Result<Replica, String> {
        Ok(self.datastore.open().await.map_err(|error| error.to_string())?.replica.clone())
    }

    async fn open_for_module(&self) -> Result<Replica, String> {
        Ok(self.datastore.open_for_module().await?.replica.clone())
    }
}

struct ClusterMembers {
    inspector: Weak<Inspector>,
    bus: Bus,
}

#[async_trait::async_trait]
impl Members for ClusterMembers {
    fn membership(&self) -> Option<Membership> {
        let known = self.inspector.upgrade()?.known_nodes().all();
        let alive = self.bus.peers().into_iter().filter(|peer| peer.state == PeerState::Alive);
        Some(Membership {
            alive: alive.map(|peer| peer.id).collect(),
            names: known.into_iter().map(|(node, entry)| (node, entry.name)).collect(),
        })
    }

    async fn time(&self) -> Option<ClusterTime> {
        let inspector = self.inspector.upgrade()?;
        Some(inspector.cluster_time().await)
    }

    async fn catch_up(&self) -> Option<Vec<String>> {
        let inspector = self.inspector.upgrade()?;
        let failures = inspector.catch_up_with_reachable().await;
        Some(failures.into_iter().map(|(name, _)| name).collect())
    }
}
