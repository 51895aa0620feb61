//! When a connection waits for its client.

use super::Connections;
use super::state::{BUSY, State};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// What a connection can wait for its client for.
#[derive(Clone, Copy, Debug)]
pub(in crate::http) enum Side {
    Request,
    Answer,
}

/// Notes while a connection waits for its client.
pub(in crate::http) struct Silence {
    pub(super) all: Arc<Connections>,
    pub(super) state: Arc<State>,
    pub(super) side: Side,
}

impl Silence {
    /// It waits from now on, after it had waited for so long already.
    pub(in crate::http) fn begins(&self, before: Duration) {
        self.set(self.all.now().saturating_sub(u64::try_from(before.as_millis()).unwrap_or(BUSY)));
    }

    pub(super) fn ends(&self) {
        self.set(BUSY);
    }

    /// Bytes have come or gone: an upload that no module has taken yet is not idle while it moves. One that moves too slowly is
    /// silent all the same.
    pub(in crate::http) fn moved(&self) {
        self.ends();
        let now = self.all.now();
        for state in std::iter::once(&*self.state).chain(self.state.kind.carrier()) {
            // It stays busy if it is.
            state.idle.fetch_max(now, Ordering::Relaxed);
        }
    }

    /// Counts bytes of a body, and gives those of all requests of its connection, which may wrap around.
    pub(in crate::http) fn received(&self, more: usize) -> usize {
        let socket = self.state.kind.carrier().unwrap_or(&self.state);
        socket.received.fetch_add(more, Ordering::Relaxed).wrapping_add(more)
    }

    /// All that there was for the client is on its way to him.
    pub(in crate::http) fn sent(&self) {
        if self.state.over.swap(false, Ordering::Relaxed) {
            self.state.asked.store(false, Ordering::Relaxed);
            let now = self.all.now();
            self.state.release(now);
            self.state.idle.store(now, Ordering::Relaxed);
        }
    }

    /// It has ended, and for so long it has waited for its client to take the rest of its answers; none if it is idle, because he
    /// has or because no module has room for it. Else it gives way as any that writes an answer.
    pub(in crate::http) fn owes(&self, waited: Option<Duration>) {
        self.state.asked.store(waited.is_some(), Ordering::Relaxed);
        match waited {
            Some(waited) => {
                self.state.idle.store(BUSY, Ordering::Relaxed);
                self.begins(waited);
            }
            None => _ = self.state.idle.fetch_min(self.all.now(), Ordering::Relaxed),
        }
    }

    /// Whether the client is owed an answer, or the rest of one.
    pub(in crate::http) fn is_asked(&self) -> bool {
        self.state.asked.load(Ordering::Relaxed)
    }

    fn set(&self, since: u64) {
        let [request, answer] = &self.state.waits;
        let side = match self.side {
            Side::Request => request,
            Side::Answer => answer,
        };
        side.store(since, Ordering::Relaxed);
    }
}

impl Drop for Silence {
    fn drop(&mut self) {
        self.ends();
    }
}
