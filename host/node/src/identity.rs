//! Which certificates a node shows to others.

use std::path::Path;

use numax_net::{Credentials, TlsFiles};

use crate::NodeError;
use crate::config::NodeConfig;

/// Chooses the credentials: the operator's if there are any, those of the development authority
/// if every address is loopback. Reads files, so it belongs on a thread that may block.
pub(crate) fn credentials(config: &NodeConfig, datastore: &Path) -> Result<Credentials, NodeError> {
    let files = TlsFiles {
        certificate: config.tls_cert.value.clone(),
        key: config.tls_key.value.clone(),
        authority: config.tls_ca.value.clone(),
    };
    let given = files.certificate.is_some() || files.key.is_some() || files.authority.is_some();
    if given || Credentials::present(datastore) {
        return Ok(Credentials::from_files(datastore, &files)?);
    }
    match outside(config) {
        None => Ok(Credentials::for_loopback(datastore)?),
        Some(reason) => Err(NodeError::NeedsCertificate { reason, datastore: datastore.to_path_buf() }),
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
