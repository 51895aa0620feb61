//! Request and response bodies between the server and a guest.

use super::kept::Holding;
use crate::gate::Gate;
use crate::session::claims::FirstClaim;
use bytes::{Bytes, BytesMut};
use http::Request;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use numax_http::{BodyError, RequestBody};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use wasmtime_wasi_http::{Error, WasiBody};

/// How many times `http.timeout` a slow upload can take.
const MAX_TIMEOUTS: u32 = 20;

/// Kilobytes a second at which an upload may go on after that. The limit of its body then bounds its time.
const SUSTAINED_RATE: u128 = 32;

/// Counts the bytes of a request body that arrive after [`buffer_start`].
#[derive(Clone, Default)]
pub(super) struct UploadProgress(Arc<AtomicU64>);

/// Returns when a guest has had its time to respond. The time restarts while the request body arrives at over 1 kB/s,
/// and later at over [`SUSTAINED_RATE`].
pub(super) async fn guest_timeout(time: Duration, body: Option<UploadProgress>) {
    for timeouts in 1.. {
        tokio::time::sleep(time).await;
        let least = time.as_millis() * if timeouts < MAX_TIMEOUTS { 1 } else { SUSTAINED_RATE };
        if body.as_ref().is_none_or(|body| u128::from(body.0.swap(0, Relaxed)) <= least) {
            return;
        }
    }
}

/// What [`buffer_start`] knows of a body. An empty body needs no mark, which saves most requests an allocation.
#[derive(Clone)]
enum Arrival {
    /// All of it, without trailers.
    Complete(Bytes),
    /// `http.first_body` is 0, so even an empty body counts as a stream.
    Unbuffered,
}

/// The body of a request, if all of it has arrived.
pub(super) fn complete_body(request: &Request<WasiBody>) -> Option<Bytes> {
    match request.extensions().get() {
        Some(Arrival::Complete(body)) => Some(body.clone()),
        Some(Arrival::Unbuffered) => None,
        None => request.body().is_end_stream().then(Bytes::new),
    }
}

/// Waits until `length` bytes of the body, or all of it, have arrived.
pub(super) async fn buffer_start(
    mut request: Request<RequestBody>,
    length: usize,
) -> Result<Request<WasiBody>, BodyError> {
    if length == 0 {
        request.extensions_mut().insert(Arrival::Unbuffered);
    }
    if request.body().is_end_stream() {
        return Ok(request.map(|_| WasiBody::default()));
    }
    let (mut head, body) = request.into_parts();
    let mut rest = Some(body);
    let mut first = BytesMut::new();
    let mut trailers = None;
    while first.len() < length
        && let Some(body) = &mut rest
    {
        match body.frame().await.transpose()?.map(Frame::into_data) {
            Some(Ok(data)) => first.extend_from_slice(&data),
            end => (trailers, rest) = (end.and_then(Result::err), None),
        }
    }
    let (holding, footprint) = match (&rest, &trailers) {
        (None, None) => Holding::of(first.capacity()),
        // Its connection cannot go on while the rest is neither read nor dropped, and trailers go where nobody counts them.
        _ => Holding::of(usize::MAX),
    };
    head.extensions.insert(footprint);
    let first = first.freeze();
    if rest.is_none() && trailers.is_none() {
        head.extensions.insert(Arrival::Complete(first.clone()));
    }
    let rest = rest.map(|rest| (rest, head.extensions.get_or_insert_default::<UploadProgress>().clone()));
    let first = (!first.is_empty()).then(|| Frame::data(first));
    Ok(Request::from_parts(head, Buffered { first, trailers, rest, holding }.boxed_unsync()))
}

fn to_wasi(error: BodyError) -> Error {
    match error {
        BodyError::TooLarge(limit) => Error::HttpRequestBodySize(Some(limit as u64)),
        BodyError::Timeout => Error::ConnectionReadTimeout,
        BodyError::Http1(error) => Error::Hyper(error),
        BodyError::Http2(error) => Error::InternalError(Some(error.to_string())),
    }
}

/// A body whose beginning is here already.
struct Buffered {
    first: Option<Frame<Bytes>>,
    /// If they have come already.
    trailers: Option<Frame<Bytes>>,
    rest: Option<(RequestBody, UploadProgress)>,
    holding: Holding,
}

impl Body for Buffered {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let frame = match (self.first.take().or_else(|| self.trailers.take()), &mut self.rest) {
            (None, Some((rest, UploadProgress(count)))) => {
                ready!(Pin::new(rest).poll_frame(cx).map_err(to_wasi)).inspect(|frame| {
                    let data = frame.as_ref().ok().and_then(Frame::data_ref);
                    count.fetch_add(data.map_or(0, |data| data.len() as u64), Relaxed);
                })
            }
            (here, _) => here.map(Ok),
        };
        self.holding.had_trailers |= matches!(&frame, Some(Ok(frame)) if frame.is_trailers());
        Poll::Ready(frame)
    }
}

/// A guest that goes on after it has given its response. When this is dropped before the answer's end, the client has left,
/// and the guest's run is stopped: its open turn is rolled back. A guest that has called `claim` continues instead.
pub(super) struct Running {
    pub(super) guest: AbortHandle,
    /// Told when the answer is over.
    pub(super) over: Arc<Notify>,
    pub(super) ended: bool,
    pub(super) first_claim: Option<FirstClaim>,
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.ended || self.first_claim.as_ref().and_then(FirstClaim::time).is_some() {
            self.over.notify_one();
        } else {
            self.guest.abort();
        }
    }
}

/// The body of a response whose guest is still running. It has not ended either when the log has failed under what the guest
/// wrote.
pub(super) struct Watched {
    inner: WasiBody,
    running: Running,
    gate: Arc<Gate>,
    /// Bytes of the announced length that are still to come.
    left: Option<u64>,
}

impl Watched {
    /// Watches a body of which `length` bytes were announced, if any were.
    pub(super) fn wrap(
        inner: WasiBody,
        mut running: Running,
        gate: Arc<Gate>,
        length: Option<u64>,
    ) -> WasiBody {
        running.ended = length == Some(0);
        Watched { inner, running, gate, left: length }.boxed_unsync()
    }
}

impl Body for Watched {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let me = self.get_mut();
        let frame = ready!(Pin::new(&mut me.inner).poll_frame(cx));
        match &frame {
            // The server stops asking after the announced length or the trailers, and then drops the body.
            Some(Ok(frame)) => {
                me.running.ended |= frame.is_trailers();
                if let (Some(left), Some(data)) = (&mut me.left, frame.data_ref()) {
                    *left = left.saturating_sub(u64::try_from(data.len()).unwrap_or(u64::MAX));
                    me.running.ended |= *left == 0;
                }
            }
            // A body may be cut because the guest is at its end anyway, and then it may end.
            Some(Err(_)) => me.running.ended = !me.gate.failed(),
            None => me.running.ended = true,
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
