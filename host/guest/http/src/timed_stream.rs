//! Fails a connection whose client reads too slowly or has left.
//!
//! A client that has closed only its sending side looks like one that has left, until the server writes to it. The end
//! of input is therefore hidden while a response is owed, unless that response makes no progress for `linger`.

use crate::clock::Clock;
use crate::config::Config;
use crate::connection::{Direction, now};
use crate::socket::Socket;
use std::io::{Error, ErrorKind, IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

/// The shortest interval between two checks for a hangup.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The plaintext stream of a connection.
pub(crate) struct TimedStream<S> {
    stream: S,
    socket: Arc<Socket>,
    clock: Clock,
    linger: Duration,
    /// Runs from the end of input until the client counts as gone.
    half_closed: Option<Pin<Box<Sleep>>>,
    hangup_check: Option<Pin<Box<Sleep>>>,
}

impl<S> TimedStream<S> {
    pub(crate) fn new(stream: S, socket: Arc<Socket>, config: &Config) -> Self {
        let clock = Clock::new(config.slow_timeout, socket.connection().clone(), Direction::Response);
        TimedStream { stream, socket, clock, linger: config.linger, half_closed: None, hangup_check: None }
    }

    /// Applies the timeout to the result of a write.
    fn timed(&mut self, cx: &mut Context<'_>, written: Poll<Result<usize>>) -> Poll<Result<usize>> {
        if matches!(written, Poll::Ready(Ok(1..))) || !self.socket.connection().owes_response() {
            self.hangup_check = None;
            if self.half_closed.take().is_some() {
                // The pending read has lost its timer, and must be polled again.
                cx.waker().wake_by_ref();
            }
        }
        match written {
            Poll::Ready(Ok(bytes)) => self.clock.progress(bytes),
            Poll::Pending if self.clock.wait(cx) => {
                return Poll::Ready(Err(Error::new(ErrorKind::TimedOut, "the client reads too slowly")));
            }
            _ => {}
        }
        written
    }

    /// hyper stops reading while it holds part of a pipelined request, so it would not notice the end of input.
    fn has_left(&mut self, cx: &mut Context<'_>) -> bool {
        let interval = self.linger.max(MIN_CHECK_INTERVAL);
        while self.hangup_check.get_or_insert_with(|| Box::pin(sleep(interval))).as_mut().poll(cx).is_ready()
        {
            if self.socket.has_hung_up() {
                return true;
            }
            self.hangup_check = None;
        }
        false
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimedStream<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let this = self.get_mut();
        let before = buf.filled().len();
        ready!(Pin::new(&mut this.stream).poll_read(cx, buf))?;
        let connection = this.socket.connection();
        if buf.filled().len() > before {
            this.hangup_check = None;
            if !connection.owes_response() && connection.head_started.get().is_none() {
                connection.head_started.set(now());
            }
        } else if connection.owes_response() {
            ready!(this.half_closed.get_or_insert_with(|| Box::pin(sleep(this.linger))).as_mut().poll(cx));
            // While a write is blocked, its timeout decides.
            if this.clock.is_waiting() {
                return Poll::Pending;
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimedStream<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, parts);
        self.timed(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    /// hyper and h2 flush when they have written all that they had.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(cx);
        if flushed.is_ready() {
            self.socket.connection().flushed();
            if self.socket.connection().owes_response() && self.half_closed.is_none() && self.has_left(cx) {
                return Poll::Ready(Err(Error::new(ErrorKind::ConnectionAborted, "the client disconnected")));
            }
        }
        self.timed(cx, flushed.map_ok(|()| 0)).map_ok(drop)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let closed = Pin::new(&mut self.stream).poll_shutdown(cx);
        self.timed(cx, closed.map_ok(|()| 0)).map_ok(drop)
    }
}
