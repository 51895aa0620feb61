//! Why a node cannot start or go on.

use std::path::PathBuf;

use numax_net::{IdentityError, NetError};
use numax_replica::OpenError;

/// Why a node cannot start or go on.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The datastore.
    #[error("cannot open the datastore {}: {source}", path.display())]
    Datastore {
        /// Its folder.
        path: PathBuf,
        /// Why.
        source: OpenError,
    },
    /// The sessions that a restore has brought back cannot be removed.
    #[error(
        "cannot remove the restored sessions from the datastore {}: {detail}; check the disk, and start the node again",
        path.display()
    )]
    AfterRestore {
        /// The datastore's folder.
        path: PathBuf,
        /// Why.
        detail: String,
    },
    /// Keys or certificates.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The cluster would be open to other machines, and nobody said whom to trust.
    #[error(
        "{reason}, so this node needs a certificate from your own authority. If you have one, `numax ca invite` \
         on its machine prints a command to run here. For the first node of a cluster, create both:\n  numax ca \
         init ./ca\n  numax ca issue --ca ./ca --datastore {}",
        datastore.display()
    )]
    NeedsCertificate {
        /// Which address is not loopback.
        reason: String,
        /// The datastore to issue it for.
        datastore: PathBuf,
    },
    /// Settings that cannot work together, or here.
    #[error("{0}")]
    Setting(String),
    /// An empty node has not reached its cluster.
    #[error(
        "this node has no data yet, and none of its peers responds; start another member, or check the addresses and the \
         firewall. The first node of a new cluster needs no --peer"
    )]
    NoPeer,
    /// An empty node is still fetching its peers' data.
    #[error("this node has no data yet; it is fetching it from its peers, so try again when it is ready")]
    NoData,
    /// The log cannot be written any more, for this reason.
    #[error("the node has stopped because its log has failed: {0}; check the disk, and start the node again")]
    LogFailed(String),
    /// The cluster's sockets.
    #[error(transparent)]
    Net(#[from] NetError),
    /// A snapshot.
    #[error(transparent)]
    Snapshot(#[from] numax_snapshots::SnapshotError),
    /// Something that ran in the background ended without an answer.
    #[error("{0}")]
    Internal(String),
}
