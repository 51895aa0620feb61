//! The locks that exclude the other turns of one node.

use super::deadlocks::Exclusive;
use numax_limits::{KeyedLock, WeakMap};
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;

/// Those of a module's names, or those of the node's databases.
#[derive(Debug, Default)]
pub(crate) struct LocalLocks {
    pub(super) plain: KeyedLock<Exclusive>,
    /// The locks that turns have taken together with the cluster lock of the same name.
    shared: WeakMap<Exclusive, Option<OwnedSemaphorePermit>>,
}

impl LocalLocks {
    /// Takes the local lock that belongs to a cluster lock.
    ///
    /// A share of the node's hold on the name already excludes the other turns with a share. So a turn that has one need not wait for
    /// their undecided batches, which keep the local lock from all other turns.
    pub(crate) async fn lock(&self, lock: Exclusive, has_share: bool) -> Arc<Option<OwnedSemaphorePermit>> {
        if !has_share {
            return Arc::new(self.plain.lock(lock).await);
        }
        if let Some(shared) = self.shared.find(&lock) {
            return shared;
        }
        let permit = self.plain.lock(lock).await;
        self.shared.get(lock, || permit)
    }
}
