//! Gives a restored datastore the facts of its backup's cluster.

use std::path::PathBuf;

use numax_config::NodeConfig;
use numax_crdt::{NodeId, VersionVector};
use numax_net::{ClusterName, Credentials};
use numax_peer_reports::KnownNodes;
use numax_replica::at_rest::now_ms;
use numax_snapshots::facts::{Intent, Restore};
use numax_snapshots::{Facts, SnapshotError};

use crate::identity::cluster_id::{cluster_id, cluster_name, operator_credentials};
use crate::identity::restored::Restored;

/// The most restores that a datastore records. Each has a version vector, and is copied into every backup.
const MAX_RESTORES: usize = 32;

/// A stopped or new datastore that is about to be restored.
pub struct RestoreTarget {
    datastore: PathBuf,
    credentials: Option<Credentials>,
    name: Option<ClusterName>,
    /// Whether it has no data yet. Otherwise it is a member of the cluster `default` if it has no name.
    is_new: bool,
    /// The flag of that name.
    other_cluster: bool,
}

/// What a restore gives a datastore besides its rows.
pub struct Adoption {
    datastore: PathBuf,
    /// The id of the cluster that the datastore belongs to afterwards, if it has a certificate.
    pub cluster: Option<String>,
    /// The name of that cluster, if it has one.
    pub name: Option<ClusterName>,
    /// The facts of the backup. For another cluster, only those remain that describe the data.
    pub facts: Facts,
    /// Whether the datastore continues the backup's cluster.
    pub is_same_cluster: bool,
}

impl RestoreTarget {
    /// Reads the datastore's certificate and name. It creates nothing.
    #[must_use]
    pub fn of(config: &NodeConfig, other_cluster: bool) -> Self {
        let datastore = config.datastore.value.clone();
        let is_new = matches!(numax_replica::engine_of(&datastore), Ok(None));
        Self {
            datastore,
            credentials: operator_credentials(config),
            name: cluster_name(config),
            is_new,
            other_cluster,
        }
    }

    /// Whether the datastore has no data yet.
    #[must_use]
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// The revocations that the datastore has already, such as those that came with its certificate.
    #[must_use]
    pub fn known(&self) -> Facts {
        let revocations = numax_net::stored_revocations(&self.datastore, self.credentials.as_ref());
        Facts { revocations: revocations.unwrap_or_default(), ..Facts::default() }
    }

    /// The datastore's cluster name after it was restored from a backup with these facts.
    fn name_with(&self, facts: &Facts) -> Option<ClusterName> {
        let can_adopt = !self.other_cluster && (self.is_new || self.credentials.is_none());
        self.name.clone().or_else(|| facts.name.as_ref().filter(|_| can_adopt)?.parse().ok())
    }

    /// Whether a backup with this cluster id and these facts is of the datastore's cluster. None if nothing tells.
    #[must_use]
    pub fn is_same_cluster(&self, cluster: Option<&str>, facts: &Facts) -> Option<bool> {
        if let (Some(credentials), Some(cluster)) = (&self.credentials, cluster) {
            return Some(cluster_id(credentials, self.name_with(facts)) == cluster);
        }
        let ours = self.name.as_ref()?.to_string();
        let theirs = facts.name.as_ref();
        // A backup without a name may be from a program that did not record it.
        theirs.map(|theirs| ours == *theirs)
    }

    /// Decides what the datastore takes from a backup.
    #[must_use]
    pub fn adoption(self, cluster: Option<&str>, facts: Facts) -> Adoption {
        let is_same_cluster = !self.other_cluster && self.is_same_cluster(cluster, &facts) != Some(false);
        let facts = match is_same_cluster {
            true => facts,
            false => {
                let Facts { revocations, was_in_cluster, restores, .. } = facts;
                Facts { revocations, was_in_cluster, restores, ..Facts::default() }
            }
        };
        let name = self.name_with(&facts);
        let cluster = self.credentials.as_ref().map(|credentials| cluster_id(credentials, name.clone()));
        Adoption { datastore: self.datastore, cluster, name, facts, is_same_cluster }
    }
}

impl Adoption {
    /// Writes the facts into the datastore of `node`, whose rows are about to be replaced by these batches. The datastore keeps the
    /// revocations and members that it has. Its jobs are paused, and its node will end the restored sessions.
    ///
    /// # Errors
    /// A file cannot be written, or the datastore has another name.
    pub fn store(&self, node: NodeId, writes: &VersionVector, intent: Intent) -> Result<(), SnapshotError> {
        let datastore = &self.datastore;
        let facts = &self.facts;
        let failed =
            |detail: String| SnapshotError::Io { what: "restoring the cluster's facts".to_owned(), detail };
        self.name.iter().try_for_each(|name| name.keep_in(datastore)).map_err(|it| failed(it.to_string()))?;
        numax_net::store_revocations(datastore, &facts.revocations).map_err(|it| failed(it.to_string()))?;
        let known = KnownNodes::load(datastore);
        known.add_former(&facts.members).map_err(|it| failed(it.to_string()))?;

        let writers = writes.iter().map(|(origin, _)| origin.node);
        let has_others = known.all().into_keys().chain(writers).any(|other| other != node);
        let mut restores = facts.restores.clone();
        restores.push(Restore { done_ms: now_ms(), intent, writes: writes.clone() });
        let restored = Restored {
            voters: facts.voters.clone(),
            was_in_cluster: facts.was_in_cluster,
            may_lack_claims: self.is_same_cluster
                && facts.was_in_cluster
                && has_others
                && self.had_cluster_port(),
            release_id: facts.release_id.clone(),
            restores: restores.split_off(restores.len().saturating_sub(MAX_RESTORES)),
        };
        numax_jobs_driver::pause_after_restore(datastore).map_err(|it| failed(it.to_string()))?;
        crate::backups::after_restore::request_cleanup(datastore).map_err(|it| failed(it.to_string()))?;
        restored.write(datastore).map_err(|it| failed(it.to_string()))
    }

    /// False for a sole voter that never ran in a cluster, and so recorded no member, not even itself.
    fn had_cluster_port(&self) -> bool {
        !self.facts.members.is_empty() || self.facts.voters.is_empty()
    }
}
