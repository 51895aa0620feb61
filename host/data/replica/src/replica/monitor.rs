//! A mutex with a condition variable, for a value that the committer and the syncer contend for in every group.
//!
//! It uses the standard library's mutex, because parking_lot yields the processor while it waits. Linux then preempts that
//! thread more often, and a busy node commits fewer writes.

use std::{
    sync::{Condvar, Mutex, MutexGuard, PoisonError, TryLockError},
    time::{Duration, Instant},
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

    /// Tries to take the lock for a short time, and lets other threads run meanwhile.
    pub(super) fn lock_within(&self, time: Duration) -> Option<MutexGuard<'_, T>> {
        let began = Instant::now();
        loop {
            match self.value.try_lock() {
                Ok(guard) => return Some(guard),
                Err(TryLockError::Poisoned(poisoned)) => return Some(poisoned.into_inner()),
                Err(TryLockError::WouldBlock) if began.elapsed() >= time => return None,
                Err(TryLockError::WouldBlock) => std::thread::yield_now(),
            }
        }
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
