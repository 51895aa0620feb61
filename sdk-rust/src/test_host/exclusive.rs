//! Lets the threads of a test use its nodes one at a time. The host takes them all for one task.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;

/// How long a thread waits for one call of another thread.
const PATIENCE: Duration = Duration::from_secs(30);

thread_local! {
    /// Whether this thread is part of the open call.
    static IS_INSIDE: Cell<bool> = const { Cell::new(false) };
}

/// Makes this thread a part of the open call, as a task that the test host schedules.
pub(crate) fn join_call() {
    IS_INSIDE.set(true);
}

#[derive(Default)]
pub(crate) struct Exclusive {
    is_taken: Mutex<bool>,
    freed: Condvar,
}

impl Exclusive {
    /// Runs `f` when no other thread is in a call, and keeps the others out.
    pub fn run<T>(&self, f: impl FnOnce() -> T) -> T {
        if IS_INSIDE.get() {
            return f();
        }
        self.take();
        IS_INSIDE.set(true);
        let result = catch_unwind(AssertUnwindSafe(f));
        IS_INSIDE.set(false);
        *self.is_taken.lock().unwrap_or_else(PoisonError::into_inner) = false;
        self.freed.notify_all();
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    fn take(&self) {
        let mut is_taken = self.is_taken.lock().unwrap_or_else(PoisonError::into_inner);
        while *is_taken {
            let wait;
            (is_taken, wait) =
                self.freed.wait_timeout(is_taken, PATIENCE).unwrap_or_else(PoisonError::into_inner);
            assert!(
                !wait.timed_out(),
                "threads use test nodes one at a time, and the call of another thread has not ended in {PATIENCE:?}. \
                 It must not wait for this thread; to overlap calls, use `Node::concurrently`"
            );
        }
        *is_taken = true;
    }
}
