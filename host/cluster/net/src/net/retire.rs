//! Applying retirements to a running network, and watching for those that peers forward.

use numax_crdt::NodeId;
use tokio::sync::watch;

use super::NetHandle;
use crate::{
    IdentityError, Retirement,
    trust::{self, Trust},
};

/// Wakes its owner when a node may have been retired.
#[derive(Debug)]
pub struct Retirements(watch::Receiver<Trust>);

impl Retirements {
    /// Waits for a change since the previous call. Cancelling the call loses none.
    pub async fn changed(&mut self) {
        if self.0.changed().await.is_err() {
            std::future::pending().await
        }
    }
}

impl NetHandle {
    /// Whether this node has heard that a node is retired. A retired node is also revoked.
    pub fn is_retired(&self, node: NodeId) -> bool {
        self.shared.trust.borrow().revoked.is_retired(node)
    }

    /// Watches for retirements from now on.
    pub fn retirements(&self) -> Retirements {
        Retirements(self.shared.trust.subscribe())
    }

    /// Whether the node's certificate comes from the user's development authority.
    pub fn has_development_authority(&self) -> bool {
        self.shared.config.credentials.loopback_only()
    }

    /// Reads a node's retirement. Returns `None` unless the cluster's authority has signed it.
    pub fn verify_retirement(&self, node: NodeId, text: &str) -> Option<Retirement> {
        Retirement::verified(node, text, self.shared.config.credentials.authority_key())
    }

    /// Stores a retirement durably, and only then applies it and sends it to the peers. Blocks.
    ///
    /// # Errors
    /// The list of revoked nodes cannot be written. The retirement is not applied then.
    pub fn retire(&self, retirement: Retirement) -> Result<(), IdentityError> {
        trust::save_and_revoke(&self.shared.trust, retirement.0)
    }
}
