//! What waits for the committer.
//!
//! A group costs a wake-up, a write and perhaps a sync, whatever its size. While several writers are active, the committer is
//! therefore woken only when the submitting thread has run its other ready tasks, which may join the group.

use parking_lot::{Condvar, Mutex};
use std::{
    sync::Arc,
    task::{Context, Wake},
    time::{Duration, Instant},
};

use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit, oneshot};

use crate::{
    core::{Request, Response},
    error::CommitError,
};

/// The unit in which waiting bytes are counted.
const UNIT: usize = 1 << 10;

/// Bytes of peers' batches that wait at a time. What a group leaves of them comes back for the next.
const OF_PEERS: u32 = 512 << 10;

/// Groups of one request after which the committer is woken at once again. A single client, or a chain of lock holders, has
/// nobody to wait for.
const LONE_GROUPS: u8 = 2;

/// A request that comes this long after the oldest one wakes the committer at once, since a busy thread always has more tasks.
const MAX_DEFERRAL: Duration = Duration::from_millis(1);

/// Where the result of a request goes.
type Reply = oneshot::Sender<Result<Response, CommitError>>;

/// What its sender does when a request has become a batch.
type Committed = Box<dyn FnOnce(&crate::CommitTicket) + Send>;

/// A request and where its result goes.
pub(super) struct Submission {
    pub request: Request,
    pub reply: Reply,
    /// Its room in the queue and what its sender holds for it, free again when it is processed.
    pub held: (OwnedSemaphorePermit, Committed),
}

impl Submission {
    /// About how much work it is, in bytes. None for what the protocol asks, which keeps its order.
    pub(super) fn weight(&self) -> Option<usize> {
        match &self.request {
            Request::Commit(batch) => Some(batch.weight()),
            Request::CompareAndSet { key, field, value, .. } => {
                Some(key.as_bytes().len() + field.len() + value.len())
            }
            Request::Publish(_) => Some(0),
            Request::Peer(_) | Request::Page(_) => None,
        }
    }

    pub(super) fn is_within(&self, most: usize) -> bool {
        self.weight().is_some_and(|weight| weight <= most)
    }
}

/// A queue bounded by bytes: whoever submits waits for room, without blocking a thread.
pub(super) struct Queue {
    state: Mutex<State>,
    filled: Condvar,
    room: Arc<Semaphore>,
    units: usize,
    of_peers: Semaphore,
}

#[derive(Default)]
struct State {
    waiting: Vec<Submission>,
    closed: bool,
    /// The committer sleeps.
    idle: bool,
    /// When the oldest waiting request came, if the committer has been left asleep since.
    deferred_at: Option<Instant>,
    /// For how many more groups of one request the wake-up is deferred.
    patience: u8,
}

impl State {
    /// Whether the sleeping committer can be woken later for a request that comes `now`.
    fn defers(&mut self, now: Instant) -> bool {
        self.patience > 0 && now < *self.deferred_at.get_or_insert(now) + MAX_DEFERRAL
    }

    fn take_all(&mut self) -> Vec<Submission> {
        self.deferred_at = None;
        self.patience = if self.waiting.len() > 1 { LONE_GROUPS } else { self.patience.saturating_sub(1) };
        std::mem::take(&mut self.waiting)
    }
}

/// Wakes the committer when it is dropped. As a waker it also does so if a runtime discards it.
struct Alarm(Arc<Queue>);

impl Alarm {
    /// Leaves it to tokio, which wakes a yielded task once the thread has no other. Outside a runtime it rings at once.
    fn defer(self) {
        let waker = Arc::new(self).into();
        let _ = std::pin::pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(&waker));
    }
}

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        drop(self);
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        if !state.waiting.is_empty() && std::mem::take(&mut state.idle) {
            // Or the committer would wake up only to wait for the lock.
            drop(state);
            self.0.filled.notify_one();
        }
    }
}

impl Queue {
    pub(super) fn new(bytes: usize) -> Self {
        let units = (bytes / UNIT).clamp(1, Semaphore::MAX_PERMITS);
        Self {
            state: Mutex::default(),
            filled: Condvar::new(),
            room: Arc::new(Semaphore::new(units)),
            units,
            of_peers: Semaphore::new(OF_PEERS as usize),
        }
    }

    /// Waits until so many bytes of peers' batches may be submitted. They must not take the room of this node's writers.
    pub(super) async fn room_for_peers(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        self.of_peers.acquire_many(u32::try_from(bytes).unwrap_or(u32::MAX).min(OF_PEERS)).await.ok()
    }

