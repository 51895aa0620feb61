//! The trace context of the code that runs on this thread.
//!
//! A future carries its context, and makes it the thread's context during each poll. A guest runs inside the poll of its
//! request. So its host calls and log lines find the context without a parameter, on whichever thread the request runs.

use std::cell::RefCell;
use std::fmt;
use std::pin::Pin;
use std::task::Poll;

use http::HeaderValue;

use crate::is_on;

/// The id of a trace. It is displayed as 32 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TraceId(pub u128);

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// The ids that name a span to another process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpanRef {
    /// The span's trace.
    pub trace: TraceId,
    /// The span's own id.
    pub id: u64,
}

/// What a child span or an outbound request inherits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Context {
    pub(crate) span: SpanRef,
    pub(crate) is_sampled: bool,
    /// The caller's `tracestate` header. It is passed on, and only its entry `ot` is exported.
    pub(crate) state: Option<Box<HeaderValue>>,
}

thread_local! {
    static CURRENT: RefCell<Option<Context>> = const { RefCell::new(None) };
}

/// Reads the thread's context. There is none while tracing is off, or while the thread ends.
#[inline]
pub(crate) fn read_current<R>(read: impl FnOnce(&Context) -> Option<R>) -> Option<R> {
    if !is_on() {
        return None;
    }
    CURRENT.try_with(|current| current.borrow().as_ref().and_then(read)).ok().flatten()
}

/// The trace of the request that this thread works on, whether or not it is sampled.
#[must_use]
pub fn current_trace() -> Option<TraceId> {
    read_current(|context| Some(context.span.trace))
}

/// The span that this thread works in, if it is sampled.
#[must_use]
pub fn current_span() -> Option<SpanRef> {
    read_current(|context| context.is_sampled.then_some(context.span))
}

/// A saved context, for work that continues outside the poll in which it began.
#[derive(Debug, Default)]
pub struct Scope(pub(crate) Option<Context>);

impl Scope {
    /// Saves the thread's context.
    #[inline]
    #[must_use]
    pub fn current() -> Scope {
        Scope(read_current(|context| Some(context.clone())))
    }

    /// Runs a function in this context.
    #[inline]
    pub fn run<R>(&mut self, work: impl FnOnce() -> R) -> R {
        let _entered = self.0.is_some().then(|| Entered::new(&mut self.0));
        work()
    }

    /// Polls a future in this context.
    #[inline]
    pub fn wrap<F: Future + Unpin>(self, future: F) -> Scoped<F> {
        Scoped { scope: self, future }
    }
}

/// Holds the thread's previous context, and restores it even after a panic.
struct Entered<'a>(&'a mut Option<Context>);

impl<'a> Entered<'a> {
    fn new(context: &'a mut Option<Context>) -> Self {
        swap_current(context);
        Entered(context)
    }
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        swap_current(self.0);
    }
}

fn swap_current(context: &mut Option<Context>) {
    // This fails only while the thread ends.
    let _ = CURRENT.try_with(|current| std::mem::swap(&mut *current.borrow_mut(), context));
}

/// A future that is polled in a trace context.
#[derive(Debug)]
#[must_use = "a future does nothing unless it is awaited"]
pub struct Scoped<F> {
    scope: Scope,
    future: F,
}

impl<F: Future + Unpin> Future for Scoped<F> {
    type Output = F::Output;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut std::task::Context<'_>) -> Poll<F::Output> {
        let Scoped { scope, future } = self.get_mut();
        scope.run(|| Pin::new(future).poll(cx))
    }
}
