//! Addresses that the operator gave.

use async_trait::async_trait;

use super::{DiscoveryError, Found, PeerDiscovery};
use crate::PeerAddr;

/// Addresses of members that should always be there: one that does not answer is reported.
#[derive(Debug)]
pub struct StaticDiscovery(pub Vec<PeerAddr>);

/// Addresses to enter the cluster by; the members' table brings the rest. They are missed only while the node is alone.
#[derive(Debug)]
pub struct BootstrapGossipDiscovery(pub Vec<PeerAddr>);

#[async_trait]
impl PeerDiscovery for StaticDiscovery {
    fn mode(&self) -> &'static str {
        "static"
    }

    async fn discover(&mut self) -> Result<Found, DiscoveryError> {
        Ok(Found { peers: self.0.iter().cloned().collect(), required: true, ..Found::default() })
    }

    async fn watch(&mut self) {
        std::future::pending().await
    }
}

#[async_trait]
impl PeerDiscovery for BootstrapGossipDiscovery {
    fn mode(&self) -> &'static str {
        "bootstrap"
    }

    async fn discover(&mut self) -> Result<Found, DiscoveryError> {
        Ok(Found { peers: self.0.iter().cloned().collect(), ..Found::default() })
    }

    async fn watch(&mut self) {
        std::future::pending().await
    }
}