    /// Submits a request and waits for its result. Dropped before the submission it takes nothing, dropped after it
    /// the request is processed all the same, and `committed` is kept until then.
    pub(super) async fn submit(
        self: &Arc<Self>,
        request: Request,
        bytes: usize,
        committed: impl FnOnce(&crate::CommitTicket) + Send + 'static,
    ) -> Result<Response, CommitError> {
        let units = u32::try_from((bytes / UNIT + 1).min(self.units)).unwrap_or(u32::MAX);
        let room = self.room.clone().acquire_many_owned(units).await.map_err(|_| CommitError::Closed)?;
        let (reply, result) = oneshot::channel();
        let defers = {
            let mut state = self.state.lock();
            if state.closed {
                return Err(CommitError::Closed);
            }
            state.waiting.push(Submission { request, reply, held: (room, Box::new(committed)) });
            state.idle.then(|| state.defers(Instant::now()))
        };
        match defers {
            Some(true) => Alarm(self.clone()).defer(),
            Some(false) => drop(Alarm(self.clone())),
            None => {}
        }
        result.await.map_err(|_| CommitError::Closed)?
    }

    pub(super) fn is_closed(&self) -> bool {
        self.state.lock().closed
    }

    /// Everything that waits; sleeps until there is something. None when the queue is closed and empty.
    pub(super) fn take(&self) -> Option<Vec<Submission>> {
        let mut state = self.state.lock();
        loop {
            if !state.waiting.is_empty() {
                return Some(state.take_all());
            }
            if state.closed {
                return None;
            }
            state.idle = true;
            self.filled.wait(&mut state);
        }
    }

    /// What waits and has no more than this weight; none if nothing such comes `within` a time.
    pub(super) fn take_light(&self, most: usize, within: Duration) -> Option<Vec<Submission>> {
        let mut state = self.state.lock();
        let nothing_is_light = |state: &mut State| {
            // It waits only briefly, so a deferred request would miss its turn.
            state.patience = 0;
            state.idle = !state.waiting.iter().any(|it| it.is_within(most));
            state.idle
        };
        self.filled.wait_while_for(&mut state, nothing_is_light, within);
        Some(Vec::from_iter(state.waiting.extract_if(.., |it| it.is_within(most))))
            .filter(|light| !light.is_empty())
    }

    /// Drops what waits; the callers get [`CommitError::Closed`].
    pub(super) fn clear(&self) {
        let waiting = std::mem::take(&mut self.state.lock().waiting);
        drop(waiting);
    }

    /// Takes nothing more; what waits is still processed.
    pub(super) fn close(&self) {
        self.state.lock().closed = true;
        self.room.close();
        self.filled.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use numax_crdt::{Ask, Key, Kind};

    use super::*;

    /// Submits a request and abandons its result.
    fn submit(queue: &Arc<Queue>, request: Request) {
        let submitting = std::pin::pin!(queue.submit(request, 1, |_| ()));
        assert!(submitting.poll(&mut Context::from_waker(Waker::noop())).is_pending());
    }

    /// Commits a group of this size, and then acts as a sleeping committer.
    fn commit_group(queue: &Arc<Queue>, size: usize) {
        (0..size).for_each(|_| submit(queue, Request::Peer(Ask::Unite)));
        assert_eq!(queue.take().unwrap().len(), size);
        queue.state.lock().idle = true;
    }

    #[tokio::test]
    async fn the_wake_up_waits_for_other_tasks_only_while_several_write() {
        let queue = Arc::new(Queue::new(1 << 20));
        for (groups, defers) in [(&[1][..], false), (&[2], true), (&[2, 1], true), (&[2, 1, 1], false)] {
            groups.iter().for_each(|size| commit_group(&queue, *size));
            submit(&queue, Request::Peer(Ask::Unite));
            assert_eq!(queue.state.lock().idle, defers, "after groups of {groups:?}");
            tokio::task::yield_now().await;
            assert!(!queue.state.lock().idle);
            queue.take();
        }
    }

    #[test]
    fn a_runtime_that_stops_leaves_no_request_waiting() {
        let queue = Arc::new(Queue::new(1 << 20));
        commit_group(&queue, 2);
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async { submit(&queue, Request::Peer(Ask::Unite)) });
        assert!(!queue.state.lock().idle);
    }

    #[test]
    fn a_later_request_ends_a_long_deferral() {
        let mut state = State { patience: 1, ..State::default() };
        let start = Instant::now();
        assert!(state.defers(start) && state.defers(start + Duration::from_micros(10)));
        assert!(!state.defers(start + Duration::from_secs(1)));
    }

    #[test]
    fn light_writes_pass_heavy_ones_and_peers_which_keep_their_order() {
        let queue = Arc::new(Queue::new(1 << 20));
        let write = |bytes| Request::CompareAndSet {
            kind: Kind::Register,
            key: Key::EMPTY,
            field: Default::default(),
            expected: None,
            value: vec![0; bytes].into(),
            writer: 0,
            session: None,
        };
        for request in [write(5000), write(10), Request::Peer(Ask::Unite), write(20)] {
            submit(&queue, request);
        }
        let weights =
            |group: Option<Vec<Submission>>| Vec::from_iter(group.iter().flatten().map(Submission::weight));
        assert_eq!(weights(queue.take_light(100, Duration::ZERO)), [Some(10), Some(20)]);
        assert!(queue.take_light(100, Duration::from_millis(1)).is_none());
        assert_eq!(weights(queue.take()), [Some(5000), None]);
    }
}
