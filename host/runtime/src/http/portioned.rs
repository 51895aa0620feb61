//! The input of an HTTP/2 connection, a few frames of bodies at a time.
//!
//! h2 reads all that the socket has, and notes each frame of a body in a table that never shrinks: ten bytes on the wire take 240 there,
//! for as long as the connection lasts. So its input pauses until those who [copy](super::received) them out have had their turn.

use super::pinned::{END_HEADERS, HEADERS, PREFACE, PUSH_PROMISE, SETTINGS};
use super::spare::{Borrowed, Spare};
use std::io::{Error, Result};
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufRead, AsyncRead, BufReader, ReadBuf};

/// Frames of bodies that h2 gets in one poll of its task.
const FRAMES: usize = 128;

/// Bytes that are read at once: the largest frame.
const BUFFER: usize = 16 << 10;

/// Frames for which h2 walks all streams of their connection: so many may come at once, and then one in so much time. Clients that tune
/// their window send fewer.
const WALKS: u32 = 256;
const BETWEEN_WALKS: Duration = Duration::from_millis(100);

const DATA: u8 = 0;
const GOAWAY: u8 = 7;

pub(super) struct Portioned<'a, R> {
    input: BufReader<R>,
    /// Frames of bodies so far. Whoever polls the connection's task sets it to zero each time.
    frames: &'a AtomicUsize,
    /// Bytes until the next frame.
    skip: usize,
    /// As much as has come of that frame's header.
    header: Vec<u8>,
    /// Until when its [`WALKS`] so far would take at their pace.
    walks: Instant,
    spare: Spare,
    /// For a head of several frames while it arrives: h2 decodes each at once, to twenty times its bytes.
    head: Option<Borrowed>,
    /// The present frame is the last of a head, if it is of one.
    ends_head: bool,
}

impl<'a, R: AsyncRead> Portioned<'a, R> {
    pub(super) fn new(input: R, frames: &'a AtomicUsize, spare: Spare) -> Self {
        Portioned {
            input: BufReader::with_capacity(BUFFER, input),
            frames,
            skip: PREFACE,
            header: Vec::new(),
            walks: Instant::now(),
            spare,
            head: None,
            ends_head: true,
        }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Portioned<'_, R> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let Portioned { input, frames, skip, header, walks, spare, head, ends_head } = self.get_mut();
        if frames.load(Relaxed) >= FRAMES {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let there = ready!(Pin::new(&mut *input).poll_fill_buf(cx))?;
        let (there, mut taken) = (&there[..there.len().min(buf.remaining())], 0);
        while frames.load(Relaxed) < FRAMES {
            let skipped = (*skip).min(there.len() - taken);
            (*skip, taken) = (*skip - skipped, taken + skipped);
            if *skip == 0 && *ends_head {
                *head = None;
            }
            let Some(byte) = there.get(taken) else { break };
            header.push(*byte);
            taken += 1;
            if let [high, middle, low, kind, flags, _, _, _, _] = header[..] {
                *skip = usize::from(high) << 16 | usize::from(middle) << 8 | usize::from(low);
                frames.fetch_add(usize::from(kind == DATA), Relaxed);
                if matches!(kind, SETTINGS | GOAWAY) {
                    let now = Instant::now();
                    *walks = now.max(*walks) + BETWEEN_WALKS;
                    if *walks > now + WALKS * BETWEEN_WALKS {
                        return Poll::Ready(Err(Error::other("the client changes its settings without end")));
                    }
                }
                *ends_head = flags & END_HEADERS != 0;
                if matches!(kind, HEADERS | PUSH_PROMISE) && !*ends_head {
                    *head = Some(
                        spare
                            .borrow_briefly()
                            .ok_or_else(|| Error::other("too many large heads arrive at once"))?,
                    );
                }
                header.clear();
            }
        }
        buf.put_slice(&there[..taken]);
        Pin::new(input).consume(taken);
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::received::tests::frame;
    use std::task::Waker;
    use tokio::io::AsyncReadExt;

    #[test]
    fn tiny_frames_of_a_body_come_in_portions_and_all_arrive() {
        let sent =
            [vec![0; PREFACE], frame(1, 4, 1, &[0; 20_000]), frame(DATA, 0, 1, b"x").repeat(1000)].concat();
        let (frames, mut got, mut polls) = (AtomicUsize::new(0), Vec::new(), 1);
        {
            let mut input = Portioned::new(&sent[..], &frames, Spare::of(0));
            let mut reading = std::pin::pin!(input.read_to_end(&mut got));
            while reading.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
                frames.store(0, Relaxed);
                polls += 1;
            }
        }
        assert!(got == sent && polls == 1000_usize.div_ceil(FRAMES), "{polls} polls");
    }

    #[tokio::test]
    async fn a_flood_of_settings_ends_its_connection() {
        for (times, passes) in [(WALKS, true), (100 * WALKS, false)] {
            let sent = [vec![0; PREFACE], frame(SETTINGS, 0, 0, &[0; 6]).repeat(times as usize)].concat();
            let read = Portioned::new(&sent[..], &AtomicUsize::new(0), Spare::of(0))
                .read_to_end(&mut Vec::new())
                .await;
            assert_eq!(read.is_ok(), passes);
        }
    }

    #[tokio::test]
    async fn a_head_of_several_frames_borrows_room_until_its_last_byte() {
        let head = [frame(HEADERS, 0, 1, &[0; 100]), frame(9, END_HEADERS, 1, &[0; 100])].concat();
        let (sent, frames, spare) =
            ([&[0; PREFACE], &head[..], &head].concat(), AtomicUsize::new(0), Spare::of(1));
        let mut unfinished = Portioned::new(&sent[..sent.len() - 1], &frames, spare.clone());
        unfinished.read_to_end(&mut Vec::new()).await.unwrap();
        let whole = || Portioned::new(&sent[..], &frames, spare.clone());
        whole().read_to_end(&mut Vec::new()).await.unwrap_err();
        drop(unfinished);
        let mut finished = whole();
        finished.read_to_end(&mut Vec::new()).await.unwrap();
        assert_eq!(spare.all.available_permits(), 1);
    }
}
