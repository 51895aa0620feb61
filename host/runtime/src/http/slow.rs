//! Clients that are slow: each holds an instance or its answer in memory, so none may do it for as long as it likes.
//!
//! A client that is waited for uses up its time, and every byte that it sends or takes earns it some. So silence ends
//! soon, and a byte now and then does not help. An answer for which the guest has nothing to send at the moment, such as a
//! stream of events, waits for nobody.

use super::config::HttpConfig;
use super::connections::Silence;
use http_body::{Body, Frame, SizeHint};
use std::io::{Error, ErrorKind, IoSlice, Result};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};
use wasmtime_wasi_http::Error as HttpError;

/// Bytes that earn a client a second: half of what the slowest mobile networks carry.
const BYTES_PER_SECOND: u64 = 4096;

/// The time that a client earns with so many bytes.
pub(super) fn earned(bytes: usize) -> Duration {
    Duration::from_micros(
        u64::try_from(bytes).unwrap_or(u64::MAX).saturating_mul(1_000_000) / BYTES_PER_SECOND,
    )
}

/// A client's time.
pub(super) struct Clock {
    limit: Duration,
    left: Duration,
    waits: Option<(Instant, Pin<Box<Sleep>>)>,
    silence: Silence,
}

impl Clock {
    pub(super) fn new(limit: Duration, silence: Silence) -> Self {
        Clock { limit, left: limit, waits: None, silence }
    }

    /// Takes note of what was polled: the bytes that moved, none if it is not ready. True when the client's time is up.
    pub(super) fn expired(&mut self, cx: &mut Context<'_>, moved: Option<usize>) -> bool {
        let Some(bytes) = moved else {
            let (limit, left) = (self.limit, self.left);
            let (_, end) = self.waits.get_or_insert_with(|| {
                self.silence.begins(limit.saturating_sub(left));
                (Instant::now(), Box::pin(sleep(left)))
            });
            return end.as_mut().poll(cx).is_ready();
        };
        if let Some((since, _)) = self.waits.take() {
            self.silence.moved();
            self.left = self.left.saturating_sub(since.elapsed());
        }
        if self.left < self.limit {
            self.left = self.left.saturating_add(earned(bytes)).min(self.limit);
        }
        false
    }
}

/// A request's body that ends with an error when its client is too slow.
pub(super) struct TimedBody<B> {
    body: B,
    clock: Clock,
    /// Bytes of all bodies of its connection that have earned it time, or came before it.
    counted: usize,
    /// Time that the other streams can still earn it: on a proxy's connection they never end.
    shared: Duration,
}

impl<B> TimedBody<B> {
    pub(super) fn new(body: B, config: &HttpConfig, silence: Silence) -> Self {
        let counted = silence.received(0);
        TimedBody { body, clock: Clock::new(config.slow_timeout, silence), counted, shared: config.timeout }
    }

    /// As [`Clock::expired`]. When its own time is up, what the other streams of its connection have brought counts too: on a slow line they
    /// take turns.
    fn expired(&mut self, cx: &mut Context<'_>, moved: Option<usize>) -> bool {
        let all = self.clock.silence.received(moved.unwrap_or(0));
        self.counted = self.counted.wrapping_add(moved.unwrap_or(0));
        while self.clock.expired(cx, moved) {
            let others = all.wrapping_sub(std::mem::replace(&mut self.counted, all));
            if others == 0 || self.shared.is_zero() {
                return true;
            }
            self.clock.expired(cx, Some(others));
            self.shared = self.shared.saturating_sub(self.clock.left);
        }
        false
    }
}

