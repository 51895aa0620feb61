//! The input of an HTTP/2 connection, a few frames at a time.
//!
//! h2 reads all that the socket has, and notes each frame of a body in a table that never shrinks: ten bytes on the wire take 240 there,
//! for as long as the connection lasts. So its input pauses until those who [copy](super::received) them out have had their turn.
//! Other frames that cost h2 far more than their bytes are counted on the same way, so that no poll is long.

use super::frames::{
    CONTINUATION, END_HEADERS, Frame, Frames, GOAWAY, HEADERS, LARGEST, PUSH_PROMISE, SETTINGS,
};
use super::peaks::Peaks;
use super::pinned::{Fit, NO_TABLE, Pinned};
use super::spare::{Borrowed, Spare};
use std::io::{Error, Result};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufRead, AsyncRead, BufReader, ReadBuf};

/// What h2 gets in one poll of its task, in bytes of heads. Each can be a header of its own: a millisecond of decoding.
const BUDGET: usize = 8 << 10;

/// What a frame counts beside those: of a head, which can unfold to the largest there is; any other, which can make a stream that
/// nobody counts before the next poll.
const HEAD: usize = BUDGET / 32;
const OTHER: usize = BUDGET / 64;

/// Frames for which h2 walks all streams of their connection: so many may come at once, and then one in so much time. Clients that tune
/// their window send fewer.
const WALKS: u32 = 256;
const BETWEEN_WALKS: Duration = Duration::from_millis(100);

/// What the input shares with the task that serves its connection.
pub(super) struct FrameBudget {
    /// What is left of the budget in the current poll of that task.
    left: AtomicUsize,
    /// The most streams that h2 has been seen to have.
    streams: AtomicUsize,
    full: AtomicBool,
}

impl Default for FrameBudget {
    /// Without a limit until one [begins](FrameBudget::begin).
    fn default() -> FrameBudget {
        FrameBudget { left: usize::MAX.into(), streams: 0.into(), full: false.into() }
    }
}

impl FrameBudget {
    /// The task is polled anew.
    pub(super) fn begin(&self) {
        self.left.store(BUDGET, Relaxed);
    }

    /// h2 has so many streams now.
    pub(super) fn count_streams(&self, streams: usize) {
        self.streams.fetch_max(streams, Relaxed);
    }

    fn count(&self, frame: &Frame<'_>) {
        let weight = match frame.kind {
            HEADERS | CONTINUATION => HEAD + frame.length,
            _ => OTHER,
        };
        self.left.store(self.left.load(Relaxed).saturating_sub(weight), Relaxed);
    }

    fn is_over(&self) -> bool {
        self.left.load(Relaxed) == 0
    }

    /// Whether the connection should be asked to end.
    pub(super) fn is_full(&self) -> bool {
        self.full.load(Relaxed)
    }
}

pub(super) struct BudgetedInput<'a, R> {
    input: BufReader<R>,
    frames: Frames,
    costs: Costs<'a>,
}

/// What the frames so far have cost.
struct Costs<'a> {
    budget: &'a FrameBudget,
    /// Until when its [`WALKS`] so far would take at their pace.
    walks: Instant,
    spare: Spare,
    pinned: Pinned,
    peaks: Peaks,
    /// For a head of several frames while it arrives: h2 decodes each at once, to twenty times its bytes.
    head: Option<Borrowed>,
    /// The present frame is the last of a head, if it is of one.
    ends_head: bool,
}

impl<'a, R: AsyncRead> BudgetedInput<'a, R> {
    pub(super) fn new(input: R, budget: &'a FrameBudget, spare: Spare) -> Self {
        let costs = Costs {
            budget,
            walks: Instant::now(),
            spare,
            pinned: Pinned::default(),
            peaks: Peaks::default(),
            head: None,
            ends_head: true,
        };
        BudgetedInput { input: BufReader::with_capacity(LARGEST, input), frames: Frames::new(), costs }
    }
}

