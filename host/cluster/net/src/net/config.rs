//! What a node's network is told, and what can be wrong with it.

use std::{io, net::SocketAddr, time::Duration};

use numax_crdt::NodeId;

use crate::{ClusterName, Credentials, IdentityError, PeerAddr, Protocol, TransportSettings};

/// What a node's network is told at its start.
#[derive(Debug, Clone)]
pub struct NetConfig {
    /// Key, certificate and authority.
    pub credentials: Credentials,
    /// Where to listen; a node that only dials needs nothing here. Port 0 takes a free one.
    pub listen: Option<SocketAddr>,
    /// Where others reach the node, if not where it listens.
    pub advertise: Option<PeerAddr>,
    /// The cluster's name; nodes with another are refused.
    pub cluster: ClusterName,
    /// The only nodes to connect with, in either direction; `None` lets in everybody whom the authority certified.
    pub allowed: Option<Vec<NodeId>>,
    /// Waits and time limits.
    pub timing: Timing,
    /// The settings of QUIC and TCP.
    pub transport: TransportSettings,
    /// How many bytes may wait for one peer in one class. What does not fit is given back to the sender at once: a slow
    /// peer costs this much memory and nobody's time. 16 MiB: two frames of the largest size.
    pub send_queue_bytes: u32,
    /// How many bytes of received frames may wait to be taken, all peers together. Beyond it peers wait. 64 MiB.
    pub receive_queue_bytes: u32,
}

impl NetConfig {
    /// The usual settings.
    pub fn new(credentials: Credentials) -> Self {
        Self {
            credentials,
            listen: None,
            advertise: None,
            cluster: ClusterName::default(),
            allowed: None,
            timing: Timing::default(),
            transport: TransportSettings::default(),
            send_queue_bytes: 16 * 1024 * 1024,
            receive_queue_bytes: 64 * 1024 * 1024,
        }
    }
}

/// Waits and time limits.
#[derive(Debug, Clone)]
pub struct Timing {
    /// For the handshake, and again for agreeing on the link. 20 s: TCP and TLS take two round trips, and those of a congested
    /// satellite link take 6 s each.
    pub handshake: Duration,
    /// How often the node's certificate, its list of revoked nodes and its own address are looked at. 1 s.
    pub upkeep: Duration,
    /// How long an ending link may take to deliver what is queued. 2 s.
    pub drain: Duration,
    /// How long a stream may be silent inside a frame, whose beginning takes memory. 5 minutes: on a slow line data waits
    /// behind all else.
    pub half_frame: Duration,
    /// A failure that goes on is reported once, and again after this long. 60 s.
    pub report_again: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            handshake: Duration::from_secs(20),
            upkeep: Duration::from_secs(1),
            drain: Duration::from_secs(2),
            half_frame: Duration::from_secs(300),
            report_again: Duration::from_secs(60),
        }
    }
}

/// Why the network cannot start.
#[derive(Debug, thiserror::Error)]
pub enum NetError {
    /// The listening address cannot be had.
    #[error(
        "cannot listen on {addr} ({}): {source}. Choose another address with --listen, or stop what uses it",
        protocol.carrier()
    )]
    Bind {
        /// The address.
        addr: SocketAddr,
        /// For which protocol.
        protocol: Protocol,
        /// What the system said.
        source: io::Error,
    },
    /// Development credentials and another address than loopback.
    #[error(
        "cannot listen on {addr} with development certificates, which are for loopback only: make an authority with \
         `numax ca init` and a certificate with `numax ca issue`"
    )]
    NotLoopback {
        /// The address.
        addr: SocketAddr,
    },
    /// The TLS library refuses the credentials.
    #[error("the credentials cannot be used: {0}")]
    Tls(String),
    /// The revocations that the node has saved cannot be read.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// There is no tokio runtime.
    #[error("the network needs a tokio runtime to start in")]
    NoRuntime,
}
