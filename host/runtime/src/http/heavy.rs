//! Threads for modules that compute much.
//!
//! A guest yields only at a tick, so on a worker each slice of a long call adds milliseconds to the requests of its
//! neighbours. On another thread the system interrupts it for them. The way there and back would double the cost of a short
//! call, so only the calls of a module go there that has had a long one lately.

use super::connections::Asker;
use super::site::Site;
use crate::error::RunError;
use numax_replica::Seldom;
use std::future::poll_fn;
use std::pin::pin;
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

/// One for each processor, from when they are first needed.
#[derive(Default)]
pub(super) struct HeavyThreads {
    runtime: OnceLock<Runtime>,
    /// A start that has failed for lack of files is tried again.
    starts: Seldom,
    short: Arc<ShortCalls>,
}

impl HeavyThreads {
    fn runtime(&self) -> Option<&Runtime> {
        let start = || {
            let mut threads = Builder::new_multi_thread();
            // One module's stalls, and its work on other threads, can take twice as many as there are processors.
            let processors = std::thread::available_parallelism().map_or(1, usize::from);
            let started = threads
                .thread_name("numax-heavy")
                .max_blocking_threads(super::config::READERS + 8 * processors)
                .enable_all()
                .build();
            started.inspect_err(|error| tracing::warn!(%error, "long calls get no threads of their own")).ok()
        };
        if self.runtime.get().is_none() && self.starts.due(Instant::now()).is_some() {
            self.runtime.set(start()?).unwrap_or_else(Runtime::shutdown_background);
        }
        self.runtime.get()
    }
}

impl Drop for HeavyThreads {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs a call of a module when it is its time to begin: here, until the module turns out to be heavy.
pub(super) async fn schedule<F: Future<Output = Result<(), RunError>> + Send>(
    threads: Option<Arc<HeavyThreads>>,
    site: Arc<Site>,
    asker: Asker,
    call: impl FnOnce(Arc<Site>, Asker) -> F + Send + 'static,
) -> Result<(), RunError> {
    let (of_call, client) = (site.clone(), asker.client());
    let mut call = Box::pin(async move {
        let mut permit = of_call.module.grant().processors().first(client).await;
        let mut call = pin!(call(of_call.clone(), asker));
        poll_fn(|cx| {
            let _first = permit.take();
            call.as_mut().poll(cx)
        })
        .await
    });
    let Some(threads) = threads else { return call.await };
    let (module, processors) = (site.module.grant().identity(), site.module.grant().processors());
    let here = poll_fn(|cx| match processors.is_heavy().then(|| threads.runtime()).flatten() {
        Some(elsewhere) => Poll::Ready(Err(elsewhere)),
        None => call.as_mut().poll(cx).map(Ok),
    });
    let elsewhere = match here.await {
        Ok(ended) => {
            threads.short.note(module, now_ms());
            return ended;
        }
        Err(elsewhere) => elsewhere,
    };
    let (processors, short) = (processors.clone(), threads.short.clone());
    let call = async move {
        processors.leaving_room(client, || short.are_expected_beside(module, now_ms()), call).await
    };
    AbortOnDropHandle::new(elsewhere.spawn(call.in_current_span()))
        .await
        .map_err(|e| RunError::Unavailable(e.to_string()))?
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
