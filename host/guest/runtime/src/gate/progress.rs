//! Tells output of a WASI 0.3 guest when the code before it has been committed.
//!
//! Such a guest starts output on its own stack, where the host cannot commit. The output therefore notes how far the guest
//! has run, and takes its tag only when a commit has covered that much.

use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::watch;

/// How far an instance has run, and how much of that is committed.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// Counts the transitions between the guest and the host.
    steps: AtomicU64,
    /// Counts the HTTP requests that the guest has started.
    pub(super) requests: AtomicU64,
    state: watch::Sender<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The number of steps at the last commit.
    committed: u64,
    /// The instance is gone, so its open turn is lost.
    is_closed: bool,
}

impl Progress {
    /// Notes that guest code runs.
    pub(crate) fn step(&self) {
        self.steps.fetch_add(1, Ordering::AcqRel);
    }

    pub(crate) fn steps(&self) -> u64 {
        self.steps.load(Ordering::Acquire)
    }

    /// Notes that everything the guest has done so far is committed.
    pub(super) fn settle(&self) {
        let steps = self.steps();
        self.state.send_if_modified(|state| std::mem::replace(&mut state.committed, steps) != steps);
    }

    /// Fails the output that waits for the open turn.
    pub(crate) fn close(&self) {
        self.state.send_modify(|state| state.is_closed = true);
    }

    pub(crate) fn is_committed(&self, steps: u64) -> bool {
        self.state.borrow().committed >= steps
    }

    /// Waits until this many steps are committed. Returns false if the instance has ended before that.
    pub(super) async fn committed(&self, steps: u64) -> bool {
        let mut state = self.state.subscribe();
        let state = state.wait_for(|state| state.committed >= steps || state.is_closed).await;
        state.is_ok_and(|state| state.committed >= steps)
    }
}
