//! Which cluster a datastore belongs to, read from its files. All functions block.

use std::path::Path;

use numax_config::NodeConfig;
use numax_crdt::NodeId;
use numax_net::{ClusterName, Credentials};
use numax_releases::Hash;

use super::restored::Restored;

/// The node's credentials, if an operator has given it a certificate.
pub(crate) fn operator_credentials(config: &NodeConfig) -> Option<Credentials> {
    let files = config.tls_files();
    let datastore = &config.datastore.value;
    let has_certificate = files.certificate.is_some() || Credentials::present(datastore);
    has_certificate.then(|| Credentials::from_files(datastore, &files).ok()).flatten()
}

pub(crate) fn cluster_name(config: &NodeConfig) -> Option<ClusterName> {
    config.cluster.value.clone().or_else(|| ClusterName::of(&config.datastore.value).ok()?)
}

pub(crate) fn cluster_id(credentials: &Credentials, name: Option<ClusterName>) -> String {
    NodeId(name.unwrap_or_default().id_under(credentials.authority_id())).to_string()
}

/// The cluster that a node's certificate belongs to, if it has one by an authority of its own.
#[must_use]
pub fn cluster_of(config: &NodeConfig) -> Option<String> {
    Some(cluster_id(&operator_credentials(config)?, cluster_name(config)))
}

/// The id for which releases are signed on a node without a cluster or a certificate, if a restore has brought one.
fn standalone_id(datastore: &Path) -> Option<NodeId> {
    Restored::read(datastore).ok()?.release_id?.parse().ok()
}

/// The id that releases are signed for, on a node that has no running network. A node without a certificate uses that of the backup
/// from which it was restored, or else its own id. Blocks.
pub(crate) fn release_cluster_id(config: &NodeConfig, own: NodeId) -> Hash {
    let standalone = || Hash(standalone_id(&config.datastore.value).unwrap_or(own).0);
    cluster_of(config).and_then(|id| id.parse().ok()).unwrap_or_else(standalone)
}
