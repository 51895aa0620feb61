//! Gives connection slots to HTTP/2 streams.
//!
//! A browser requests 100 assets at once and does not retry refused streams, so a few pages would fill a small server.
//! Streams therefore wait in a FIFO queue per connection, where they hold only their request. All queues share a byte limit.

use super::spare::{RESERVE, Spare};
use crate::connection::{Connection, Direction};
use crate::connections::{Connections, Registration, Slot};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout, timeout_at};

/// Streams that a connection runs at once while streams hold half of all slots. Browsers open as many HTTP/1 connections.
const PACED_STREAMS: usize = 6;

/// How long a stream waits for another stream of its connection to end, and then for a slot.
const QUEUE_TIMEOUT: Duration = Duration::from_millis(2500);

/// Bytes of queued requests that a server allows for each of its slots.
const QUEUED_BYTES_PER_SLOT: usize = 32 << 10;

/// The limits that all HTTP/2 connections of a server share.
pub(crate) struct Budgets {
    connections: Arc<Connections>,
    running_streams: AtomicUsize,
    queued_bytes: Arc<Semaphore>,
    spare: Arc<Semaphore>,
}

impl Budgets {
    pub(crate) fn new(connections: Arc<Connections>) -> Budgets {
        let queued_bytes =
            connections.limit().saturating_mul(QUEUED_BYTES_PER_SLOT).min(Semaphore::MAX_PERMITS);
        Budgets {
            running_streams: AtomicUsize::new(0),
            queued_bytes: Arc::new(Semaphore::new(queued_bytes)),
            spare: Arc::new(Semaphore::new(connections.limit() / 4)),
            connections,
        }
    }

    /// What a new connection may borrow for large headers: an eighth of the server's total.
    pub(super) fn spare(&self) -> Spare {
        let eighth = self.connections.limit() / 32;
        Spare {
            all: self.spare.clone(),
            reserve: eighth,
            connection: Arc::new(Semaphore::new(eighth.max(RESERVE))),
        }
    }
}

/// The running and queued streams of one connection. They all run on one thread.
pub(super) struct StreamQueue {
    budgets: Arc<Budgets>,
    socket: Arc<Connection>,
    state: Mutex<State>,
    /// Held by the first queued stream.
    front: tokio::sync::Mutex<()>,
    stream_ended: Notify,
}

struct State {
    /// One less than the running streams: the first stream uses the slot of its socket.
    slots: Vec<Slot>,
    last_end: Instant,
}

/// A stream that was not refused on arrival.
pub(super) enum Ticket {
    Running(RunningStream),
    Queued { _bytes: OwnedSemaphorePermit },
}

impl StreamQueue {
    pub(super) fn new(budgets: Arc<Budgets>, socket: Arc<Connection>) -> Arc<StreamQueue> {
        let state = Mutex::new(State { slots: Vec::new(), last_end: Instant::now() });
        Arc::new(StreamQueue {
            budgets,
            socket,
            state,
            front: Default::default(),
            stream_ended: Notify::new(),
        })
    }

    /// Starts a stream, or queues its request of `size` bytes. Returns None if the queues are full.
    pub(super) fn enter(self: &Arc<Self>, size: impl FnOnce() -> usize) -> Option<Ticket> {
        if self.front.try_lock().is_ok()
            && !self.is_paced()
            && let Some(running) = self.try_start(None)
        {
            return Some(Ticket::Running(running));
        }
        let bytes = self.budgets.queued_bytes.clone().try_acquire_many_owned(size().try_into().ok()?);
        Some(Ticket::Queued { _bytes: bytes.ok()? })
    }

    /// Waits until a stream may run. Returns None if it gets no slot in time.
    pub(super) async fn wait(self: &Arc<Self>, ticket: Ticket) -> Option<RunningStream> {
        if let Ticket::Running(running) = ticket {
            return Some(running);
        }
        let arrival = Instant::now();
        let _front = self.front.lock().await;
        let deadline = || arrival.max(self.state.lock().last_end) + QUEUE_TIMEOUT;
        // Streams that wait for a slow link will end. Others may last for hours, so the wait for them is limited.
        while self.is_paced() {
            if self.socket.waiting_since(Direction::Response).get().is_some() {
                let _ = timeout(QUEUE_TIMEOUT, self.stream_ended.notified()).await;
            } else if Instant::now() < deadline() {
                let _ = timeout_at(deadline(), self.stream_ended.notified()).await;
            } else {
                break;
            }
        }
        let mut slot = None;
        loop {
            if let Some(running) = self.try_start(slot.take()) {
                return Some(running);
            }
            tokio::select! {
                acquired = timeout_at(deadline() + QUEUE_TIMEOUT, self.budgets.connections.acquire()) => {
                    slot = Some(acquired.ok()?);
                }
                () = self.stream_ended.notified() => {}
            }
        }
    }

    fn is_paced(&self) -> bool {
        self.socket.streams.load(Relaxed) >= PACED_STREAMS
            && self.budgets.running_streams.load(Relaxed) >= self.budgets.connections.limit() / 2
    }

    fn try_start(self: &Arc<Self>, slot: Option<Slot>) -> Option<RunningStream> {
        let connections = &self.budgets.connections;
        if self.socket.streams.load(Relaxed) > 0 {
            self.state.lock().slots.push(slot.or_else(|| connections.try_acquire())?);
        }
        self.socket.streams.fetch_add(1, Relaxed);
        self.budgets.running_streams.fetch_add(1, Relaxed);
        let registration = connections.register(Connection::stream_of(self.socket.clone()));
        Some(RunningStream { queue: self.clone(), registration })
    }
}

/// A stream that holds a slot.
pub(super) struct RunningStream {
    queue: Arc<StreamQueue>,
    registration: Registration,
}

impl RunningStream {
    pub(super) fn connection(&self) -> &Arc<Connection> {
        &self.registration.connection
    }
}

impl Drop for RunningStream {
    fn drop(&mut self) {
        let queue = &self.queue;
        // The end of the response may still be buffered in h2 or TLS.
        queue.socket.expect_flush();
        queue.socket.streams.fetch_sub(1, Relaxed);
        queue.budgets.running_streams.fetch_sub(1, Relaxed);
        let mut state = queue.state.lock();
        state.slots.pop();
        state.last_end = Instant::now();
        queue.stream_ended.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn streams_beyond_the_slots_queue_up_to_the_byte_limit() {
        let connections = Connections::new(3);
        let _socket = connections.acquire().await;
        let queue = StreamQueue::new(Arc::new(Budgets::new(connections)), Arc::default());
        let mut tickets = Vec::from_iter(std::iter::from_fn(|| queue.enter(|| QUEUED_BYTES_PER_SLOT)));
        let running = Vec::from_iter(tickets.iter().map(|ticket| matches!(ticket, Ticket::Running(_))));
        assert_eq!(running, [true, true, true, false, false, false]);
        let (started, ()) = tokio::join!(queue.wait(tickets.remove(3)), async { drop(tickets.remove(0)) });
        assert!(started.is_some());
    }
}
