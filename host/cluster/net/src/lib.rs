//! Keys, certificates and connections between nodes: the only place with sockets between nodes.
//!
//! - [`identity`]: a datastore's key pair; the node id is the hash of its public key.
//! - [`ca`]: the authority of a cluster, and the one that a user has for loopback.
//! - [`Credentials`]: key, certificate and authority of a node, checked as they are loaded.
//! - [`transport`]: authenticated connections; QUIC, and TCP where UDP is blocked.
//! - [`Net`]: one link per pair of nodes; frames in, frames out.
//! - [`discovery`]: where other nodes may be found.
//! - [`join`]: a certificate for a new machine, by a token.
//!
//! What is in a frame is not known here. The decisions and their reasons: `docs/design/replication.md`.

pub mod ca;
mod close;
mod cluster_name;
mod credentials;
pub mod discovery;
mod files;
mod frame;
#[doc(hidden)]
pub mod fuzz;
pub mod identity;
mod identity_error;
pub mod join;
mod key_format;
mod net;
mod peer_addr;
mod tls;
pub mod transport;
mod trust;

pub use close::{CloseCode, Closed};
pub use cluster_name::ClusterName;
pub use credentials::{Credentials, TlsFiles};
pub use frame::{FrameDecoder, FrameError, MAX_FRAME};
pub use identity::{AUTHORITY_FILE, CERTIFICATE_FILE, IdentityError, NodeKey};
pub use net::{
    CLASSES, Direction, LinkInfo, Net, NetConfig, NetError, NetEvent, NetEvents, NetHandle, OwnRevocation,
    Problem, Report, Retirements, SendError, Timing, Troubles,
};
pub use peer_addr::{PeerAddr, PeerAddrError};
pub use tls::{ALPN, Refusal, Role};
pub use transport::{Congestion, Protocol, TransportSettings};
pub use trust::{REVOKED_FILE, Retirement, Revocations, store_revocations, stored_revocations};
