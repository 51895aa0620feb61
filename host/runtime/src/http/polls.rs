//! The polls of a connection of HTTP/2. What its streams send leaves only with those, and the [scheduler](super::scheduler) can hold
//! them back for seconds. That is not the client's silence.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

/// Shared by a connection and its streams, which run on one thread.
#[derive(Default)]
pub(super) struct Polls(Mutex<State>);

#[derive(Default)]
struct State {
    count: u64,
    /// None once it is woken.
    connection: Option<Waker>,
    streams: Vec<Waker>,
}

impl Polls {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Tells the streams that the connection has been polled.
    pub(super) fn notify(&self, cx: &Context<'_>) {
        let mut state = self.state();
        state.count += 1;
        state.connection = Some(cx.waker().clone());
        state.streams.drain(..).for_each(Waker::wake);
    }

    /// Asks for a poll, as h2 does not while the client's window is shut. The answer is ready from then on; one task polls it.
    pub(super) fn next(&self) -> impl FnMut(&Context<'_>) -> Poll<()> {
        let mut asked = None;
        move |cx| {
            let mut state = self.state();
            let asked = *asked.get_or_insert_with(|| {
                state.streams.push(cx.waker().clone());
                state.connection.take().into_iter().for_each(Waker::wake);
                state.count
            });
            if state.count > asked { Poll::Ready(()) } else { Poll::Pending }
        }
    }
}
