//! Threads for modules that compute much.
//!
//! A guest yields only at a tick, so on a worker each slice of a long call adds milliseconds to the requests of its
//! neighbours. On another thread the system interrupts it for them. The way there and back would double the cost of a short
//! call, so only the calls of a module go there that has had a long one lately.
//!
//! Where no processor is idle, a worker that wakes often waits for the system's next tick all the same. So while short calls keep
//! coming, modules that compute all the time share fewer threads than there are processors.

use super::instances::InstancePool;
use crate::error::RunError;
use numax_replica::Seldom;
use numax_traces::{Scope, Span};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock, OnceLock};
use std::task::Poll;
use std::time::Instant;
use tokio::runtime::{Builder, Runtime};
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

/// For how many milliseconds after a short call others are expected. A probe each second costs a heavy module next to nothing.
const EXPECTED_MS: u64 = 50;

/// Until when short calls are expected, above the lowest 16 bits; in those, of which module the last one was.
#[derive(Default)]
struct ShortCalls(AtomicU64);

impl ShortCalls {
    fn note(&self, module: usize, now_ms: u64) {
        // Seldom, since all workers share it.
        if self.0.load(Relaxed) >> 16 < now_ms + EXPECTED_MS {
            self.0.store((now_ms + EXPECTED_MS) << 16 | module as u64 & 0xffff, Relaxed);
        }
    }

    fn are_expected_beside(&self, module: usize, now_ms: u64) -> bool {
        let last = self.0.load(Relaxed);
        now_ms < last >> 16 && last & 0xffff != module as u64 & 0xffff
    }
}

fn now_ms() -> u64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    u64::try_from(START.elapsed().as_millis()).unwrap_or_default()
}

/// Those of one server.
#[derive(Default)]
pub(super) struct HeavyThreads {
    /// One for each processor, and four fifths as many.
    wide: Pool,
    narrow: Pool,
    short: Arc<ShortCalls>,
}

impl HeavyThreads {
    fn runtime(&self, is_narrow: bool) -> Option<&Runtime> {
        is_narrow.then(|| self.narrow.runtime(4)).flatten().or_else(|| self.wide.runtime(5))
    }
}

/// Threads, from when they are first needed.
#[derive(Default)]
struct Pool {
    runtime: OnceLock<Runtime>,
    /// A start that has failed for lack of files is tried again.
    starts: Seldom,
}

impl Pool {
    /// On so many `fifths` of the processors.
    fn runtime(&self, fifths: usize) -> Option<&Runtime> {
        let start = || {
            let mut threads = Builder::new_multi_thread();
            // One module's stalls, and its work on other threads, can take twice as many as there are processors.
            let processors = std::thread::available_parallelism().map_or(1, usize::from);
            let started = threads
                .thread_name("numax-heavy")
                .worker_threads((processors * fifths / 5).max(1))
                .max_blocking_threads(numax_http::BLOCKING_THREADS + 8 * processors)
                .enable_all()
                .build();
            started.inspect_err(|error| tracing::warn!(%error, "cannot start the threads for long calls; they will share the HTTP workers")).ok()
        };
        if self.runtime.get().is_none() && self.starts.due(Instant::now()).is_some() {
            self.runtime.set(start()?).unwrap_or_else(Runtime::shutdown_background);
        }
        self.runtime.get()
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs a call of a module when it is its time to begin: here, until the module turns out to be heavy.
pub(super) async fn schedule<F: Future<Output = Result<(), RunError>> + Send>(
    threads: Option<Arc<HeavyThreads>>,
    pool: Arc<InstancePool>,
    call: impl FnOnce(Arc<InstancePool>) -> F + Send + 'static,
) -> Result<(), RunError> {
    let of_call = pool.clone();
    // The call can move to another task, which must continue the request's trace.
    let mut call = Scope::current().wrap(Box::pin(async move {
        let mut queue = Span::queue("cpu");
        let mut permit = of_call.module.grant().processors().first().await;
        if permit.is_none() {
            queue.discard();
        }
        drop(queue);
        let mut call = pin!(call(of_call.clone()));
        poll_fn(|cx| {
            let _first = permit.take();
            call.as_mut().poll(cx)
        })
        .await
    }));
    let Some(threads) = threads else { return call.await };
    let module = pool.module.grant().identity();
    let processors = pool.module.grant().processors();
    let ends = |ended| {
        processors.call_has_ended();
        if !processors.is_computing() {
            threads.short.note(module, now_ms());
        }
        ended
    };
    let moves = || processors.is_heavy() && threads.runtime(false).is_some();
    if let Some(ended) = poll_until(&mut call, moves).await {
        return ends(ended);
    }
    loop {
        let of_module = processors.clone();
        let short = threads.short.clone();
        let is_narrow = move || {
            of_module.is_computing()
                && !of_module.is_stalling()
                && short.are_expected_beside(module, now_ms())
        };
        let was_narrow = is_narrow();
        let Some(elsewhere) = threads.runtime(was_narrow) else { return call.await };
        let there = async move { poll_until(&mut call, || is_narrow() != was_narrow).await.ok_or(call) };
        call = match AbortOnDropHandle::new(elsewhere.spawn(there.in_current_span())).await {
            Ok(Ok(ended)) => return ends(ended),
            Ok(Err(call)) => call,
            Err(error) => return Err(RunError::Unavailable(error.to_string())),
        };
    }
}

/// None if the call `moves` to other threads before it has ended.
async fn poll_until<F: Future + Unpin>(call: &mut F, moves: impl Fn() -> bool) -> Option<F::Output> {
    poll_fn(move |cx| if moves() { Poll::Ready(None) } else { Pin::new(&mut *call).poll(cx).map(Some) }).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn room_is_left_for_a_moment_and_only_for_others() {
        let short = ShortCalls::default();
        assert!(!short.are_expected_beside(2, 0));
        short.note(1, 100);
        assert_eq!(
            [(1, 101), (2, 101), (2, 150)].map(|(module, now)| short.are_expected_beside(module, now)),
            [false, true, false]
        );
    }
}
