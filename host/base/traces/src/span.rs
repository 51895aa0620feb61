//! Spans, and what may be recorded in them.
//!
//! An attribute is a number, a fixed word or a name that the operator chose. The one exception is the host of an outbound
//! request. A span never has a path, a query, a header, a key or an error message, because each can contain a user's data.

use std::borrow::Cow;
use std::time::SystemTime;

use http::{Method, Request, StatusCode};

use crate::context::{Context, Scope, Scoped, SpanRef, TraceId, read_current};
use crate::record::{Kind, Record, Value};
use crate::{exporter, headers, is_on};

/// The longest name in DNS.
const MAX_HOST: usize = 253;

/// The `error.type` of an HTTP span that ends before its response.
const CANCELLED: &str = "cancelled";

/// A timed step of a request, which ends when this is dropped. It does nothing unless its trace is sampled.
#[derive(Debug, Default)]
#[must_use = "a span ends when it is dropped"]
pub struct Span {
    context: Option<Context>,
    record: Option<Box<Record>>,
}

impl Span {
    /// Starts the span of an incoming request. It continues the trace of the `traceparent` header, or starts a new one.
    #[inline]
    pub fn server<B>(request: &Request<B>, module: Option<&str>) -> Span {
        if is_on() {
            Span::start_server(request.method(), request.headers(), module)
        } else {
            Span::default()
        }
    }

    fn start_server(method: &Method, headers: &http::HeaderMap, module: Option<&str>) -> Span {
        let caller = headers::extract(headers);
        let root = || SpanRef { trace: TraceId(exporter::new_trace_id()), id: 0 };
        let span = caller.as_ref().map_or_else(root, |caller| caller.span);
        let is_sampled = exporter::samples(span.trace, caller.as_ref().map(|caller| caller.is_sampled));
        let parent = Context { span, is_sampled, state: caller.and_then(|caller| caller.state) };
        let mut span = Span::start_http(parent, Kind::Server, method);
        if let (Some(record), Some(module)) = (&mut span.record, module) {
            record.name = format!("{} {module}", record.name).into();
            span.set_text("numax.module", || module.to_owned());
        }
        span
    }

    /// Starts the span of an outbound request, and adds `traceparent` to that request. Does nothing outside a trace.
    pub fn client<B>(request: &mut Request<B>) -> Span {
        let Some(parent) = Scope::current().0 else { return Span::default() };
        let mut span = Span::start_http(parent, Kind::Client, request.method());
        if let Some(context) = &span.context {
            headers::inject(context, request.headers_mut());
        }
        if let Some(host) = request.uri().host() {
            span.set_text("server.address", || format!("{host:.MAX_HOST$}"));
            let default = if request.uri().scheme_str() == Some("https") { 443 } else { 80 };
            span.set("server.port", request.uri().port_u16().unwrap_or(default));
        }
        span
    }

    fn start_http(parent: Context, kind: Kind, method: &Method) -> Span {
        const METHODS: [&str; 9] =
            ["GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"];
        // Any other method is text that a client or a guest chose.
        let method = METHODS.into_iter().find(|known| *known == method.as_str());
        let mut span = Span::start(parent, kind, method.unwrap_or("HTTP"));
        span.set_text("http.request.method", || method.unwrap_or("_OTHER"));
        span.fail(CANCELLED);
        span
    }

    /// Starts a child of the thread's current span.
    #[inline]
    pub fn child(name: &'static str) -> Span {
        let parent = read_current(|parent| parent.is_sampled.then(|| parent.clone()));
        parent.map_or_else(Span::default, |parent| Span::start(parent, Kind::Internal, name))
    }

    /// Starts the span of a wait for one of a module's resources.
    #[inline]
    pub fn queue(resource: &'static str) -> Span {
        let mut span = Span::child("queue");
        span.set_text("numax.queue", || resource);
        span
    }

    /// A span for finished work that a sampled span of another node caused. That span is its parent, and it links to it.
    pub fn caused_by(cause: SpanRef, name: &'static str, start: SystemTime, end: SystemTime) -> Span {
        let mut span =
            Span::start(Context { span: cause, is_sampled: is_on(), state: None }, Kind::Consumer, name);
        if let Some(record) = &mut span.record {
            (record.start, record.end, record.link) = (start, Some(end), Some(cause));
        }
        span
    }

