//! Who a node is: its key, the certificates that it shows to others, and its cluster.

pub(crate) mod cluster_id;
pub(crate) mod restored;

use std::path::Path;

use numax_config::NodeConfig;
use numax_net::identity::{FOLDER, KEY_FILE};
use numax_net::{Credentials, NodeKey};

use crate::NodeError;

/// The key of a datastore. A new datastore adopts the configured key, or generates one. Blocks.
pub(crate) fn node_key(datastore: &Path, configured: Option<&Path>) -> Result<NodeKey, NodeError> {
    numax_replica::check_dir(datastore)
        .map_err(|source| NodeError::Datastore { path: datastore.to_owned(), source })?;
    if let Some(key) = configured
        && key.metadata().is_ok_and(|file| numax_os::owner::mode(&file) & 0o004 != 0)
    {
        tracing::warn!(
            "the key {} is readable by all users; use `chmod 600`, or in Kubernetes `defaultMode: 0440` with `fsGroup`",
            key.display()
        );
    }
    let is_new = !datastore.join(FOLDER).join(KEY_FILE).exists();
    match configured {
        Some(key) if is_new => Ok(NodeKey::adopt(datastore, key)?),
        _ => Ok(NodeKey::load_or_create(datastore)?),
    }
}

/// Chooses the credentials: the operator's if there are any, those of the development authority
/// if every address is loopback. Reads files, so it belongs on a thread that may block.
pub(crate) fn credentials(config: &NodeConfig, datastore: &Path) -> Result<Credentials, NodeError> {
    match is_certified(config, datastore)? {
        true => Ok(Credentials::from_files(datastore, &config.tls_files())?),
        false => Ok(Credentials::for_loopback(datastore)?),
    }
}

/// Whether the operator has given the node a certificate. An error if it needs one and has none, or if its files
/// are refused. Writes nothing, so it is called before the datastore adopts a key.
pub(crate) fn is_certified(config: &NodeConfig, datastore: &Path) -> Result<bool, NodeError> {
    let given = [&config.tls_cert, &config.tls_key, &config.tls_ca].iter().any(|file| file.value.is_some());
    match (given || Credentials::present(datastore), outside(config)) {
        (false, Some(reason)) => {
            Err(NodeError::NeedsCertificate { reason, datastore: datastore.to_path_buf() })
        }
        (false, None) => Ok(false),
        (true, _) => Ok(Credentials::from_files(datastore, &config.tls_files()).map(|_| true)?),
    }
}

/// The first address that other machines are behind, in words.
fn outside(config: &NodeConfig) -> Option<String> {
    if let Some(listen) = config.listen.value
        && !listen.ip.is_loopback()
    {
        return Some(format!("other machines can reach {}", listen.ip));
    }
    let peer = config.peers.value.iter().find(|peer| !peer.is_loopback())?;
    Some(format!("{peer} is on another machine"))
}
