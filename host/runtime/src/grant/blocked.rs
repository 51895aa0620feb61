//! The guests of a module's requests that wait for a lock or a document.
//!
//! They keep their memory meanwhile. If the holder lacked that, it would fail, and so would each next one for as long as new ones came.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;

/// Each waits until its sender is dropped.
type ByArrival = BTreeMap<u64, oneshot::Sender<()>>;

#[derive(Debug, Default)]
pub(crate) struct Blocked {
    all: Mutex<ByArrival>,
    arrivals: AtomicU64,
}

struct Entry<'a>(&'a Blocked, u64);

impl Drop for Entry<'_> {
    fn drop(&mut self) {
        self.0.all().remove(&self.1);
    }
}

impl Blocked {
    fn all(&self) -> MutexGuard<'_, ByArrival> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn count(&self) -> u64 {
        self.all().len() as u64
    }

    /// Is one of them while it is awaited. Returns when it has to give up.
    pub(crate) async fn turned_away(&self) {
        let (sender, dropped) = oneshot::channel();
        let entry = Entry(self, self.arrivals.fetch_add(1, Ordering::Relaxed));
        self.all().insert(entry.1, sender);
        // Nothing is sent.
        let _ = dropped.await;
    }

    /// Makes so many of the youngest give up, and an eighth of the rest, since guests grow in steps. False if there are not so many.
    pub(crate) fn turn_away(&self, count: u64) -> bool {
        let mut all = self.all();
        let Some(rest) = (all.len() as u64).checked_sub(count) else { return false };
        (0..count + rest / 8).for_each(|_| drop(all.pop_last()));
        true
    }
}