    /// Starts the span of an attempt of a job. It links to the sampled span that enqueued the job, if there is one. It begins a
    /// trace of its own, because it can run days after that request.
    pub fn job(module: &str, queue: &str, cause: Option<SpanRef>) -> Span {
        if !is_on() {
            return Span::default();
        }
        let root = SpanRef { trace: TraceId(exporter::new_trace_id()), id: 0 };
        let is_sampled = exporter::samples(root.trace, cause.map(|_| true));
        let mut span = Span::start(Context { span: root, is_sampled, state: None }, Kind::Consumer, "job");
        if let Some(record) = &mut span.record {
            (record.name, record.link) = (format!("job {module}/{queue}").into(), cause);
        }
        span.set_text("numax.module", || module.to_owned());
        span.set_text("numax.job.queue", || queue.to_owned());
        span
    }

    fn start(parent: Context, kind: Kind, name: &'static str) -> Span {
        // An unsampled span is never exported, so the next service must refer to the caller's span instead.
        let is_skipped = !parent.is_sampled && parent.span.id != 0;
        let span =
            SpanRef { id: if is_skipped { parent.span.id } else { exporter::new_span_id() }, ..parent.span };
        let record = parent.is_sampled.then(|| {
            let parent = parent.span.id;
            let name = name.into();
            let start = SystemTime::now();
            Box::new(Record {
                span,
                parent,
                link: None,
                kind,
                name,
                start,
                end: None,
                attributes: Vec::new(),
                error: None,
            })
        });
        Span { context: Some(Context { span, ..parent }), record }
    }

    /// The span's ids, if it is sampled.
    #[inline]
    #[must_use]
    pub fn sampled(&self) -> Option<SpanRef> {
        self.record.as_ref().map(|record| record.span)
    }

    /// The span's context. Spans that start in it are children of this span, and log lines carry its trace id.
    #[inline]
    #[must_use]
    pub fn scope(&self) -> Scope {
        Scope(self.context.clone())
    }

    /// Polls a future in the span's [context](Span::scope).
    #[inline]
    pub fn wrap<F: Future + Unpin>(&self, future: F) -> Scoped<F> {
        self.scope().wrap(future)
    }

    /// Adds a numeric attribute.
    #[inline]
    pub fn set(&mut self, key: &'static str, number: impl TryInto<i64>) {
        if let Some(record) = &mut self.record {
            record.attributes.push((key, Value::Number(number.try_into().unwrap_or(i64::MAX))));
        }
    }

    /// Adds a text attribute, which must not come from a user's data.
    #[inline]
    pub fn set_text<T: Into<Cow<'static, str>>>(&mut self, key: &'static str, text: impl FnOnce() -> T) {
        if let Some(record) = &mut self.record {
            record.attributes.push((key, Value::Text(text().into())));
        }
    }

    /// Marks the span as failed. `kind` becomes its `error.type`.
    #[inline]
    pub fn fail(&mut self, kind: &'static str) {
        if let Some(record) = &mut self.record {
            record.error = Some(kind.into());
        }
    }

    /// Leaves the span out of its trace. It must have no children.
    #[inline]
    pub fn discard(&mut self) {
        self.record = None;
    }

    /// Ends the span, and marks it as failed if the result is an error.
    #[inline]
    pub fn end<T, E>(mut self, result: &Result<T, E>) {
        if result.is_err() {
            self.fail("failed");
        }
    }

    /// Ends an HTTP span. A 5xx status is a failure. For an outbound request a 4xx status is one too.
    #[inline]
    pub fn end_with_status(mut self, status: StatusCode) {
        self.set("http.response.status_code", status.as_u16());
        if let Some(record) = &mut self.record {
            let has_failed =
                status.is_server_error() || record.kind == Kind::Client && status.is_client_error();
            record.error = has_failed.then(|| status.as_str().to_owned().into());
        }
    }
}

impl Drop for Span {
    #[inline]
    fn drop(&mut self) {
        if let Some(record) = self.record.take() {
            exporter::export(*record, self.context.as_ref().and_then(|context| context.state.as_deref()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::{Poll, Waker};

    #[test]
    fn nothing_is_allocated_or_changed_while_tracing_is_off() {
        let parent = "00-0123456789abcdef0123456789abcdef-00000000000000c1-01";
        let incoming = Request::builder().header("traceparent", parent).body(()).unwrap();
        let mut outbound = Request::new(());
        let allocations = allocation_counter::measure(|| {
            let span = Span::server(&incoming, Some("app"));
            let work = std::pin::pin!(async {
                Span::queue("instance").set_text("numax.node", || "a".to_owned());
                Span::client(&mut outbound).end_with_status(StatusCode::NOT_FOUND);
                crate::current_trace()
            });
            let mut cx = std::task::Context::from_waker(Waker::noop());
            assert_eq!(std::pin::pin!(span.wrap(work)).poll(&mut cx), Poll::Ready(None));
        });
        assert_eq!((allocations.count_total, outbound.headers().len()), (0, 0));
    }
}
