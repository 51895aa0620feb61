//! A test node as its sessions see it.

use crate::claims;
use crate::network::Network;
use crate::protocol::Id;
use numax_crdt::{Dot, Key, NodeId};
use numax_replica::Replica;
use numax_runtime::{Backend, Bus, ClusterHold, Confirmation};
use parking_lot::Mutex;
use std::future::{poll_fn, ready};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::Poll;
use std::time::Instant;

/// What all nodes share. Only one call is polled at a time, so the flags are about that call.
///
/// A wait for a lock needs no waker: the scheduler polls each waiting call again after every other step.
#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) network: Mutex<Network>,
    /// Set by a call that waits for a lock or a document.
    pub(crate) is_blocked: AtomicBool,
    /// Makes that wait time out. Real time never does, so a debugger can pause the holder.
    pub(crate) must_time_out: AtomicBool,
}

pub(crate) struct TestBackend {
    pub(crate) node: Id,
    pub(crate) replica: Replica,
    pub(crate) bus: Bus,
    pub(crate) shared: Arc<Shared>,
}

#[async_trait::async_trait]
impl Backend for TestBackend {
    async fn replica(&self) -> Result<Replica, String> {
        Ok(self.replica.clone())
    }

    async fn node_id(&self) -> Result<NodeId, String> {
        Ok(self.replica.node())
    }

    async fn claim(&self, key: Key, owner: String, ttl_ms: Option<u64>) -> Result<Option<Dot>, String> {
        if claims::has_other_owner(&self.replica, &key, &owner)? {
            return Ok(None);
        }
        self.shared.network.lock().check_majority(self.node)?;
        claims::claim(&self.replica, key, owner, ttl_ms).await
    }

    /// Batches are replicated after every step, so the node already has the writes of earlier holders.
    async fn lock(&self, key: Key, _deadline: Instant) -> Result<Option<Box<dyn ClusterHold>>, String> {
        if self.shared.network.lock().voters(self.node).len() == 1 {
            return Ok(None);
        }
        let acquire = poll_fn(|_| match self.shared.network.lock().try_hold(&key, self.node) {
            Ok(false) => Poll::Pending,
            result => Poll::Ready(result),
        });
        acquire.await?;
        Ok(Some(Box::new(Hold { key, node: self.node, shared: self.shared.clone() })))
    }

    async fn lock_timeout(&self, _deadline: Instant) {
        poll_fn(|_| {
            if self.shared.must_time_out.swap(false, Relaxed) {
                return Poll::Ready(());
            }
            self.shared.is_blocked.store(true, Relaxed);
            Poll::Pending
        })
        .await;
    }

    fn bus(&self) -> &Bus {
        &self.bus
    }
}

struct Hold {
    key: Key,
    node: Id,
    shared: Arc<Shared>,
}

impl ClusterHold for Hold {
    fn check(&self) -> Confirmation {
        Box::pin(ready(Ok(())))
    }

    fn finish(self: Box<Self>, _batch: Option<Dot>) -> Confirmation {
        let majority = self.shared.network.lock().check_majority(self.node);
        Box::pin(ready(majority))
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.shared.network.lock().release(&self.key, self.node);
    }
}
