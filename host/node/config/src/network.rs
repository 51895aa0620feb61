//! What the settings say about the node's cluster.

use numax_net::TlsFiles;

use crate::{DiscoveryMode, NodeConfig};

impl NodeConfig {
    /// Whether the node is told to look for others.
    #[must_use]
    pub fn seeks_peers(&self) -> bool {
        !self.peers.value.is_empty() || self.discovery.value.iter().any(|mode| *mode != DiscoveryMode::Static)
    }

    /// Whether the node is part of a cluster: it listens for others, looks for them, or has the datastore of a member.
    #[must_use]
    pub fn clustered(&self) -> bool {
        self.listen.value.is_some() || self.seeks_peers() || self.is_member
    }

    /// The certificate, key and authority that the settings name.
    #[must_use]
    pub fn tls_files(&self) -> TlsFiles {
        TlsFiles {
            certificate: self.tls_cert.value.clone(),
            key: self.tls_key.value.clone(),
            authority: self.tls_ca.value.clone(),
        }
    }
}
