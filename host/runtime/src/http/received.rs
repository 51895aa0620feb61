//! The body of a request in HTTP/2.
//!
//! h2 keeps what nobody has read as slices of its read buffers, and flow control counts only the slices: with one byte in each
//! buffer a window holds a hundred megabytes. So all that comes is copied out at once. The window opens when it is read.

use super::body::Incoming;
use bytes::Bytes;
use h2::{Error, FlowControl, RecvStream};
use http::HeaderMap;
use http_body::{Body, Frame, SizeHint};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use tokio_util::task::AbortOnDropHandle;

pub(super) struct Received {
    inbox: Arc<Mutex<Inbox>>,
    window: FlowControl,
    /// Its length, until it is first read.
    announced: Option<u64>,
    /// None behind its end.
    copying: Option<AbortOnDropHandle<()>>,
}

#[derive(Default)]
struct Inbox {
    bytes: Vec<u8>,
    /// With its trailers.
    end: Option<Result<Option<HeaderMap>, Error>>,
    reader: Option<Waker>,
}

impl Received {
    pub(super) fn new(mut stream: RecvStream, announced: Option<u64>) -> Received {
        let (inbox, window) = (Arc::<Mutex<Inbox>>::default(), stream.flow_control().clone());
        let copying = (!stream.is_end_stream()).then(|| tokio::spawn(copy(stream, inbox.clone())));
        Received { inbox, window, announced, copying: copying.map(AbortOnDropHandle::new) }
    }
}

async fn copy(mut stream: RecvStream, inbox: Arc<Mutex<Inbox>>) {
    let deliver = |bytes: &[u8], end| {
        let mut inbox = inbox.lock().unwrap_or_else(PoisonError::into_inner);
        inbox.bytes.extend_from_slice(bytes);
        inbox.end = end;
        if let Some(reader) = inbox.reader.take() {
            reader.wake();
        }
    };
    let end = loop {
        match stream.data().await {
            Some(Ok(bytes)) => deliver(&bytes, None),
            Some(Err(error)) => break Err(error),
            None => break stream.trailers().await,
        }
    };
    deliver(&[], Some(end));
}

impl Incoming for Received {}

impl Body for Received {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let me = self.get_mut();
        me.announced = None;
        if me.is_end_stream() {
            return Poll::Ready(None);
        }
        let mut inbox = me.inbox.lock().unwrap_or_else(PoisonError::into_inner);
        if !inbox.bytes.is_empty() {
            // A stream that has ended needs no window.
            let _ = me.window.release_capacity(inbox.bytes.len());
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut inbox.bytes).into()))));
        }
        let Some(end) = inbox.end.take() else {
            inbox.reader = Some(cx.waker().clone());
            return Poll::Pending;
        };
        me.copying = None;
        Poll::Ready(end.map(|trailers| trailers.map(Frame::trailers)).transpose())
    }

    fn is_end_stream(&self) -> bool {
        self.copying.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        self.announced.map(SizeHint::with_exact).unwrap_or_default()
    }
}
