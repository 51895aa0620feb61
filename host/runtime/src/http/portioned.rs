//! The input of an HTTP/2 connection, a few frames of bodies at a time.
//!
//! h2 reads all that the socket has, and notes each frame of a body in a table that never shrinks: ten bytes on the wire take 240 there,
//! for as long as the connection lasts. So its input pauses until those who [copy](super::received) them out have had their turn.
//! Other frames that cost h2 far more than their bytes are counted on the same way.
//!
//! Each byte of a head can be a header of its own, and frames that ask for nothing are in no module's time. So all but bodies is a debt of
//! the connection, and a request that has ended pays for its own head. Of the connections that owe more than a little, a worker reads one in
//! each round, from however many addresses they come.

use super::frames::{
    CONTINUATION, DATA, END_HEADERS, Frame, Frames, GOAWAY, HEADERS, LARGEST, PUSH_PROMISE, REPRIORITISE,
    SETTINGS,
};
use super::pinned::{Fit, NO_TABLE, Pinned};
use super::spare::{Borrowed, Spare};
use std::collections::VecDeque;
use std::io::{Error, Result};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufRead, AsyncRead, BufReader, ReadBuf};

/// Frames of bodies that h2 gets in one poll of its task.
const FRAMES: usize = 128;

/// A frame of a body counts as so many that can open a stream. h2 keeps each stream that it refuses until its reset has left.
const DATA_WEIGHT: usize = 4;

/// Frames for which h2 walks all streams of their connection: so many may come at once, and then one in so much time. Clients that tune
/// their window send fewer.
const WALKS: u32 = 256;
const BETWEEN_WALKS: Duration = Duration::from_millis(100);

/// What a connection may owe, in bytes of heads: as much as most servers allow for one, and a millisecond of decoding at most.
const CREDIT: usize = 8 << 10;

/// What each frame adds to that, and how many a request pays for: its head, a short body, an update of the window.
const FRAME: usize = 16;
const FRAMES_OF_REQUEST: usize = 4;

/// Bytes from which on a frame of a body adds nothing: the [pace](super::paced) of input lets few of those come.
const PIECE_OF_BODY: usize = 1 << 10;

/// What the input shares with the task that serves its connection.
#[derive(Default)]
pub(super) struct Portions {
    /// Frames in the present poll of that task, those of bodies [`DATA_WEIGHT`] times.
    frames: AtomicUsize,
    full: AtomicBool,
    debt: AtomicUsize,
    /// Stream and length of the last heads of which no request has come yet.
    heads: Mutex<VecDeque<([u8; 4], usize)>>,
    /// None: it may owe anything.
    credit: Option<usize>,
}

impl Portions {
    pub(super) fn with_credit() -> Portions {
        Portions { credit: Some(CREDIT), ..Portions::default() }
    }

    /// Whether its input waits, with the frame that has brought this about. Whoever lowers the debt has to poll it again.
    pub(super) fn is_in_debt(&self) -> bool {
        self.credit.is_some_and(|credit| self.debt.load(Relaxed) > credit)
    }

    fn heads(&self) -> MutexGuard<'_, VecDeque<([u8; 4], usize)>> {
        self.heads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn owe(&self, frame: &Frame<'_>) {
        let debt = match frame.kind {
            HEADERS | CONTINUATION => FRAME + frame.length,
            DATA if frame.length >= PIECE_OF_BODY => 0,
            _ => FRAME,
        };
        self.debt.fetch_add(debt, Relaxed);
        if frame.kind == HEADERS {
            let mut heads = self.heads();
            heads.truncate(CREDIT / FRAME);
            heads.push_front((frame.stream, frame.length));
        }
    }

    /// The part of the debt that is for a new request. To be asked in the order of their arrival.
    pub(super) fn debt_of(&self, stream: u32) -> usize {
        let mut heads = self.heads();
        let own = std::iter::from_fn(|| heads.pop_back()).find(|(of, _)| *of == stream.to_be_bytes());
        own.map_or(0, |(_, length)| length + FRAMES_OF_REQUEST * FRAME)
    }