impl Costs<'_> {
    /// An error ends the connection.
    fn count(&mut self, frame: &Frame<'_>) -> Result<()> {
        // h2 would say so itself, but keep what it has of the head for as long as its client does not read that.
        if self.head.is_some() && (frame.kind != CONTINUATION || frame.length > LARGEST) {
            return Err(Error::other("the client interrupted a header block"));
        }
        self.ends_head = frame.flags & END_HEADERS != 0;
        self.budget.count(frame);
        match frame.kind {
            SETTINGS | GOAWAY => {
                let now = Instant::now();
                self.walks = now.max(self.walks) + BETWEEN_WALKS;
                if self.walks > now + WALKS * BETWEEN_WALKS {
                    return Err(Error::other("the client sent too many SETTINGS frames"));
                }
            }
            PUSH_PROMISE => return Err(Error::other("the client has sent a PUSH_PROMISE")),
            HEADERS if !self.ends_head => {
                let room = self.spare.borrow_briefly();
                self.head = Some(
                    room.ok_or_else(|| Error::other("too many large header blocks are arriving at once"))?,
                );
            }
            _ => {}
        }
        self.pinned.lasting = self.peaks.count(frame, self.budget.streams.load(Relaxed));
        match self.pinned.count(frame, &self.spare) {
            Fit::Within => {}
            Fit::Full => self.budget.full.store(true, Relaxed),
            Fit::Beyond => return Err(Error::other("the client's headers and streams use too much memory")),
        }
        Ok(())
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for BudgetedInput<'_, R> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let BudgetedInput { input, frames, costs } = self.get_mut();
        costs.pinned.decoded();
        let before = buf.filled().len();
        loop {
            if costs.budget.is_over() {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            let mut left = input.buffer();
            while !costs.budget.is_over() && frames.finish(&mut left, buf) {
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
            if !costs.budget.is_over() && ready!(Pin::new(&mut *input).poll_fill_buf(cx))?.is_empty() {
                return Poll::Ready(Ok(()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http2::frames::{DATA, PREFACE};
    use crate::http2::received::tests::frame;
    use std::task::Waker;
    use tokio::io::AsyncReadExt;

    #[test]
    fn tiny_frames_come_in_portions_and_all_arrive() {
        for (kind, bytes, portion) in [(DATA, 1, 64), (HEADERS, 1, 32), (HEADERS, 1000, 7), (0xf0, 1, 64)] {
            let sent = [vec![0; PREFACE], frame(kind, END_HEADERS, 1, &vec![0; bytes]).repeat(2000)].concat();
            let budget = FrameBudget::default();
            let mut got = Vec::new();
            let mut polls = 1;
            budget.begin();
            {
                let mut input = BudgetedInput::new(&sent[..], &budget, Spare::of(1000));
                let mut reading = std::pin::pin!(input.read_to_end(&mut got));
                while reading.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
                    budget.begin();
                    polls += 1;
                }
            }
            assert!(got == sent && polls == 2000_usize.div_ceil(portion), "{polls} polls");
        }
    }

    #[tokio::test]
    async fn a_flood_of_settings_ends_its_connection() {
        for (times, passes) in [(WALKS, true), (100 * WALKS, false)] {
            let sent = [vec![0; PREFACE], frame(SETTINGS, 0, 0, &[0; 6]).repeat(times as usize)].concat();
            let read = BudgetedInput::new(&sent[..], &FrameBudget::default(), Spare::of(0))
                .read_to_end(&mut Vec::new())
                .await;
            assert_eq!(read.is_ok(), passes);
        }
    }

    #[tokio::test]
    async fn a_promise_or_a_head_that_breaks_off_ends_its_connection() {
        let broken_by = |kind, length| {
            [frame(HEADERS, 0, 1, &[0]), frame(kind, END_HEADERS, 1, &vec![0; length])].concat()
        };
        let promise = frame(PUSH_PROMISE, END_HEADERS, 1, &[0, 0, 0, 2, 0x82, 0x82]);
        for frames in [promise, broken_by(DATA, 1), broken_by(CONTINUATION, LARGEST + 1)] {
            let sent = [vec![0; PREFACE], frames].concat();
            let budget = FrameBudget::default();
            BudgetedInput::new(&sent[..], &budget, Spare::of(1))
                .read_to_end(&mut Vec::new())
                .await
                .unwrap_err();
        }
    }

    #[tokio::test]
    async fn a_head_of_several_frames_borrows_room_until_its_last_byte() {
        let head = [frame(HEADERS, 0, 1, &[0; 100]), frame(9, END_HEADERS, 1, &[0; 100])].concat();
        let sent = [&[0; PREFACE], &head[..], &head].concat();
        let budget = FrameBudget::default();
        let spare = Spare::of(1);
        let mut unfinished = BudgetedInput::new(&sent[..sent.len() - 1], &budget, spare.clone());
        unfinished.read_to_end(&mut Vec::new()).await.unwrap();
        let whole = || BudgetedInput::new(&sent[..], &budget, spare.clone());
        whole().read_to_end(&mut Vec::new()).await.unwrap_err();
        drop(unfinished);
        let mut finished = whole();
        finished.read_to_end(&mut Vec::new()).await.unwrap();
        assert_eq!(spare.all.available_permits(), 1);
    }

    #[tokio::test]
    async fn what_never_shrinks_is_borrowed_for_good_or_ends_its_connection() {
        // Its table is empty from the start.
        let start =
            [vec![0; PREFACE], frame(SETTINGS, 1, 0, &[]), frame(HEADERS, END_HEADERS, 1, &[NO_TABLE])];
        let rest = frame(CONTINUATION, 0, 3, &[0; LARGEST]).repeat(3);
        let head = [frame(HEADERS, 0, 3, &[0; 10]), rest, frame(CONTINUATION, END_HEADERS, 3, &[0])].concat();
        let [trailers, request] = [1, 3].map(|stream| frame(HEADERS, END_HEADERS, stream, &[0; 10_000]));
        for (streams, frames, borrowed) in [
            (100, request, Some(0)),
            (0, head.clone(), Some(1)),
            (0, trailers.clone(), Some(1)),
            (500, Vec::new(), Some(2)),
            (500, [head, trailers].concat(), None),
        ] {
            let sent = [start.concat(), frames].concat();
            let budget = FrameBudget::default();
            let spare = Spare::of(3);
            budget.count_streams(streams);
            let mut input = BudgetedInput::new(&sent[..], &budget, spare.clone());
            let read = input.read_to_end(&mut Vec::new()).await;
            assert_eq!(read.ok().map(|_| 3 - spare.all.available_permits()), borrowed, "{streams} streams");
        }
    }
}
