//! Runs wasmtime's event loop, and commits whenever the instance is idle.

use super::jobs::Job;
use crate::gate::Progress;
use crate::instance::Data;
use futures_util::future::BoxFuture;
use futures_util::task::AtomicWaker;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::{Context, Poll, Wake, Waker};
use tokio::sync::oneshot;
use wasmtime::component::{Accessor, AccessorTask};
use wasmtime::error::Context as _;
use wasmtime::{Result, Store};

/// How often the event loop is polled in a row while it wakes itself. A short request then needs no trip through the
/// scheduler, and a guest that only yields still gives way.
const MAX_POLLS: usize = 16;

/// Runs `call` in the store's event loop until it returns. Its last turn is left open.
///
/// # Errors
/// A trap, a failed commit, or the error of `call`. The store must then be dropped.
pub(crate) async fn drive<R, F>(store: &mut Store<Data>, call: F) -> Result<R>
where
    R: Send + 'static,
    F: for<'a> FnOnce(&'a Accessor<Data>) -> BoxFuture<'a, Result<R>> + Send + 'static,
{
    let progress = store.data().session.gate().progress().context("the policy is not for WASI 0.3")?.clone();
    let idle = IdleDetector::new(progress);
    // A spawned task survives the exits from the event loop.
    let (sender, mut result) = oneshot::channel();
    store.spawn(Task(call, sender))?;
    loop {
        // wasmtime polls this closure only between two work items, so never in the middle of guest code.
        let events = store.run_concurrent(async |accessor| {
            poll_fn(|_| accessor.with(|mut store| next_event(store.data_mut(), &idle, &mut result))).await
        });
        let event = idle.watch(events).await?;
        let data = store.data_mut();
        match event {
            Event::Job(job) => job.run(data).await?,
            Event::Idle => {
                data.session.forbid_requests_under_lock()?;
                data.session
                    .forbid_under_lock("waited for a timer, a body or a response", "an await of WASI 0.3")?;
                data.session.commit().await?;
            }
            Event::Done(value) => return Ok(value),
        }
    }
}

/// Why the driver leaves the event loop.
enum Event<R> {
    Job(Job),
    Idle,
    Done(R),
}

/// It registers no waker. All that it looks at changes inside the event loop, which then polls it again.
fn next_event<R>(data: &mut Data, idle: &IdleDetector, result: &mut oneshot::Receiver<R>) -> Poll<Event<R>> {
    let is_idle = idle.between_work_items();
    let jobs = &mut data.concurrent.jobs;
    if let Some(job) = jobs.start_next() {
        Poll::Ready(Event::Job(job))
    } else if let Ok(value) = result.try_recv() {
        Poll::Ready(Event::Done(value))
    } else if is_idle && !jobs.is_busy() {
        Poll::Ready(Event::Idle)
    } else {
        Poll::Pending
    }
}

struct Task<F, R>(F, oneshot::Sender<R>);

impl<R, F> AccessorTask<Data> for Task<F, R>
where
    R: Send + 'static,
    F: for<'a> FnOnce(&'a Accessor<Data>) -> BoxFuture<'a, Result<R>> + Send + 'static,
{
    async fn run(self, accessor: &Accessor<Data>) -> Result<()> {
        let Task(call, sender) = self;
        // The receiver is gone only if the call was cancelled.
        let _ = sender.send(call(accessor).await?);
        Ok(())
    }
}

/// Finds out why the event loop has returned `Pending`.
///
/// - If guest code has run since the last work item, the guest is preempted or inside a numax call.
/// - If the loop has woken itself, a task has yielded. That must not end the turn, because wit-bindgen's executor yields
///   at most awaits, also at those of the key-value store.
/// - Otherwise every task waits for something outside, and the instance is idle.
struct IdleDetector {
    progress: Arc<Progress>,
    /// The guest's steps at the end of the last work item.
    steps: AtomicU64,
    /// Set for the poll that makes the loop return.
    is_idle: AtomicBool,
    signal: Arc<Signal>,
}

impl IdleDetector {
    fn new(progress: Arc<Progress>) -> IdleDetector {
        IdleDetector { progress, steps: 0.into(), is_idle: false.into(), signal: Arc::default() }
    }

    /// Called from inside the event loop. Returns whether the instance is idle.
    fn between_work_items(&self) -> bool {
        let steps = self.progress.steps();
        let has_run = self.steps.swap(steps, Relaxed) != steps;
        self.is_idle.swap(false, Relaxed) && !has_run
    }

    async fn watch<F: Future>(&self, events: F) -> F::Output {
        let mut events = pin!(events);
        let waker = Waker::from(self.signal.clone());
        poll_fn(|cx| {
            let result = self.poll(events.as_mut(), &mut Context::from_waker(&waker));
            if result.is_pending() {
                self.signal.task.register(cx.waker());
                if self.is_runnable() {
                    cx.waker().wake_by_ref();
                }
            }
            result
        })
        .await
    }

    fn poll<F: Future>(&self, mut events: Pin<&mut F>, cx: &mut Context<'_>) -> Poll<F::Output> {
        for _ in 0..MAX_POLLS {
            self.signal.is_woken.store(false, SeqCst);
            if let ready @ Poll::Ready(_) = events.as_mut().poll(cx) {
                return ready;
            }
            let steps = self.progress.steps();
            if steps != self.steps.load(Relaxed) || !tokio::task::coop::has_budget_remaining() {
                break;
            }
            if !self.signal.is_woken.load(SeqCst) {
                if self.progress.is_committed(steps) {
                    break;
                }
                self.is_idle.store(true, Relaxed);
                let result = events.as_mut().poll(cx);
                self.is_idle.store(false, Relaxed);
                return result;
            }
        }
        Poll::Pending
    }

    /// A task without tokio's budget gets `Pending` from channels that are ready.
    fn is_runnable(&self) -> bool {
        self.signal.is_woken.load(SeqCst) || !tokio::task::coop::has_budget_remaining()
    }
}

/// The waker of the event loop.
#[derive(Default)]
struct Signal {
    is_woken: AtomicBool,
    task: AtomicWaker,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, SeqCst);
        self.task.wake();
    }
}