    pub(super) fn pay(&self, part: usize) {
        self.debt.store(self.debt.load(Relaxed).saturating_sub(part), Relaxed);
    }

    pub(super) fn clear_debt(&self) {
        self.debt.store(0, Relaxed);
    }

    /// The task is polled anew.
    pub(super) fn begin(&self) {
        self.frames.store(0, Relaxed);
    }

    fn is_over(&self) -> bool {
        self.frames.load(Relaxed) >= FRAMES * DATA_WEIGHT || self.is_in_debt()
    }

    /// Whether the connection should be asked to end.
    pub(super) fn is_full(&self) -> bool {
        self.full.load(Relaxed)
    }
}

pub(super) struct Portioned<'a, R> {
    input: BufReader<R>,
    frames: Frames,
    costs: Costs<'a>,
}

/// What the frames so far have cost.
struct Costs<'a> {
    portions: &'a Portions,
    /// Until when its [`WALKS`] so far would take at their pace.
    walks: Instant,
    spare: Spare,
    pinned: Pinned,
    /// For a head of several frames while it arrives: h2 decodes each at once, to twenty times its bytes.
    head: Option<Borrowed>,
    /// The present frame is the last of a head, if it is of one.
    ends_head: bool,
}

impl<'a, R: AsyncRead> Portioned<'a, R> {
    pub(super) fn new(input: R, portions: &'a Portions, spare: Spare) -> Self {
        let costs = Costs {
            portions,
            walks: Instant::now(),
            spare,
            pinned: Pinned::default(),
            head: None,
            ends_head: true,
        };
        Portioned { input: BufReader::with_capacity(LARGEST, input), frames: Frames::new(), costs }
    }
}

