//! Gives the frames of a WASI 0.3 body their tags.
//!
//! A 0.2 guest commits before each write, so its stream can tag the write. A 0.3 guest writes first. Its frames wait here
//! until the code before them is committed, and then pass the same [`GateBody`].

use super::Gate;
use super::body::{GateBody, Tags};
use bytes::Bytes;
use http_body::{Body, Frame};
use http_body_util::BodyExt;
use numax_limits::Reservation;
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use tokio::sync::watch;
use wasmtime_wasi_http::{Error, WasiBody};

/// How far the source of a body has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// It has given a frame, and has not been asked for the next one.
    Ahead,
    /// The receiver waits for its next frame.
    Awaited,
    /// Its last frame is tagged.
    Ended,
    /// Its length differs from its `Content-Length`.
    WrongLength,
    /// It has ended with an error.
    Failed,
}

impl Source {
    pub(crate) fn is_over(self) -> bool {
        !matches!(self, Source::Ahead | Source::Awaited)
    }
}

/// A frame, or the end of the body, that waits for a commit.
type Unsettled = (Option<Frame<Bytes>>, Pin<Box<dyn Future<Output = Option<super::Tag>> + Send>>);

/// A body whose frames leave only after the guest code before them is committed.
pub(crate) struct SettledBody {
    /// None after its end.
    inner: Option<WasiBody>,
    gate: Arc<Gate>,
    tags: Arc<Tags>,
    unsettled: Option<Unsettled>,
    tagged: VecDeque<Frame<Bytes>>,
    source: watch::Sender<Source>,
}

impl SettledBody {
    /// `source` is told how far `inner` has come, and is dropped with this body.
    pub(crate) fn new(
        inner: WasiBody,
        gate: Arc<Gate>,
        is_response: bool,
        source: watch::Sender<Source>,
    ) -> SettledBody {
        let tags = Tags::new(is_response);
        let tagged = VecDeque::new();
        SettledBody { inner: Some(inner), gate, tags, unsettled: None, tagged, source }
    }

    /// Tags what the guest has already written. A short body is then complete, whatever its guest does next.
    pub(crate) fn read_ahead(&mut self) {
        let mut cx = Context::from_waker(Waker::noop());
        // One chunk and the end.
        for _ in 0..2 {
            if self.poll_tag(&mut cx).is_pending() {
                break;
            }
        }
    }

    /// Puts it behind the gate. `length` is its `Content-Length`.
    pub(crate) fn gated(self, length: Option<u64>, room: Option<Reservation>) -> WasiBody {
        let tags = self.tags.clone();
        let gate = self.gate.clone();
        GateBody::wrap(self.boxed_unsync(), length, tags, gate, room)
    }

    /// Tags one more frame, or the end. After a failure the end has no tag, so the gate aborts the body.
    fn poll_tag(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let (frame, mut settled) = match (self.unsettled.take(), &mut self.inner) {
            (Some(unsettled), _) => unsettled,
            (None, None) => return Poll::Ready(()),
            (None, Some(inner)) => match ready!(Pin::new(inner).poll_frame(cx)).transpose() {
                Ok(frame) => (frame, Box::pin(self.gate.settled()) as _),
                Err(Error::HttpResponseBodySize(_)) => return self.report(Source::WrongLength),
                Err(_) => return self.report(Source::Failed),
            },
        };
        match settled.as_mut().poll(cx) {
            Poll::Ready(Some(_)) => {}
            Poll::Ready(None) => return self.report(Source::Failed),
            Poll::Pending => {
                self.unsettled = Some((frame, settled));
                return Poll::Pending;
            }
        }
        let data = frame.as_ref().and_then(Frame::data_ref);
        match data {
            Some(data) => self.tags.write(data, &self.gate),
            None => self.tags.finish(&self.gate),
        }
        let source = if data.is_some() { Source::Ahead } else { Source::Ended };
        self.tagged.extend(frame);
        self.report(source)
    }

    fn report(&mut self, source: Source) -> Poll<()> {
        if source.is_over() {
            self.inner = None;
        }
        self.source.send_if_modified(|known| std::mem::replace(known, source) != source);
        Poll::Ready(())
    }
}

impl Body for SettledBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let me = self.get_mut();
        if me.tagged.is_empty() && me.poll_tag(cx).is_pending() {
            let _ = me.report(Source::Awaited);
            return Poll::Pending;
        }
        Poll::Ready(me.tagged.pop_front().map(Ok))
    }
}
