//! A test node as its sessions see it.

use crate::claims;
use crate::network::Network;
use crate::protocol::Id;
use numax_crdt::{Dot, Key, NodeId, Origin};
use numax_replica::{Draft, Replica};
use numax_runtime::{Backend, Bus, ClusterHold, Confirmation, LockRefusal, LockRequest, Unconfirmed};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering::Relaxed};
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
    /// Counts the sessions of locks.
    sessions: AtomicU64,
    /// Counts the nodes, and wraps around.
    pub(crate) nodes: AtomicU8,
}

pub(crate) struct TestBackend {
    pub(crate) node: Id,
    pub(crate) ordinal: u8,
    pub(crate) replica: Replica,
    pub(crate) bus: Bus,
    pub(crate) shared: Arc<Shared>,
}

#[async_trait::async_trait]
impl Backend for TestBackend {
    fn ordinal(&self) -> Option<u8> {
        Some(self.ordinal)
    }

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
    async fn lock(
        &self,
        LockRequest { key, .. }: LockRequest,
    ) -> Result<Option<Box<dyn ClusterHold>>, LockRefusal> {
        if self.shared.network.lock().voters(self.node).len() == 1 {
            return Ok(None);
        }
        let acquire = poll_fn(|_| match self.shared.network.lock().try_hold(&key, self.node) {
            Ok(false) => Poll::Pending,
            result => Poll::Ready(result),
        });
        acquire.await?;
        let new = || Origin { node: self.replica.node(), start: self.shared.sessions.fetch_add(1, Relaxed) };
        let session = self.replica.session().unwrap_or_else(new);
        self.replica.set_session(Some(session));
        let replica = self.replica.clone();
        Ok(Some(Box::new(Hold { key, node: self.node, session, replica, shared: self.shared.clone() })))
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
    session: Origin,
    replica: Replica,
    shared: Arc<Shared>,
}

impl Hold {
    /// Does what a takeover by the other nodes would do: the session ends, and its proposals are void.
    async fn end_session(&self) -> Result<(), String> {
        self.replica.set_session(None);
        let mut draft = Draft::new(self.replica.reader(), 0);
        draft.load_inline(true);
        loop {
            let is_last = draft.remove_proposals(self.session).map_err(|error| error.to_string())?;
            self.replica.commit(draft.take()).await.map_err(|error| error.to_string())?;
            if is_last {
                return Ok(());
            }
        }
    }
}

impl ClusterHold for Hold {
    fn session(&self) -> Origin {
        self.session
    }

    /// The name stays held until the result is known.
    fn finish(self: Box<Self>, proposed: Option<Dot>) -> Confirmation {
        let majority = self.shared.network.lock().check_majority(self.node);
        Box::pin(async move {
            if let Err(why) = majority {
                self.end_session().await.map_err(Unconfirmed::Unknown)?;
                return Err(Unconfirmed::Unknown(why));
            }
            if let Some(batch) = proposed {
                self.replica.publish(batch).await.map_err(|error| Unconfirmed::Void(error.to_string()))?;
            }
            Ok(1)
        })
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.shared.network.lock().release(&self.key, self.node);
    }
}
