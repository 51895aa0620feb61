//! Reads, writes and memory that the host uses on a module's behalf, under that module's policy and quotas.

use crate::grant::ModuleGrant;
use crate::runtime::Runtime;
use crate::session::{Session, SessionError, no_memory};
use arc_swap::ArcSwap;
use bytes::Bytes;
use numax_limits::{Reservation, metered};
use numax_replica::Seldom;
use std::sync::Arc;
use tokio::sync::{Semaphore, watch};

/// Bytes of all cursors of a module. They also count as its memory, and this limit leaves the rest of that for edits.
const CURSOR_BYTES: usize = 64 << 20;

/// Bytes that a cursor takes beside its message.
const CURSOR_OVERHEAD: usize = 512;

pub(super) struct Context {
    pub(super) runtime: Runtime,
    /// Of the module's latest version.
    pub(super) grant: ArcSwap<ModuleGrant>,
    /// Signalled when `grant` is replaced.
    pub(super) reloads: watch::Sender<()>,
    /// Live queries run one at a time, so that they do not crowd out the queries of requests.
    pub(super) live_queries: Semaphore,
    cursor_bytes: Arc<Semaphore>,
    pub(super) dropped_cursors: Seldom,
}

impl Context {
    pub(super) fn new(runtime: Runtime, grant: Arc<ModuleGrant>) -> Context {
        let cursor_bytes = Arc::new(Semaphore::new(CURSOR_BYTES));
        Context {
            runtime,
            grant: grant.into(),
            reloads: watch::Sender::default(),
            live_queries: Semaphore::new(1),
            cursor_bytes,
            dropped_cursors: Seldom::default(),
        }
    }

    /// Runs `work` with a new session. Its CPU time counts for the module.
    pub(super) async fn run<F: Future>(&self, work: impl FnOnce(Session) -> F) -> F::Output {
        let (session, meter) = self.runtime.host_session(self.grant.load_full());
        metered(&meter, Box::pin(work(session))).await
    }

    /// The same for a result that goes to a client. It waits at the output gate.
    pub(super) async fn read<T, F: Future<Output = Result<T, SessionError>>>(
        &self,
        work: impl FnOnce(Session) -> F,
    ) -> Result<T, SessionError> {
        let (session, meter) = self.runtime.host_session(self.grant.load_full());
        let gate = session.gate().clone();
        let result = metered(&meter, Box::pin(work(session))).await?;
        let is_durable = gate.wait(gate.tag()).await;
        is_durable.then_some(result).ok_or_else(|| SessionError::Unavailable("the log failed".to_owned()))
    }

    /// Waits until all that this node has now is durable on the module's `copies` nodes. That includes the writes of other
    /// nodes: after a failover, an unconfirmed edit is often here already. Returns false if the log has failed.
    pub(super) async fn wait_for_copies(&self) -> bool {
        crate::gate::wait_for_copies(&**self.runtime.backend(), self.grant.load_full().policy()).await
    }

    pub(super) fn reserve(&self, bytes: usize) -> Result<Reservation, SessionError> {
        let mut memory = Reservation::new(self.runtime.pools().clone(), self.grant.load().account().clone());
        memory.resize(bytes as u64).then_some(memory).ok_or_else(no_memory)
    }

    /// Counts a message as the module's memory until its last copy is dropped.
    pub(super) fn counted(&self, message: impl Into<Bytes>) -> Result<Bytes, SessionError> {
        let bytes = message.into();
        Ok(Bytes::from_owner(Counted { _memory: self.reserve(bytes.len())?, bytes }))
    }

    /// The same for a cursor, which also counts towards [`CURSOR_BYTES`].
    pub(super) fn counted_cursor(&self, bytes: Bytes) -> Option<Bytes> {
        let size = bytes.len() + CURSOR_OVERHEAD;
        let share = self.cursor_bytes.clone().try_acquire_many_owned(size.try_into().ok()?).ok()?;
        Some(Bytes::from_owner(Counted { _memory: (share, self.reserve(size).ok()?), bytes }))
    }
}

struct Counted<M> {
    bytes: Bytes,
    _memory: M,
}

impl<M> AsRef<[u8]> for Counted<M> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
