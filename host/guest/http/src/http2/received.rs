//! The body of a request in HTTP/2.
//!
//! h2 keeps what nobody has read as slices of its read buffers, and flow control counts only the slices: with one byte in each
//! buffer a window holds a hundred megabytes. So all that comes is copied out at once. The window opens when it is read.

use bytes::Bytes;
use h2::{Error, FlowControl, RecvStream};
use http::HeaderMap;
use http_body::{Body, Frame, SizeHint};
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tokio_util::task::AbortOnDropHandle;

/// The flow-control window: bytes of a body that a client may send before they are read.
pub(super) const WINDOW: u32 = 64 << 10;

pub(super) struct Received {
    inbox: Arc<Mutex<Inbox>>,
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
    /// None behind its end: it keeps all tables of its connection, and a guest may outlast that.
    window: Option<FlowControl>,
}

impl Received {
    pub(super) fn new(mut stream: RecvStream, announced: Option<u64>) -> Received {
        let window = (!stream.is_end_stream()).then(|| stream.flow_control().clone());
        let has_body = window.is_some();
        let inbox = Arc::new(Mutex::new(Inbox { window, ..Inbox::default() }));
        let copying = has_body.then(|| tokio::spawn(copy(stream, inbox.clone())));
        Received { inbox, announced, copying: copying.map(AbortOnDropHandle::new) }
    }
}

async fn copy(mut stream: RecvStream, inbox: Arc<Mutex<Inbox>>) {
    let deliver = |bytes: &[u8], end| {
        let mut inbox = inbox.lock();
        inbox.bytes.extend_from_slice(bytes);
        inbox.end = end;
        if inbox.end.is_some() {
            inbox.window = None;
        }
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

impl Body for Received {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let me = self.get_mut();
        me.announced = None;
        if me.is_end_stream() {
            return Poll::Ready(None);
        }
        let mut inbox = me.inbox.lock();
        if !inbox.bytes.is_empty() {
            let bytes = std::mem::take(&mut inbox.bytes);
            // A stream that has ended needs no window.
            let _ = inbox.window.as_mut().map(|window| window.release_capacity(bytes.len()));
            return Poll::Ready(Some(Ok(Frame::data(bytes.into()))));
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

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;

    pub(in crate::http2) fn frame(kind: u8, flags: u8, stream: u8, payload: &[u8]) -> Vec<u8> {
        let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
        [&length[1..], &[kind, flags, 0, 0, 0, stream], payload].concat()
    }

    /// The most memory that an unread body takes whose 200 small pieces come between large frames of no meaning.
    fn peak<B>(keep: impl FnOnce(RecvStream) -> B) -> u64 {
        let exchange = async {
            let (mut client, server) = tokio::io::duplex(16 << 10);
            // No settings, then POST http:///.
            let start = [
                b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".into(),
                frame(4, 0, 0, &[]),
                frame(1, 4, 1, &[0x83, 0x86, 0x84]),
            ];
            client.write_all(&start.concat()).await.unwrap();
            let mut server = h2::server::handshake(server).await.unwrap();
            let (request, _respond) = server.accept().await.unwrap().unwrap();
            let _unread = keep(request.into_body());
            tokio::spawn(async move { server.accept().await });
            let piece = [frame(0, 0, 1, &[0; 300]), frame(0xf0, 0, 0, &[0; 16_000])].concat();
            for _ in 0..200 {
                client.write_all(&piece).await.unwrap();
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        allocation_counter::measure(|| runtime.block_on(exchange)).bytes_max
    }

    #[test]
    fn an_unread_body_holds_its_bytes_and_not_the_buffers_they_came_in() {
        let ours = peak(|stream| Received::new(stream, None));
        let plain = peak(|stream| stream);
        assert!(ours < 400_000, "{ours} bytes");
        assert!(plain > 1_000_000, "h2 holds only {plain} bytes by itself: copying may be needless now");
    }
}
