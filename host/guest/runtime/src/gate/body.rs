//! Bodies behind the gate: every frame carries the tag of the batch before it, and so does the end.
//!
//! A queue of tags runs beside the body's own channel. It goes by the place of the bytes in the body: how many frames
//! wasmtime-wasi-http makes of a `write` is its own business, and of an empty one it makes none. It also takes the drop
//! of an unfinished body for its end, which would show a client a complete answer from a guest that trapped half-way;
//! here a body ends only if `finish` was called, and is cut otherwise.
//!
//! With an announced length the client takes the last byte for the end. So the frame that completes the length is held
//! back until the end itself may leave.

use super::{Gate, Tag};
use bytes::Bytes;
use http_body::{Body, Frame};
use http_body_util::BodyExt;
use numax_crdt::Dot;
use numax_limits::Reservation;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use wasmtime_wasi::p2::{OutputStream, Pollable, StreamResult};
use wasmtime_wasi_http::p2::body::HyperOutgoingBody;

/// The tags of one body, filled by the guest's side and emptied by the sender's.
#[derive(Debug)]
pub(crate) struct Tags {
    queue: Mutex<Queue>,
    /// The body of an outgoing request does not wait for copies.
    is_response: bool,
}

/// What a frame waits for: the local log, and perhaps the copies of a batch.
type FrameTag = (Tag, Option<Dot>);

#[derive(Debug, Default)]
struct Queue {
    /// Each write with the place behind its last byte.
    writes: VecDeque<(u64, FrameTag)>,
    written: u64,
    sent: u64,
    finish: Option<FrameTag>,
}

impl Queue {
    fn write(&mut self, length: u64, tag: FrameTag) {
        self.written += length;
        self.writes.push_back((self.written, tag));
    }

    /// The last write did not happen.
    fn take_back(&mut self, length: u64) {
        self.written -= length;
        self.writes.pop_back();
    }

    /// The tag of the next bytes to be sent: that of the write that the last of them came with.
    fn send(&mut self, length: u64) -> Option<FrameTag> {
        self.sent += length;
        while let Some((end, tag)) = self.writes.front() {
            if *end >= self.sent {
                return Some(*tag);
            }
            self.writes.pop_front();
        }
        None
    }
}

fn length(bytes: &Bytes) -> u64 {
    u64::try_from(bytes.len()).unwrap_or(u64::MAX)
}

impl Tags {
    pub(crate) fn new(is_response: bool) -> Arc<Tags> {
        Arc::new(Tags { queue: Mutex::default(), is_response })
    }

    pub(crate) fn is_response(&self) -> bool {
        self.is_response
    }

    fn current(&self, gate: &Gate) -> FrameTag {
        (gate.tag(), gate.needs_copies().filter(|_| self.is_response))
    }

    /// Tags these bytes, which are the next of the body.
    pub(super) fn write(&self, bytes: &Bytes, gate: &Gate) {
        self.queue.lock().write(length(bytes), self.current(gate));
    }

    /// `finish` was called just now.
    pub(crate) fn finish(&self, gate: &Gate) {
        self.queue.lock().finish = Some(self.current(gate));
    }
}

/// Stands in for the stream of an outgoing body and notes a tag for each write.
pub(crate) struct TagStream {
    inner: Box<dyn OutputStream>,
    tags: Arc<Tags>,
    gate: Arc<Gate>,
}

impl TagStream {
    pub(crate) fn new(inner: Box<dyn OutputStream>, tags: Arc<Tags>, gate: Arc<Gate>) -> TagStream {
        TagStream { inner, tags, gate }
    }
}

#[async_trait::async_trait]
impl Pollable for TagStream {
    async fn ready(&mut self) {
        self.inner.ready().await;
    }
}

#[async_trait::async_trait]
impl OutputStream for TagStream {
    fn write(&mut self, bytes: Bytes) -> StreamResult<()> {
        let length = length(&bytes);
        if length == 0 {
            // Nothing leaves, and a tag for each would fill the queue.
            return self.inner.write(bytes);
        }
        // Before the bytes themselves, because the other side may take them at once.
        self.tags.write(&bytes, &self.gate);
        let result = self.inner.write(bytes);
        if result.is_err() {
            self.tags.queue.lock().take_back(length);
        }
        result
    }

    fn flush(&mut self) -> StreamResult<()> {
        self.inner.flush()
    }

    fn check_write(&mut self) -> StreamResult<usize> {
        self.inner.check_write()
    }

