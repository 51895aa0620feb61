//! Bodies on their way through the server.

use super::config::HttpConfig;
use super::connections::Silence;
use super::kept::Holding;
use super::slow::TimedBody;
use crate::turn::Gate;
use bytes::{Bytes, BytesMut};
use http::Request;
use http_body::{Body, Frame, SizeHint};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use wasmtime_wasi_http::{Error, WasiBody};

/// A request's body as either version of HTTP gives it.
pub(super) trait Incoming:
    Body<Data = Bytes, Error: std::error::Error + Send + Sync> + Send + Sync + Unpin + 'static
{
}

/// How many times `http.timeout` an upload can take, and wait for its siblings. By default that is enough for 300 MB at a megabit a second.
pub(super) const ROUNDS: u32 = 20;

/// Marks a request whose body had not all arrived when it was [`begun`], and counts the bytes that come later.
#[derive(Clone, Default)]
pub(super) struct Unfinished(Arc<AtomicU64>);

/// Returns when a guest has had its time to answer. That begins anew while its `body` comes with a byte for each millisecond: the uploads
/// that share a line would else all fail together.
pub(super) async fn late(time: Duration, body: Option<Unfinished>) {
    for _ in 0..ROUNDS {
        tokio::time::sleep(time).await;
        if body.as_ref().is_none_or(|body| u128::from(body.0.swap(0, Relaxed)) <= time.as_millis()) {
            return;
        }
    }
}

/// A request once enough of its body is there for a guest to begin. That ends with an error when it is too long, and when its client is
/// too slow.
pub(super) async fn begun(
    request: Request<impl Incoming>,
    config: &HttpConfig,
    silence: Silence,
) -> Result<Request<WasiBody>, Error> {
    if request.body().is_end_stream() {
        return Ok(request.map(|_| WasiBody::default()));
    }
    let (mut head, body) = request.into_parts();
    let (mut rest, mut first, mut trailers) = (Some(limited(body, config, silence)), BytesMut::new(), None);
    while first.len() < config.first_body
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
    let rest = rest.map(|rest| (rest, head.extensions.get_or_insert_default::<Unfinished>().clone()));
    let first = (!first.is_empty()).then(|| Frame::data(first.freeze()));
    Ok(Request::from_parts(head, Begun { first, trailers, rest, holding }.boxed_unsync()))
}

fn limited(body: impl Incoming, config: &HttpConfig, silence: Silence) -> WasiBody {
    let too_long = u64::try_from(config.max_body).ok();
    let limited =
        Limited::new(body, config.max_body).map_err(move |e| match e.downcast::<LengthLimitError>() {
            Ok(_) => Error::HttpRequestBodySize(too_long),
            Err(e) => match e.downcast::<hyper::Error>() {
                Ok(e) => Error::Hyper(*e),
                Err(e) => Error::InternalError(Some(e.to_string())),
            },
        });
    TimedBody::new(limited, config, silence).boxed_unsync()
}

/// A body whose beginning is here already.
struct Begun {
    first: Option<Frame<Bytes>>,
    /// If they have come already.
    trailers: Option<Frame<Bytes>>,
    rest: Option<(WasiBody, Unfinished)>,
    holding: Holding,
}

impl Body for Begun {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let frame = match (self.first.take().or_else(|| self.trailers.take()), &mut self.rest) {
            (None, Some((rest, Unfinished(count)))) => {
                ready!(Pin::new(rest).poll_frame(cx)).inspect(|frame| {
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
/// and the guest's run is stopped: its open turn is rolled back.
pub(super) struct Running {
    pub(super) guest: AbortHandle,
    /// Told when the answer is over.
    pub(super) over: Arc<Notify>,
    pub(super) ended: bool,
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.ended {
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
