//! The state of one connection or HTTP/2 stream, shared between its task and the threads that may close it.

use crate::takeover::Takeover;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// A full server closes only connections that have been idle this long: the next request may be in transit.
const MIN_IDLE_TIME: Duration = Duration::from_millis(250);

/// A transfer counts as stalled once its client is this far behind the minimum rate.
pub const STALL_TIME: Duration = Duration::from_secs(2);

/// The time since the first call. All [`Timestamp`]s use this clock.
pub(crate) fn now() -> Duration {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    START.elapsed()
}

/// An optional point in time that threads can share.
#[derive(Default)]
pub(crate) struct Timestamp(AtomicU64);

impl Timestamp {
    pub(crate) fn get(&self) -> Option<Duration> {
        self.0.load(Relaxed).checked_sub(1).map(Duration::from_micros)
    }

    pub(crate) fn set(&self, time: Duration) {
        self.0.store(u64::try_from(time.as_micros() + 1).unwrap_or(u64::MAX), Relaxed);
    }

    pub(crate) fn clear(&self) {
        self.0.store(0, Relaxed);
    }
}

/// What the server can wait for a client to do.
#[derive(Clone, Copy)]
pub(crate) enum Direction {
    /// Send more of the request body.
    Request,
    /// Read more of the response.
    Response,
}

/// What an admitted request does. It decides whether [`Connections::evict`](crate::Connections::evict) may cancel the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// The request holds only its permit, as the download of a static file does.
    Transfer,
    /// The request also holds memory of the application.
    Application,
    /// The application holds the response open, and the client reconnects by itself.
    EventStream,
}

struct Admission {
    group: usize,
    activity: Activity,
    since: Duration,
    _permit: Box<dyn Send>,
}

/// Why a request can be evicted, and since when. The smallest value goes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evictable {
    Stalled(Duration),
    EventStream(Duration),
}

/// A connection, or an HTTP/2 stream.
#[derive(Default)]
pub(crate) struct Connection {
    /// For a stream, the connection that carries it.
    parent: Option<Arc<Connection>>,
    /// Running HTTP/2 streams.
    pub(crate) streams: AtomicUsize,
    /// Live [`Exchange`]s. hyper can begin a request before it drops the previous response.
    exchanges: AtomicUsize,
    /// Set from the start of a request until its response is flushed.
    owes_response: AtomicBool,
    admission: Mutex<Option<Admission>>,
    /// When a worker took the connection, or last finished a response on it.
    pub(crate) last_active: Timestamp,
    /// When the server began to read the headers of the next request.
    pub(crate) head_started: Timestamp,
    /// By [`Direction`].
    waiting_since: [Timestamp; 2],
    transferred: [AtomicUsize; 2],
    close_requested: AtomicBool,
    evicted: AtomicBool,
    wake: Notify,
}

impl Connection {
    pub(crate) fn stream_of(parent: Arc<Connection>) -> Connection {
        Connection { parent: Some(parent), ..Connection::default() }
    }

    pub(crate) fn is_admitted(&self) -> bool {
        self.admission.lock().is_some()
    }

    /// Since when the server has waited for the client. Earlier waits that the client has not made up for count too.
    pub(crate) fn waiting_since(&self, direction: Direction) -> &Timestamp {
        &self.waiting_since[direction as usize]
    }

    /// Counts body bytes. Returns the total of all streams on the same socket, which may wrap around.
    pub(crate) fn count_transferred(&self, direction: Direction, bytes: usize) -> usize {
        let socket = self.parent.as_deref().unwrap_or(self);
        socket.transferred[direction as usize].fetch_add(bytes, Relaxed).wrapping_add(bytes)
    }

    pub(crate) fn begin_request(self: &Arc<Self>) -> Exchange {
        self.admission.lock().take();
        self.head_started.clear();
        self.exchanges.fetch_add(1, Relaxed);
        self.expect_flush();
        Exchange { connection: self.clone(), is_last: AtomicBool::new(false), takeover: Mutex::default() }
    }

    /// Notes that response bytes may wait in a buffer until the next flush.
    pub(crate) fn expect_flush(&self) {
        self.owes_response.store(true, Relaxed);
    }

    pub(crate) fn owes_response(&self) -> bool {
        self.owes_response.load(Relaxed)
    }

