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
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Instant;
use tokio::runtime::{Builder, Runtime};
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument as _;

/// One for each processor, from when they are first needed.
#[derive(Default)]
pub(super) struct HeavyThreads {
    runtime: OnceLock<Runtime>,
    /// A start that has failed for lack of files is tried again.
    starts: Seldom,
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
    let of_call = site.clone();
    let mut call = Box::pin(async move {
        let mut permit = of_call.module.grant().processors().first(asker.client()).await;
        let mut call = pin!(call(of_call.clone(), asker));
        poll_fn(|cx| {
            let _first = permit.take();
            call.as_mut().poll(cx)
        })
        .await
    });
    let here = poll_fn(|cx| {
        let threads = threads.as_deref().filter(|_| site.module.grant().processors().is_heavy());
        match threads.and_then(HeavyThreads::runtime) {
            Some(elsewhere) => Poll::Ready(Err(elsewhere)),
            None => call.as_mut().poll(cx).map(Ok),
        }
    });
    match here.await {
        Ok(ended) => ended,
        Err(elsewhere) => AbortOnDropHandle::new(elsewhere.spawn(call.in_current_span()))
            .await
            .map_err(|e| RunError::Unavailable(e.to_string()))?,
    }
}
