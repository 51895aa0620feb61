//! rustls answers a key update at each attempt to write, also beyond the limit of its buffer. So who asks for updates and reads nothing
//! would make that grow for as long as he likes, unless a write that had to wait is tried again only when the buffer is empty.

use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A stream of TLS whose unsent records are bounded.
pub struct BoundedTls<S> {
    stream: S,
    is_full: bool,
}

impl<S> BoundedTls<S> {
    /// Wraps a TLS stream.
    pub fn new(stream: S) -> Self {
        BoundedTls { stream, is_full: false }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for BoundedTls<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for BoundedTls<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        if self.is_full {
            ready!(self.as_mut().poll_flush(cx))?;
        }
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, parts);
        self.is_full = written.is_pending();
        written
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes nothing, and counts the attempts.
    struct Deaf(usize);

    impl AsyncWrite for Deaf {
        fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, _: &[u8]) -> Poll<Result<usize>> {
            self.0 += 1;
            Poll::Pending
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
            Poll::Pending
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<()>> {
            Poll::Pending
        }
    }

    #[test]
    fn a_full_stream_is_not_written_to_again() {
        let mut tls = BoundedTls::new(Deaf(0));
        let cx = &mut Context::from_waker(std::task::Waker::noop());
        assert!((0..9).all(|_| Pin::new(&mut tls).poll_write(cx, b"x").is_pending()));
        assert_eq!(tls.stream.0, 1);
    }
}
