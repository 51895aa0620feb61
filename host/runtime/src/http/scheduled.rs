//! The socket of a connection of HTTP/1. Its guest is polled with it and may hold what other clients wait for, so most polls cannot wait for
//! the [scheduler](super::scheduler). This keeps what is dear out of those.

use super::scheduler::Ticket;
use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

pub(super) struct Scheduled<'a, S, F> {
    pub(super) stream: S,
    /// For reads of TLS, whose records can be dear and bring nothing.
    pub(super) reads: Option<Ticket<'a>>,
    /// Whether all of the present poll is in its client's time, and whether one that began now would be.
    pub(super) is_shared: &'a AtomicBool,
    pub(super) shares: F,
}

impl<S: AsyncRead + Unpin, F: Unpin> AsyncRead for Scheduled<'_, S, F> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let Scheduled { stream, reads, is_shared, .. } = self.get_mut();
        match reads.as_mut().filter(|_| !is_shared.load(Relaxed)) {
            Some(ticket) => ticket.poll(cx, |cx| Pin::new(stream).poll_read(cx, buf)),
            None => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl<S: AsyncWrite + Unpin, F: Fn() -> bool + Unpin> AsyncWrite for Scheduled<'_, S, F> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    /// hyper goes on to the next head as soon as an answer is flushed.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        if (self.shares)() && !self.is_shared.load(Relaxed) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fair::ClientId;
    use crate::http::scheduler::Scheduler;
    use std::task::Waker;

    #[test]
    fn reads_of_tls_and_the_way_to_a_large_head_wait_for_their_clients_time() {
        // Nobody runs it, so it has no time.
        let (scheduler, mut cx) = (Scheduler::default(), Context::from_waker(Waker::noop()));
        for (is_dear, is_shared, waits) in [(false, false, false), (true, false, true), (true, true, false)] {
            let (reads, is_shared) = (is_dear.then(|| scheduler.ticket(ClientId(1))), &is_shared.into());
            let mut socket = Scheduled { stream: tokio::io::empty(), reads, is_shared, shares: || is_dear };
            assert_eq!(
                Pin::new(&mut socket).poll_read(&mut cx, &mut ReadBuf::new(&mut [0])).is_pending(),
                waits
            );
            assert_eq!(Pin::new(&mut socket).poll_flush(&mut cx).is_pending(), waits);
        }
    }
}
