//! The requests of a module that wait for a lock or a document.
//!
//! They keep their memory while they wait. If the lock holder could not take it from them, one holder after the other would time out.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use tokio::sync::oneshot;

#[derive(Debug, Default)]
pub(crate) struct LockWaiters {
    /// In order of arrival. Dropping a sender cancels its wait.
    waiters: Mutex<BTreeMap<u64, oneshot::Sender<()>>>,
    arrivals: AtomicU64,
}

struct Entry<'a>(&'a LockWaiters, u64);

impl Drop for Entry<'_> {
    fn drop(&mut self) {
        self.0.waiters.lock().remove(&self.1);
    }
}

impl LockWaiters {
    /// Registers a waiter for as long as the future lives, and resolves when it is cancelled.
    pub(crate) async fn cancelled(&self) {
        let (sender, dropped) = oneshot::channel();
        let entry = Entry(self, self.arrivals.fetch_add(1, Relaxed));
        self.waiters.lock().insert(entry.1, sender);
        // Nothing is ever sent.
        let _ = dropped.await;
    }

    /// Returns false if no request waits.
    pub(crate) fn cancel_newest(&self) -> bool {
        self.waiters.lock().pop_last().is_some()
    }
}
