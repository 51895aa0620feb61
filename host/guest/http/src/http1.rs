//! HTTP/1, on hyper.

use crate::body::RequestBody;
use crate::config::Config;
use crate::connection::{Connection, Exchange, now};
use crate::handler::Handler;
use crate::headers::content_length;
use crate::held::encode_head;
use crate::socket::Socket;
use crate::worker::Worker;
use bytes::Bytes;
use http::header::CONNECTION;
use http::{HeaderValue, Request, Version};
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use std::convert::Infallible;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, copy, sink};
use tokio::time::{sleep, timeout};

/// How long input is discarded after the last response. A close with unread input is a reset, which can cut that response off.
const DISCARD_TIME: Duration = Duration::from_secs(2);

/// The shortest interval between two checks of the header and keep-alive timeouts.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn serve<H: Handler>(
    worker: &Worker<H>,
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    socket: &Arc<Socket>,
    peer: SocketAddr,
) -> hyper::Result<()> {
    let config = &worker.shared.config;
    let connection = socket.connection();
    let had_body = &AtomicBool::new(false);
    let served_in_this_poll = &AtomicBool::new(false);
    let taken_over = &Mutex::new(None);
    let taken_over = move || taken_over.lock();
    let service = service_fn(move |request: Request<Incoming>| {
        let version = request.version();
        let has_body = !request.body().is_end_stream();
        socket.is_http_10.store(version == Version::HTTP_10, Relaxed);
        had_body.store(has_body, Relaxed);
        let mut exchange = connection.begin_request();
        async move {
            // Other connections run between pipelined requests.
            while served_in_this_poll.swap(true, Relaxed) {
                tokio::task::yield_now().await;
            }
            let is_read = has_body.then(Arc::default);
            let request = request
                .map(|body| RequestBody::new(Upload { body, is_read: is_read.clone() }, config, connection));
            let mut response = worker.handle(request, peer, &exchange).await;
            if let Some(takeover) = exchange.takeover() {
                *taken_over() = Some((encode_head(&response.into_parts().0), takeover));
                return std::future::pending().await;
            }
            // If a body ends after its response, hyper takes the next request without a flush, and responses pile up in memory.
            if is_read.is_some_and(|is_read| !is_read.load(Relaxed)) || exchange.is_last() {
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                // Otherwise hyper changes the header to `keep-alive` for HTTP/1.0.
                *response.version_mut() = version;
            }
            let length = content_length(response.headers()).or(response.body().size_hint().exact());
            let left = length.filter(|length| *length > 0);
            Ok::<_, Infallible>(response.map(|body| ResponseBody { body, left, _exchange: exchange }))
        }
    });
    let mut builder = Builder::new();
    builder
        .header_read_timeout(None)
        .keep_alive(!config.keep_alive_timeout.is_zero())
        .max_headers(config.max_headers)
        .max_buf_size(config.max_head);
    connection.head_started.set(now());
    let result = {
        let mut serving = builder.serve_connection(TokioIo::new(stream), service);
        let mut timed_out = pin!(next_request_timeout(connection, config));
        let mut stopped = pin!(socket.stop.cancelled());
        let mut is_stopping = false;
        let result = poll_fn(|cx| {
            if !is_stopping && stopped.as_mut().poll(cx).is_ready() {
                is_stopping = true;
                Pin::new(&mut serving).graceful_shutdown();
            }
            served_in_this_poll.store(false, Relaxed);
            match Pin::new(&mut serving).poll(cx) {
                Poll::Pending if taken_over().is_some() => Poll::Ready(None),
                Poll::Pending => timed_out.as_mut().poll(cx).map(|()| None),
                Poll::Ready(result) => Poll::Ready(Some(result)),
            }
        })
        .await;
        let held = taken_over().take();
        if let Some((head, takeover)) = held {
            let stream = Box::new(serving.into_parts().io.into_inner());
            worker.shared.held.serve(socket, stream, head, takeover).await;
        }
        result
    };
    let Some(result) = result else { return Ok(()) };
    let has_responded = result.as_ref().err().is_none_or(hyper::Error::is_parse);
    if has_responded && (had_body.load(Relaxed) || socket.discard_input()) {
        socket.stop.run_until_cancelled(timeout(DISCARD_TIME, copy(&mut socket.io(), &mut sink()))).await;
    }
    result
}

/// Returns when the next request does not begin, or its headers do not end, in time. hyper has only one timeout for both.
async fn next_request_timeout(connection: &Connection, config: &Config) {
    // A deadline that is set during a sleep of this length lies after its end, so requests need not reset the timer.
    let interval = config.slow_timeout.min(config.keep_alive_timeout).max(MIN_CHECK_INTERVAL);
    loop {
        let deadline = match (connection.head_started.get(), connection.last_active.get()) {
            (Some(start), _) => start.saturating_add(config.slow_timeout),
            (None, Some(end)) if !connection.owes_response() => end.saturating_add(config.keep_alive_timeout),
            _ => Duration::MAX,
        };
        let Some(left) = deadline.checked_sub(now()) else { return };
        sleep(left.min(interval)).await;
    }
}

/// A request body that reports when it has been read to its end. A body with trailers never does, so its connection closes.
struct Upload {
    body: Incoming,
    is_read: Option<Arc<AtomicBool>>,
}

impl Body for Upload {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx)).transpose()?;
        // After a bare line feed hyper parses the next request's headers as trailers, and that request's body as a request.
        self.is_read.take_if(|_| frame.as_ref().is_some_and(Frame::is_trailers));
        if let Some(is_read) = &self.is_read
            && (self.body.is_end_stream() || frame.is_none())
        {
            is_read.store(true, Relaxed);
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

/// A response body that ends its exchange when hyper drops it.
struct ResponseBody<B> {
    body: B,
    /// Announced bytes still to come. hyper drops a body before the last flush only if the body reports its end.
    left: Option<u64>,
    _exchange: Exchange,
}

impl<B: Body<Data = Bytes> + Unpin> Body for ResponseBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        if let (Poll::Ready(Some(Ok(frame))), Some(left)) = (&polled, &mut self.left) {
            *left = left.saturating_sub(frame.data_ref().map_or(0, |data| data.len() as u64));
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.left == Some(0) || self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
