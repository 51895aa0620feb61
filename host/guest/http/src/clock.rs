//! The timeout for slow clients.
//!
//! A client spends time while the server waits for it, and earns time with every byte it transfers. Silence therefore
//! times out, and so does a trickle. No clock runs while the server itself has nothing to send.

use crate::connection::{Connection, Direction, now};
use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;
use tokio::time::{Sleep, sleep};

/// The minimum rate: half of what the slowest mobile networks carry.
const BYTES_PER_SECOND: u64 = 4096;

/// The time that a client earns by transferring this many bytes.
pub(crate) fn earned(bytes: usize) -> Duration {
    Duration::from_micros((bytes as u64).saturating_mul(1_000_000) / BYTES_PER_SECOND)
}

/// A client's remaining time for one direction.
pub(crate) struct Clock {
    limit: Duration,
    left: Duration,
    /// The start and the deadline of the current wait.
    waiting: Option<(Duration, Pin<Box<Sleep>>)>,
    connection: Arc<Connection>,
    direction: Direction,
}

impl Clock {
    pub(crate) fn new(limit: Duration, connection: Arc<Connection>, direction: Direction) -> Self {
        Clock { limit, left: limit, waiting: None, connection, direction }
    }

    /// Notes that the server waits for the client. Returns true when the client's time is up.
    pub(crate) fn wait(&mut self, cx: &mut Context<'_>) -> bool {
        let (_, deadline) = self.waiting.get_or_insert_with(|| {
            let now = now();
            self.connection.waiting_since(self.direction).set(now.saturating_sub(self.limit - self.left));
            (now, Box::pin(sleep(self.left)))
        });
        deadline.as_mut().poll(cx).is_ready()
    }

    /// Ends the current wait, and credits the client with transferred bytes.
    pub(crate) fn progress(&mut self, bytes: usize) {
        if let Some((since, _)) = self.waiting.take() {
            self.connection.waiting_since(self.direction).clear();
            self.left = self.left.saturating_sub(now().saturating_sub(since));
        }
        if self.left < self.limit {
            self.left = self.left.saturating_add(earned(bytes)).min(self.limit);
        }
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.waiting.is_some()
    }

    pub(crate) fn left(&self) -> Duration {
        self.left
    }

    /// See [`Connection::count_transferred`].
    pub(crate) fn count_transferred(&self, bytes: usize) -> usize {
        self.connection.count_transferred(self.direction, bytes)
    }
}

impl Drop for Clock {
    fn drop(&mut self) {
        self.progress(0);
    }
}