    /// Notes that all output so far has reached the kernel.
    pub(crate) fn flushed(&self) {
        if self.owes_response() && self.exchanges.load(Relaxed) == 0 {
            self.become_idle();
        }
    }

    /// Releases the permit of the last request, and restarts the idle time.
    pub(crate) fn become_idle(&self) {
        self.last_active.set(now());
        self.owes_response.store(false, Relaxed);
        self.admission.lock().take();
    }

    /// From when a full server may close the connection. None unless it waits for its client without an admitted request.
    pub(crate) fn closable_at(&self) -> Option<Duration> {
        let time = match self.waiting_since(Direction::Response).get() {
            Some(since) => since + STALL_TIME,
            None if self.owes_response() => self.waiting_since(Direction::Request).get()? + MIN_IDLE_TIME,
            None => self.last_active.get()? + MIN_IDLE_TIME,
        };
        (self.streams.load(Relaxed) == 0 && !self.is_admitted()).then_some(time)
    }

    /// Whether the connection has a request of this group that may be evicted.
    pub(crate) fn evictable(
        &self,
        group: usize,
        filter: fn(Activity) -> bool,
        now: Duration,
    ) -> Option<Evictable> {
        let admission = self.admission.lock();
        let admission = admission.as_ref().filter(|it| it.group == group && filter(it.activity))?;
        match self.waiting_since.iter().filter_map(Timestamp::get).min() {
            Some(since) if since + STALL_TIME <= now => Some(Evictable::Stalled(since)),
            _ => (admission.activity == Activity::EventStream)
                .then_some(Evictable::EventStream(admission.since)),
        }
    }

    /// Asks the connection's task to close it if it is still idle.
    pub(crate) fn request_close(&self) {
        self.close_requested.store(true, Relaxed);
        self.wake.notify_one();
    }

    /// Tells the connection's task to cancel the request and close.
    pub(crate) fn evict(&self) {
        self.evicted.store(true, Relaxed);
        self.wake.notify_one();
    }

    pub(crate) fn is_evicted(&self) -> bool {
        self.evicted.load(Relaxed)
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.is_evicted() || self.close_requested.load(Relaxed)
    }

    /// Returns when the connection must close.
    pub(crate) async fn closed(&self) {
        loop {
            while !self.is_closing() {
                self.wake.notified().await;
            }
            if self.is_evicted() {
                return;
            }
            // A busy worker may not have read a request that is already in the socket. HTTP/2 needs two rounds for that.
            tokio::task::yield_now().await;
            tokio::task::yield_now().await;
            if self.closable_at().is_some_and(|time| time <= now()) {
                return;
            }
            self.close_requested.store(false, Relaxed);
        }
    }
}

/// One request, from its headers until the end of its response.
pub struct Exchange {
    connection: Arc<Connection>,
    is_last: AtomicBool,
    takeover: Mutex<Option<Takeover>>,
}

impl Exchange {
    /// Admits the request: a full server no longer closes its connection. The server holds `permit` until the response
    /// is sent. Only an eviction within `group` cancels the request.
    pub fn admit(&self, group: usize, permit: impl Send + 'static) {
        let admission =
            Admission { group, activity: Activity::Transfer, since: now(), _permit: Box::new(permit) };
        *self.connection.admission.lock() = Some(admission);
    }

    /// Records what an admitted request does from now on.
    pub fn set_activity(&self, activity: Activity) {
        if let Some(admission) = &mut *self.connection.admission.lock() {
            admission.activity = activity;
        }
    }

    /// Closes an HTTP/1 connection after this response.
    pub fn disable_keep_alive(&self) {
        self.is_last.store(true, Relaxed);
    }

    /// Hands an HTTP/1 connection to `takeover` after the response headers, and releases the request's permit.
    /// The response body is not sent.
    pub fn take_over(&self, takeover: Takeover) {
        *self.takeover.lock() = Some(takeover);
    }

    pub(crate) fn takeover(&mut self) -> Option<Takeover> {
        self.takeover.get_mut().take()
    }

    pub(crate) fn is_last(&self) -> bool {
        self.is_last.load(Relaxed)
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.connection.exchanges.fetch_sub(1, Relaxed);
    }
}
