//! A mutex with a condition variable, for a value that the committer and the syncer contend for in every group.
//!
//! It uses the standard library's mutex, because parking_lot yields the processor while it waits. Linux then preempts that
//! thread more often, and a busy node commits fewer writes.

use std::{
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// Like the other mutexes of numax, it ignores poisoning.
pub(super) struct Monitor<T> {
    value: Mutex<T>,
    changed: Condvar,
}

impl<T> Monitor<T> {
    pub(super) fn new(value: T) -> Self {
        Self { value: Mutex::new(value), changed: Condvar::new() }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, T> {
        self.value.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes all waiting threads check their conditions again.
    pub(super) fn notify_all(&self) {
        self.changed.notify_all();
    }

    /// Waits while `condition` holds, for at most `timeout`. Returns whether it still holds.
    pub(super) fn wait_while(&self, timeout: Duration, condition: impl FnMut(&mut T) -> bool) -> bool {
        let waited = self.changed.wait_timeout_while(self.lock(), timeout, condition);
        waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }
}
