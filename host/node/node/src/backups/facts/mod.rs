//! The facts of a cluster that a backup holds: where a datastore keeps them, and how they get into a backup. All functions block.

mod adopt;

use numax_claims::SEAT_FILE;
use numax_config::NodeConfig;
use numax_crdt::NodeId;
use numax_peer_reports::KnownNodes;
use numax_snapshots::Facts;

pub use self::adopt::{Adoption, RestoreTarget};
use crate::identity::cluster_id::{cluster_id, cluster_name, operator_credentials};
use crate::identity::restored::Restored;

/// What the datastore of `node` knows about its cluster, whether it is running or stopped.
pub(crate) fn gather(config: &NodeConfig, node: NodeId) -> Result<Facts, String> {
    let datastore = &config.datastore.value;
    let credentials = operator_credentials(config);
    let restored = Restored::read(datastore)?;
    let name = cluster_name(config);
    let known = KnownNodes::load(datastore);
    let voters = [
        config.voters.value.clone(),
        numax_locks_driver::seated_voters(&datastore.join(SEAT_FILE)),
        restored.voters,
    ];
    let voters = voters.into_iter().find(|list| !list.is_empty()).unwrap_or_default();
    let release_id = credentials.as_ref().map(|credentials| cluster_id(credentials, name.clone()));
    Ok(Facts {
        name: name.map(|name| name.to_string()),
        release_id: Some(release_id.or(restored.release_id).unwrap_or_else(|| node.to_string())),
        revocations: numax_net::stored_revocations(datastore, credentials.as_ref())
            .map_err(|it| it.to_string())?,
        was_in_cluster: restored.was_in_cluster || known.all().len() > 1 || !voters.is_empty(),
        members: known.members(),
        voters,
        restores: restored.restores,
    })
}