    async fn cancel(&mut self) {
        self.inner.cancel().await;
    }
}

type Wait = Pin<Box<dyn Future<Output = bool> + Send>>;
type Error = wasmtime_wasi_http::Error;

/// The body that the server sends.
pub(crate) struct GateBody {
    inner: HyperOutgoingBody,
    tags: Arc<Tags>,
    gate: Arc<Gate>,
    held: Option<Frame<Bytes>>,
    /// Bytes of the announced length that have not come out of the guest yet.
    left: Option<u64>,
    /// The frame that completes the announced length, until the end is there.
    last: Option<Frame<Bytes>>,
    wait: Option<Wait>,
    /// The guest's side has ended.
    ended: bool,
    /// The body ends here, and not well.
    cutting: bool,
    done: bool,
    /// For the bytes that wait in `inner`.
    _room: Option<Reservation>,
}

impl GateBody {
    /// Puts a body of which `length` bytes are announced, if any are, behind the gate; its tags come from the streams
    /// made with the same `tags`.
    pub(crate) fn wrap(
        inner: HyperOutgoingBody,
        length: Option<u64>,
        tags: Arc<Tags>,
        gate: Arc<Gate>,
        room: Option<Reservation>,
    ) -> HyperOutgoingBody {
        let held = None;
        let last = None;
        let wait = None;
        let ended = false;
        let cutting = false;
        let done = false;
        let left = length;
        GateBody { inner, tags, gate, held, left, last, wait, ended, cutting, done, _room: room }
            .boxed_unsync()
    }

    /// Ends the body with an error. The server forgets what it has not sent when it sees one, so it is given the time
    /// to send the frames before: they are the client's.
    fn cut(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        if !self.cutting {
            self.cutting = true;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.done = true;
        Poll::Ready(Some(Err(Error::HttpProtocolError)))
    }

    /// Lets out what waited; `None` if that is kept back until the end.
    fn release(&mut self) -> Option<Option<Result<Frame<Bytes>, Error>>> {
        if !self.ended {
            return self.held.take().map(|frame| Some(Ok(frame)));
        }
        // Behind an announced length come no trailers.
        let frame = match self.last.take() {
            Some(last) => Some(last),
            None => self.held.take(),
        };
        self.done = true;
        Some(frame.map(Ok))
    }

    /// Keeps the frame that completes the announced length; gives back any other.
    fn keep_last(&mut self, frame: Frame<Bytes>) -> Option<Frame<Bytes>> {
        let (Some(left), Some(data)) = (&mut self.left, frame.data_ref()) else { return Some(frame) };
        let length = length(data);
        if length == 0 || length < *left {
            *left -= length;
            return Some(frame);
        }
        *left = 0;
        self.last = Some(frame);
        None
    }
}

impl Body for GateBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let me = self.get_mut();
        if me.done {
            return Poll::Ready(None);
        }
        if me.cutting {
            return me.cut(cx);
        }
        loop {
            if me.wait.is_none() {
                let frame = match ready!(Pin::new(&mut me.inner).poll_frame(cx)) {
                    Some(Err(e)) => {
                        me.done = true;
                        return Poll::Ready(Some(Err(e)));
                    }
                    Some(Ok(frame)) => Some(frame),
                    None => None,
                };
                // Trailers and the end leave with `finish`.
                let data = frame.as_ref().and_then(Frame::data_ref);
                me.ended = data.is_none();
                let tag = {
                    let mut queue = me.tags.queue.lock();
                    data.map_or(queue.finish, |data| queue.send(length(data)))
                };
                // No tag: the instance went away in the middle of its body.
                let Some((tag, written)) = tag else { return me.cut(cx) };
                me.held = frame.and_then(|frame| me.keep_last(frame));
                match me.gate.now(tag) {
                    Some(true) if written.is_none() => {}
                    Some(false) => return me.cut(cx),
                    _ if written.is_some() => {
                        let gate = me.gate.clone();
                        me.wait = Some(Box::pin(async move {
                            gate.wait(tag).await && gate.confirm(written).await.is_ok()
                        }));
                    }
                    _ => me.wait = Some(Box::pin(me.gate.clone().wait_owned(tag))),
                }
            }
            if let Some(wait) = &mut me.wait {
                let durable = ready!(wait.as_mut().poll(cx));
                me.wait = None;
                if !durable {
                    return me.cut(cx);
                }
            }
            if let Some(out) = me.release() {
                return Poll::Ready(out);
            }
        }
    }
}
