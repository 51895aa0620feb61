//! Keeps a request, so that another instance can receive it again.

use bytes::Bytes;
use http::Request;
use http::request::Parts;
use http_body::{Body, Frame};
use http_body_util::BodyExt;
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use wasmtime_wasi_http::{Error, WasiBody};

/// Bytes of a body that are kept. A request whose guest has read more cannot start again.
const MAX_BYTES: usize = 1 << 20;

pub(super) struct Replay {
    head: Parts,
    /// None if the request has no body.
    body: Option<Arc<Mutex<Recording>>>,
}

struct Recording {
    rest: WasiBody,
    /// What has been read of the body. None once that is too much, or not only data.
    read: Option<Vec<u8>>,
}

impl Replay {
    /// Returns the request for the first attempt too.
    pub(super) fn record(request: Request<WasiBody>) -> (Replay, Request<WasiBody>) {
        let (head, rest) = request.into_parts();
        let body =
            (!rest.is_end_stream()).then(|| Arc::new(Mutex::new(Recording { rest, read: Some(Vec::new()) })));
        let replay = Replay { head, body };
        let first = replay.request(Bytes::new());
        (replay, first)
    }

    /// The request from its beginning, if all that was read of it is kept.
    pub(super) fn again(&self) -> Option<Request<WasiBody>> {
        let read = self.body.as_ref().map_or(Some(Vec::new()), |body| body.lock().read.clone())?;
        Some(self.request(read.into()))
    }

    fn request(&self, first: Bytes) -> Request<WasiBody> {
        let body = self.body.clone().map(|recording| Replayed { first, recording }.boxed_unsync());
        Request::from_parts(self.head.clone(), body.unwrap_or_default())
    }
}

/// What an earlier attempt has read, followed by the rest.
struct Replayed {
    first: Bytes,
    recording: Arc<Mutex<Recording>>,
}

impl Body for Replayed {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        if !self.first.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut self.first)))));
        }
        let mut recording = self.recording.lock();
        let Some(frame) = ready!(Pin::new(&mut recording.rest).poll_frame(cx)) else {
            recording.rest = WasiBody::default();
            return Poll::Ready(None);
        };
        match (&mut recording.read, frame.as_ref().ok().and_then(Frame::data_ref)) {
            (Some(read), Some(data)) if read.len() + data.len() <= MAX_BYTES => read.extend_from_slice(data),
            (read, _) => *read = None,
        }
        Poll::Ready(Some(frame))
    }
}
