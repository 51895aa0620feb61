//! HTTP/1, on hyper.

use super::abortive::LastRequest;
use super::connections::Connection;
use super::paced::{Pace, Rounds};
use super::request::{Worker, content_length};
use super::scheduled::Scheduled;
use bytes::Bytes;
use http::header::CONNECTION;
use http::{HeaderValue, Request, Version};
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;

pub(super) async fn serve(
    worker: &Worker,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    connection: &Arc<Connection>,
    rounds: &Arc<Rounds>,
    pace: &Pace,
    last: &LastRequest,
    stop: &CancellationToken,
) -> hyper::Result<()> {
    let client = connection.asker().client();
    let mut builder = Builder::new();
    builder
        .timer(TokioTimer::new())
        .header_read_timeout(worker.config.slow_timeout)
        .max_headers(worker.config.max_headers)
        .max_buf_size(worker.config.max_head);
    let (reads_large_head, is_shared) =
        (|| pace.may_hold_input() && !connection.has_request(), &AtomicBool::new(false));
    let service = service_fn(move |request: Request<Incoming>| {
        let (version, length) = (request.version(), request.body().size_hint().exact());
        last.is_http_10.store(version == Version::HTTP_10, Relaxed);
        last.has_body.store(length != Some(0), Relaxed);
        let (busy, price) = (connection.begin(), pace.set_chunked(length.is_none()));
        async move {
            rounds.next_for_request(busy.follows_another()).await;
            worker.scheduler.pay(client, price).await;
            let ended = (length != Some(0)).then(Arc::default);
            let (request, begun) =
                (request.map(|body| Upload { body, ended: ended.clone() }), AtomicBool::new(false));
            let mut answer = {
                let mut answer = pin!(worker.answer(request, &busy));
                let answer = pin!(poll_fn(|cx| {
                    begun.store(true, Relaxed);
                    answer.as_mut().poll(cx)
                }));
                // A large head is taken apart again when its request begins.
                let is_dear = || pace.is_bulky() && !begun.load(Relaxed) && !is_shared.load(Relaxed);
                worker.scheduler.share(client, is_dear, answer).await
            };
            // If a body ends after its answer, hyper takes the next request before it has flushed that: heads would pile up in it.
            if ended.is_some_and(|ended| !ended.load(Relaxed)) || busy.is_on_closing_socket() {
                answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                // Or hyper would turn it into `keep-alive` for HTTP/1.0.
                *answer.version_mut() = version;
            }
            let length = content_length(answer.headers());
            Ok::<_, Infallible>(answer.map(|body| busy.answer(body, length)))
        }
    });
    let reads = worker.certificate.is_some().then(|| worker.scheduler.ticket(client));
    let stream = Scheduled { stream, reads, is_shared, shares: reads_large_head };
    let mut serving = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let (mut stopped, mut ending) = (pin!(stop.cancelled()), false);
    let polling = pin!(poll_fn(|cx| {
        if !ending && stopped.as_mut().poll(cx).is_ready() {
            ending = true;
            serving.as_mut().graceful_shutdown();
        }
        is_shared.store(reads_large_head(), Relaxed);
        connection.polled();
        serving.as_mut().poll(cx)
    }));
    worker.scheduler.share(client, reads_large_head, polling).await
}

/// A request's body that tells when it has been read to its end, unless it is empty. One with trailers never does, so its connection ends.
struct Upload {
    body: Incoming,
    ended: Option<Arc<AtomicBool>>,
}

impl super::body::Incoming for Upload {}

impl Body for Upload {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx)).transpose()?;
        // Behind a bare line feed hyper takes the next head for trailers, and would take that one's body for a request.
        self.ended.take_if(|_| frame.as_ref().is_some_and(Frame::is_trailers));
        if let Some(ended) = &self.ended
            && (self.body.is_end_stream() || frame.is_none())
        {
            ended.store(true, Relaxed);
        }
        Poll::Ready(frame.map(Ok))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
