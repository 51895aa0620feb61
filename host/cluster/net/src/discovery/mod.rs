//! Where members of the cluster may be found. Discovery gives addresses and never trust: whoever answers there is checked
//! like anybody else, and no member is forgotten because a source forgets it. See `docs/design/peer-discovery.md`.

#[cfg(feature = "dns-srv")]
mod dns_srv;
mod file;
mod fixed;
#[cfg(feature = "mdns")]
mod mdns;

use std::{collections::BTreeSet, net::SocketAddr};

use async_trait::async_trait;
use numax_crdt::NodeId;

#[cfg(feature = "dns-srv")]
pub use dns_srv::DnsSrvDiscovery;
pub use file::FileWatchDiscovery;
pub use fixed::{BootstrapGossipDiscovery, StaticDiscovery};
#[cfg(feature = "mdns")]
pub use mdns::MdnsDiscovery;

use crate::{ClusterName, PeerAddr};

/// The most addresses taken of one source. One that leads to a member is enough, and strangers may feed a source.
const MAX_PEERS: usize = 1024;
/// The most that is reported of what one source leaves out.
const MAX_LEFT_OUT: usize = 8;

/// A source of addresses. [`crate::NetHandle::discover`] calls `announce` once, then `discover` and `watch` in turns.
#[async_trait]
pub trait PeerDiscovery: Send + 'static {
    /// Its name in settings and reports. A node has one source of each mode at most.
    fn mode(&self) -> &'static str;

    /// Makes this node known to others until the source is dropped, where the mechanism can. `discover` tells of a failure.
    fn announce(&mut self, _own: &Announcement) {}

    /// All addresses that it knows now.
    ///
    /// # Errors
    /// It cannot tell. Then its last addresses stay, and it is asked again.
    async fn discover(&mut self) -> Result<Found, DiscoveryError>;

    /// Waits until `discover` may have something else to say.
    async fn watch(&mut self);
}

/// What a node says of itself.
#[derive(Debug, Clone)]
pub struct Announcement {
    /// Its id.
    pub node: NodeId,
    /// Its cluster's name.
    pub cluster: ClusterName,
    /// Its cluster's id.
    pub cluster_id: [u8; 32],
    /// Where it listens, if it does.
    pub listen: Option<SocketAddr>,
    /// Where it is reached, if the operator said so.
    pub advertise: Option<PeerAddr>,
}

/// What a source knows.
#[derive(Debug, Clone, Default)]
pub struct Found {
    /// Where members may be.
    pub peers: BTreeSet<PeerAddr>,
    /// Whether a member has to be at each address, so that every failure there is reported.
    pub required: bool,
    /// What was of no use, and why. Each is reported once.
    pub left_out: BTreeSet<String>,
}

/// Why a source cannot tell, and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DiscoveryError(pub String);

impl Found {
    /// Takes out what cannot lead to another member.
    pub(crate) fn sift(&mut self, own: NodeId) {
        if self.required {
            return;
        }
        let elsewhere = self.peers.iter().any(|peer| !peer.is_loopback());
        for peer in std::mem::take(&mut self.peers) {
            if peer.node == Some(own) {
                self.left_out.insert(format!("{peer} is this node itself"));
            } else if elsewhere && peer.is_loopback() {
                self.left_out.insert(format!("{peer} is a loopback address in a list of remote addresses"));
            } else if self.peers.len() == MAX_PEERS {
                self.left_out.insert(format!("all addresses beyond the first {MAX_PEERS}"));
            } else {
                self.peers.insert(peer);
            }
        }
        self.left_out = std::mem::take(&mut self.left_out).into_iter().take(MAX_LEFT_OUT).collect();
    }
}