impl Costs<'_> {
    /// An error ends the connection.
    fn count(&mut self, frame: &Frame<'_>) -> Result<()> {
        self.ends_head = frame.flags & END_HEADERS != 0;
        self.portions.owe(frame);
        match frame.kind {
            DATA => _ = self.portions.frames.fetch_add(DATA_WEIGHT, Relaxed),
            HEADERS | REPRIORITISE => _ = self.portions.frames.fetch_add(1, Relaxed),
            _ => {}
        }
        match frame.kind {
            SETTINGS | GOAWAY => {
                let now = Instant::now();
                self.walks = now.max(self.walks) + BETWEEN_WALKS;
                if self.walks > now + WALKS * BETWEEN_WALKS {
                    return Err(Error::other("the client changes its settings without end"));
                }
            }
            PUSH_PROMISE => return Err(Error::other("the client has sent a PUSH_PROMISE")),
            HEADERS if !self.ends_head => {
                let room = self.spare.borrow_briefly();
                self.head = Some(room.ok_or_else(|| Error::other("too many large heads arrive at once"))?);
            }
            _ => {}
        }
        match self.pinned.count(frame, &self.spare) {
            Fit::Within => {}
            Fit::Full => self.portions.full.store(true, Relaxed),
            Fit::Beyond => return Err(Error::other("the client's heads take too much memory")),
        }
        Ok(())
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Portioned<'_, R> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let Portioned { input, frames, costs } = self.get_mut();
        costs.pinned.decoded();
        let before = buf.filled().len();
        loop {
            if costs.portions.is_over() {
                if !costs.portions.is_in_debt() {
                    cx.waker().wake_by_ref();
                }
                return Poll::Pending;
            }
            let mut left = input.buffer();
            while !costs.portions.is_over() && frames.finish(&mut left, buf) {
                costs.pinned.pass();
                if costs.ends_head {
                    costs.head = None;
                }
                let Some(frame) = frames.begin(&mut left) else { break };
                let emptying = costs.pinned.empty_with(&frame);
                costs.count(&frame).inspect_err(|_| buf.set_filled(before))?;
                if let Some(after) = emptying {
                    frames.insert(after, NO_TABLE);
                }
            }
            let taken = input.buffer().len() - left.len();
            Pin::new(&mut *input).consume(taken);
            if buf.filled().len() > before || buf.remaining() == 0 {
                return Poll::Ready(Ok(()));
            }
            // A frame that is held back must still arrive if the input ends behind it.
            if !costs.portions.is_over() && ready!(Pin::new(&mut *input).poll_fill_buf(cx))?.is_empty() {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::frames::PREFACE;
    use crate::http::received::tests::frame;
    use std::task::Waker;
    use tokio::io::AsyncReadExt;

    #[test]
    fn tiny_frames_come_in_portions_and_all_arrive() {
        for (kind, portion) in
            [(DATA, FRAMES), (HEADERS, FRAMES * DATA_WEIGHT), (REPRIORITISE, FRAMES * DATA_WEIGHT)]
        {
            let tiny = frame(kind, END_HEADERS, 1, b"x").repeat(2000);
            let sent = [vec![0; PREFACE], frame(HEADERS, END_HEADERS, 1, &[0; 20_000]), tiny].concat();
            let (portions, mut got, mut polls) = (Portions::default(), Vec::new(), 1);
            {
                let mut input = Portioned::new(&sent[..], &portions, Spare::of(0));
                let mut reading = std::pin::pin!(input.read_to_end(&mut got));
                while reading.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
                    portions.begin();
                    polls += 1;
                }
            }
            assert!(got == sent && polls == 2000_usize.div_ceil(portion), "{polls} polls");
        }
    }

    #[test]
    fn heads_are_read_as_far_as_requests_pay_for_them() {
        let head = frame(HEADERS, END_HEADERS, 1, &[0x95; 1000]);
        let (sent, portions) = ([vec![0; PREFACE], head.repeat(20)].concat(), Portions::with_credit());
        let (mut input, mut got) = (Portioned::new(&sent[..], &portions, Spare::of(0)), Vec::new());
        let mut heads = || {
            let _ = std::pin::pin!(input.read_to_end(&mut got)).poll(&mut Context::from_waker(Waker::noop()));
            got.len() / head.len()
        };
        assert_eq!([heads(), heads()], [8, 8]);
        portions.pay(portions.debt_of(1));
        assert_eq!(heads(), 9);
        portions.clear_debt();
        assert_eq!(heads(), 18);
    }

    #[tokio::test]
    async fn a_flood_of_settings_ends_its_connection() {
        for (times, passes) in [(WALKS, true), (100 * WALKS, false)] {
            let sent = [vec![0; PREFACE], frame(SETTINGS, 0, 0, &[0; 6]).repeat(times as usize)].concat();
            let read = Portioned::new(&sent[..], &Portions::default(), Spare::of(0))
                .read_to_end(&mut Vec::new())
                .await;
            assert_eq!(read.is_ok(), passes);
        }
    }

    #[tokio::test]
    async fn a_promise_ends_its_connection() {
        let sent =
            [vec![0; PREFACE], frame(PUSH_PROMISE, END_HEADERS, 1, &[0, 0, 0, 2, 0x82, 0x82])].concat();
        Portioned::new(&sent[..], &Portions::default(), Spare::of(0))
            .read_to_end(&mut Vec::new())
            .await
            .unwrap_err();
    }

    #[tokio::test]
    async fn a_head_of_several_frames_borrows_room_until_its_last_byte() {
        let head = [frame(HEADERS, 0, 1, &[0; 100]), frame(9, END_HEADERS, 1, &[0; 100])].concat();
        let (sent, portions, spare) =
            ([&[0; PREFACE], &head[..], &head].concat(), Portions::default(), Spare::of(1));
        let mut unfinished = Portioned::new(&sent[..sent.len() - 1], &portions, spare.clone());
        unfinished.read_to_end(&mut Vec::new()).await.unwrap();
        let whole = || Portioned::new(&sent[..], &portions, spare.clone());
        whole().read_to_end(&mut Vec::new()).await.unwrap_err();
        drop(unfinished);
        let mut finished = whole();
        finished.read_to_end(&mut Vec::new()).await.unwrap();
        assert_eq!(spare.all.available_permits(), 1);
    }
}
