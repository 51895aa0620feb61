//! An accepted socket, and how it ends: closed if the client has received everything, reset otherwise.

use crate::buffers::Growth;
use crate::clock::earned;
use crate::connection::{Connection, Direction, now};
use crate::connections::{Registration, Slot};
use parking_lot::Mutex;
use socket2::SockRef;
use std::future::poll_fn;
use std::io::{IoSlice, Result};
use std::net::Shutdown;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

/// Bytes that the kernel accepts beyond the client's receive window.
const MAX_UNSENT: u32 = 128 << 10;

/// A TCP stream with its slot. The protocol and the connection's task share it, so hyper can take it over for an upgrade.
pub(crate) struct Socket {
    stream: Mutex<TcpStream>,
    send_buffer: Growth,
    /// Cancelled when the server shuts down.
    pub(crate) stop: CancellationToken,
    /// Whether the latest request used HTTP/1.0.
    pub(crate) is_http_10: AtomicBool,
    pub(crate) is_http_2: AtomicBool,
    registration: Registration,
    slot: Mutex<Slot>,
}

impl Socket {
    pub(crate) fn new(
        stream: TcpStream,
        slot: Slot,
        registration: Registration,
        send_buffer: Growth,
        stop: CancellationToken,
    ) -> Arc<Socket> {
        // The connection also works without these two options.
        let _ = stream.set_nodelay(true);
        numax_os::ports::limit_unsent(&SockRef::from(&stream), MAX_UNSENT);
        let (is_http_10, is_http_2) = Default::default();
        Arc::new(Socket {
            stream: stream.into(),
            send_buffer,
            stop,
            is_http_10,
            is_http_2,
            registration,
            slot: slot.into(),
        })
    }

    /// Releases the connection's slot, and holds another permit for its file descriptor.
    pub(crate) fn replace_slot(&self, permit: Slot) {
        *self.slot.lock() = permit;
    }

    pub(crate) fn connection(&self) -> &Arc<Connection> {
        &self.registration.connection
    }

    pub(crate) fn io(self: &Arc<Self>) -> SocketIo {
        SocketIo(self.clone())
    }

    pub(crate) async fn peek(&self, bytes: &mut [u8]) -> Result<usize> {
        poll_fn(|cx| self.stream.lock().poll_peek(cx, &mut ReadBuf::new(bytes))).await
    }

    /// Discards some input without waiting. Returns whether there was any.
    pub(crate) fn discard_input(&self) -> bool {
        self.stream.lock().try_read(&mut [0; 1024]).is_ok_and(|bytes| bytes > 0)
    }

    /// Whether the client has closed or reset the connection, even if unread input remains.
    pub(crate) fn has_hung_up(&self) -> bool {
        let stream = self.stream.lock();
        let ready = pin!(stream.ready(Interest::READABLE)).poll(&mut Context::from_waker(Waker::noop()));
        matches!(ready, Poll::Ready(Ok(ready)) if ready.is_read_closed())
    }

    /// Whether an HTTP/1.0 response is incomplete. A normal close would mark its end, and a proxy would cache the fragment.
    pub(crate) fn is_truncated(&self) -> bool {
        self.is_http_10.load(Relaxed) && self.connection().owes_response()
    }

    /// Unacknowledged bytes that the server should wait for. The end of the stream counts as one.
    pub(crate) fn undelivered(&self) -> usize {
        let bytes = numax_os::tcp::undelivered(&self.stream.lock());
        // At shutdown the kernel delivers the rest, except to HTTP/2 clients: they write while reading, and would get a reset.
        let must_wait = !self.stop.is_cancelled() || bytes > 1 && self.is_http_2.load(Relaxed);
        if must_wait { bytes } else { 0 }
    }

    /// Ends the output, and returns the [undelivered](Self::undelivered) bytes.
    fn shut_down(&self) -> usize {
        // This fails if the client has already gone.
        let _ = SockRef::from(&*self.stream.lock()).shutdown(Shutdown::Write);
        self.undelivered()
    }

    /// Ends the output and waits until the client has received it, or is `timeout` behind the minimum rate.
    pub(crate) async fn deliver(&self, timeout: Duration) {
        let mut left = self.shut_down();
        let mut behind = Duration::ZERO;
        let mut pause = Duration::from_millis(2);
        while left > 0 && behind <= timeout {
            let start = now();
            if left > 1 {
                self.connection().waiting_since(Direction::Response).set(start.saturating_sub(behind));
            }
            tokio::time::sleep(pause).await;
            pause = (2 * pause).min(Duration::from_millis(256));
            // An unread ping or line ending would turn the close into a reset.
            self.discard_input();
            let before = std::mem::replace(&mut left, self.undelivered());
            behind = (behind + now()).saturating_sub(start + earned(before.saturating_sub(left)));
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // The kernel would keep a closed socket with undelivered bytes for minutes, outside every limit.
        let must_reset = self.is_truncated() || self.shut_down() > 0;
        let _ = SockRef::from(&*self.stream.lock()).set_linger(must_reset.then_some(Duration::ZERO));
    }
}

/// Reads from and writes to a [`Socket`].
pub(crate) struct SocketIo(Arc<Socket>);

impl AsyncRead for SocketIo {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        Pin::new(&mut *self.0.stream.lock()).poll_read(cx, buf)
    }
}

impl AsyncWrite for SocketIo {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        let mut stream = self.0.stream.lock();
        let written = ready!(Pin::new(&mut *stream).poll_write_vectored(cx, parts))?;
        self.0.send_buffer.count(&stream, written);
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut *self.0.stream.lock()).poll_shutdown(cx)
    }
}