impl<B: Body<Data = bytes::Bytes, Error = HttpError> + Unpin> Body for TimedBody<B> {
    type Data = B::Data;
    type Error = HttpError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<std::result::Result<Frame<B::Data>, HttpError>>> {
        let me = self.get_mut();
        // hyper says no more behind the announced length once the answer has gone.
        if me.body.is_end_stream() {
            return Poll::Ready(None);
        }
        let polled = Pin::new(&mut me.body).poll_frame(cx);
        let moved = match &polled {
            Poll::Ready(Some(Ok(frame))) => Some(frame.data_ref().map_or(0, bytes::Bytes::len)),
            Poll::Ready(_) => Some(0),
            Poll::Pending => None,
        };
        if me.expired(cx, moved) {
            return Poll::Ready(Some(Err(HttpError::ConnectionReadTimeout)));
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A connection that can tell whether its client has closed or reset it, without reading.
pub(super) trait Hangup {
    fn has_hung_up(&self) -> bool;
}

/// The shortest time between two looks for a [`Hangup`].
const LOOK: Duration = Duration::from_millis(100);

/// A connection that fails when its client takes its answer too slowly.
///
/// A client that has closed only its sending side looks like one that has left, until something is written to it. So the end
/// of its input is kept from the server while it is owed an answer, unless nothing of that moves for a while.
pub(super) struct TimedStream<S> {
    stream: S,
    clock: Clock,
    linger: Duration,
    /// Its input has ended; when it is taken for gone.
    gone: Option<Pin<Box<Sleep>>>,
    /// Nothing moves while it is owed an answer; when to look for a [`Hangup`].
    look: Option<Pin<Box<Sleep>>>,
}

impl<S> TimedStream<S> {
    pub(super) fn new(stream: S, config: &HttpConfig, silence: Silence) -> Self {
        TimedStream {
            stream,
            clock: Clock::new(config.slow_timeout, silence),
            linger: config.linger,
            gone: None,
            look: None,
        }
    }

    fn judge<T>(
        &mut self,
        cx: &mut Context<'_>,
        polled: Poll<Result<T>>,
        bytes: impl Fn(&T) -> usize,
    ) -> Poll<Result<T>> {
        let moved = match &polled {
            Poll::Ready(done) => Some(done.as_ref().map_or(0, bytes)),
            Poll::Pending => None,
        };
        if moved.is_some_and(|bytes| bytes > 0) || !self.clock.silence.is_asked() {
            self.look = None;
            if self.gone.take().is_some() {
                // The server waits for input, and has to ask for it again.
                cx.waker().wake_by_ref();
            }
        }
        if self.clock.expired(cx, moved) {
            return Poll::Ready(Err(Error::new(
                ErrorKind::TimedOut,
                "the client reads its answer too slowly",
            )));
        }
        polled
    }
}

impl<S: Hangup> TimedStream<S> {
    /// hyper reads no more while it holds the beginning of a next request, so one byte would hide the end of the input from it.
    fn has_left(&mut self, cx: &mut Context<'_>) -> bool {
        let linger = self.linger.max(LOOK);
        while self.look.get_or_insert_with(|| Box::pin(sleep(linger))).as_mut().poll(cx).is_ready() {
            if self.stream.has_hung_up() {
                return true;
            }
            self.look = None;
        }
        false
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimedStream<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let (me, before) = (self.get_mut(), buf.filled().len());
        ready!(Pin::new(&mut me.stream).poll_read(cx, buf))?;
        if buf.filled().len() > before {
            me.look = None;
        } else if me.clock.silence.is_asked() {
            ready!(me.gone.get_or_insert_with(|| Box::pin(sleep(me.linger))).as_mut().poll(cx));
            // While a write waits for the client, its clock decides.
            if me.clock.waits.is_some() {
                return Poll::Pending;
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Hangup + Unpin> AsyncWrite for TimedStream<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<Result<usize>> {
        let me = self.get_mut();
        let polled = Pin::new(&mut me.stream).poll_write(cx, buf);
        me.judge(cx, polled, |bytes| *bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        let me = self.get_mut();
        let polled = Pin::new(&mut me.stream).poll_write_vectored(cx, bufs);
        me.judge(cx, polled, |bytes| *bytes)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    /// The server flushes when it has written all that it had.
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let me = self.get_mut();
        let polled = Pin::new(&mut me.stream).poll_flush(cx);
        if polled.is_ready() {
            me.clock.silence.sent();
            if me.clock.silence.is_asked() && me.gone.is_none() && me.has_left(cx) {
                return Poll::Ready(Err(Error::new(ErrorKind::ConnectionAborted, "the client has left")));
            }
        }
        me.judge(cx, polled, |()| 0)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let me = self.get_mut();
        let polled = Pin::new(&mut me.stream).poll_shutdown(cx);
        me.judge(cx, polled, |()| 0)
    }
}
