//! Memory that the table of headers of an HTTP/2 connection may keep alive.
//!
//! h2 stores the pseudo-headers in that table as slices of the buffers they came in, so 4 KiB of entries can hold megabytes, also
//! on an idle connection. So the server asks for a table of no size, but h2 leaves it to the client to empty it. Until that is done, frames
//! are counted on their way in, each head as if it left an entry. A connection whose count outgrows its room is asked to end.
//! Its [peaks](super::peaks) are in the same room.
//!
//! Two kinds of clients agree and never do it. HAProxy fills the table and never reads it, so the order is put into one of its heads.
//! Go before 1.20 reads it at the beginning of nearly every head, and goes on being counted.

use super::frames::{ACK, CONTINUATION, Frame, HEADER, HEADERS, LARGEST, PADDED, PRIORITY, SETTINGS};
use super::spare::{Borrowed, STEP, Spare};

/// Bytes that a connection has by itself, and the step in which it borrows more: hundreds of a browser's requests.
const ROOM: usize = STEP;

/// Bytes beyond its room for requests that are on their way when it is asked to end.
const GRACE: usize = 2 * ROOM;

/// The largest buffer of frames that are no heads.
const BUFFER: usize = 32 << 10;

/// The entries that a table can have, each in the largest buffer of a head.
const MOST: usize = 128 * ROOM;

/// At the beginning of a head: the table has the size 0 (RFC 7541, 6.3).
pub(super) const NO_TABLE: u8 = 0x20;

/// The least byte that stands for an entry which the client has made (RFC 7541, 6.1).
const OWN_ENTRY: u8 = 0x80 + 62;

/// The count of one connection.
#[derive(Default)]
pub(super) struct Pinned {
    /// The client has acknowledged the settings: from then on h2 refuses a larger table.
    agreed: bool,
    /// It has been seen to read its table.
    reads: bool,
    /// A head has begun that empties the table for good.
    emptied: bool,
    /// All of that head has been passed on.
    passed: bool,
    /// Bytes of other frames since the last head.
    between: usize,
    bytes: usize,
    /// Bytes that stay when the table is emptied.
    pub(super) lasting: usize,
    borrowed: Vec<Borrowed>,
}

/// How a count stands to its room.
pub(super) enum Fit {
    Within,
    /// The connection should end.
    Full,
    /// It has to, at once.
    Beyond,
}

impl Pinned {
    /// Looks at a frame for whether it empties the table. If it has to be made to: after how many of its bytes to put [`NO_TABLE`].
    pub(super) fn empty_with(&mut self, head: &Frame<'_>) -> Option<usize> {
        if head.kind != HEADERS || self.emptied {
            return None;
        }
        let after = match (head.flags & (PADDED | PRIORITY), head.stream, head.first) {
            (0, ..) => 0,
            // h2 does not decode the head of a stream that depends on itself. The first bit is no part of either number.
            (PRIORITY, [a, b, c, d], &[e, f, g, h, _, ..]) if [a << 1, b, c, d] != [e << 1, f, g, h] => 5,
            _ => return None,
        };
        let first = head.first.get(after).copied();
        self.reads |= first >= Some(OWN_ENTRY);
        // Not at once: a client's first head has nothing to read.
        let is_made_to =
            first != Some(NO_TABLE) && !self.reads && self.bytes > ROOM / 2 && head.length < LARGEST;
        self.emptied = self.agreed && (is_made_to || first == Some(NO_TABLE));
        (self.emptied && is_made_to).then_some(after)
    }

    /// The present frame has been passed on whole.
    pub(super) fn pass(&mut self) {
        self.passed = self.emptied;
    }

    /// h2 asks for more, so it has decoded all whole frames that it was given.
    pub(super) fn decoded(&mut self) {
        if self.passed {
            self.bytes = 0;
            self.borrowed.truncate(self.lasting.saturating_sub(1) / ROOM);
        }
    }

    pub(super) fn count(&mut self, frame: &Frame<'_>, spare: &Spare) -> Fit {
        let bytes = HEADER + frame.length;
        match frame.kind {
            _ if self.emptied => {}
            // Buffers grow by doubling.
            HEADERS | CONTINUATION => {
                self.bytes = MOST.min(self.bytes + 2 * bytes + std::mem::take(&mut self.between))
            }
            kind => {
                self.between = BUFFER.min(self.between + bytes);
                self.agreed |= kind == SETTINGS && frame.flags & ACK != 0;
            }
        }
        while let Some(over @ 1..) = (self.bytes + self.lasting).checked_sub((1 + self.borrowed.len()) * ROOM)
        {
            match spare.borrow() {
                Some(more) => self.borrowed.push(more),
                None if over > GRACE => return Fit::Beyond,
                None => return Fit::Full,
            }
        }
        Fit::Within
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http2::frame_budget::{BudgetedInput, FrameBudget};
    use crate::http2::frames::PREFACE;
    use crate::http2::received::tests::frame;
    use crate::http2::spare::RESERVE;
    use std::io::Result;
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};
    use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream};
    use tokio::sync::Semaphore;
    use tokio::task::unconstrained;

    fn spare(all: usize, client: usize) -> Spare {
        Spare { all: Semaphore::new(all).into(), ..Spare::of(client) }
    }

    /// The most memory that a server takes for 90 requests, each of which leaves a small entry in a large buffer. Before them the client
    /// sends other frames.
    fn peak<S: AsyncRead + AsyncWrite + Unpin>(before: &[u8], wrap: impl FnOnce(DuplexStream) -> S) -> u64 {
        let exchange = async {
            let (mut client, server) = tokio::io::duplex(16 << 10);
            let asking = async {
                client.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await?;
                client.write_all(&[&frame(SETTINGS, 0, 0, &[]), before].concat()).await?;
                for stream in (3..182).step_by(2) {
                    // GET http://x/, with the host as a new entry; then a frame of no meaning.
                    client.write_all(&frame(HEADERS, 5, stream, &[0x82, 0x86, 0x84, 0x41, 1, b'x'])).await?;
                    client.write_all(&frame(0xf0, 0, 0, &[0; 16_000])).await?;
                }
                Result::Ok(())
            };
            let serving = async {
                let server =
                    h2::server::Builder::new().header_table_size(0).handshake::<_, &[u8]>(wrap(server));
                let mut server = server.await.unwrap();
                while let Some(Ok(_)) = server.accept().await {}
            };
            tokio::select! { _ = asking => {}, () = serving => {} }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        allocation_counter::measure(|| runtime.block_on(exchange)).bytes_max
    }

    #[test]
    fn a_table_of_headers_holds_no_more_than_its_room_whatever_its_client_pretends() {
        let ack = frame(SETTINGS, ACK, 0, &[]);
        let head = |flags, first: &[u8]| {
            frame(HEADERS, 5 | flags, 1, &[first, &[0x82, 0x86, 0x84, 1, 1, b'x']].concat())
        };
        let cheats = [
            Vec::new(),
            ack.clone(),
            // The table is made large again before the client agrees.
            [head(0, &[NO_TABLE, 0x3f, 0xe1, 0x1f]), ack.clone()].concat(),
            [ack.clone(), head(PRIORITY, &[0x80, 0, 0, 1, 0])].concat(),
        ];
        for before in &cheats {
            let budget = FrameBudget::default();
            let ours = peak(before, |stream| {
                let (input, output) = tokio::io::split(stream);
                tokio::io::join(BudgetedInput::new(input, &budget, spare(0, 0)), output)
            });
            let plain = peak(before, |stream| stream);
            // Only a client that never agrees is asked to end.
            assert_eq!(budget.is_full(), before.is_empty());
            assert!(ours < if before.is_empty() { 500_000 } else { 200_000 }, "{ours} bytes");
            assert!(plain > 700_000, "h2 holds only {plain} bytes by itself: counting may be needless now");
        }
    }

    /// The same frames with a new stream for each head, from this one on. On an old one they would be trailers.
    fn numbered(mut stream: u32, mut frames: Vec<u8>) -> Vec<u8> {
        let mut at = 0;
        while let Some([_, high, low, kind, _, number @ ..]) = frames.get_mut(at..at + HEADER) {
            if *kind == HEADERS {
                number.copy_from_slice(&stream.to_be_bytes());
                stream += 2;
            }
            at += HEADER + usize::from(u16::from_be_bytes([*high, *low]));
        }
        frames
    }

    /// A connection whose bytes arrive in pieces of one size.
    struct Client<'a> {
        output: DuplexStream,
        input: BudgetedInput<'a, DuplexStream>,
        budget: &'a FrameBudget,
    }

    impl<'a> Client<'a> {
        async fn new(budget: &'a FrameBudget, spare: Spare) -> Client<'a> {
            let (output, input) = tokio::io::duplex(1 << 20);
            let mut client = Client { output, input: BudgetedInput::new(input, budget, spare), budget };
            client.send(&[0; PREFACE], PREFACE).await.unwrap();
            client
        }

        /// What h2 gets of it.
        async fn send(&mut self, bytes: &[u8], pieces: usize) -> Result<Vec<u8>> {
            let mut got = Vec::new();
            let mut room = vec![0; pieces];
            for piece in bytes.chunks(pieces) {
                self.budget.begin();
                self.output.write_all(piece).await?;
                let cx = &mut Context::from_waker(Waker::noop());
                while let Poll::Ready(length) = pin!(unconstrained(self.input.read(&mut room))).poll(cx)? {
                    got.extend(&room[..length]);
                }
            }
            Ok(got)
        }
    }

    #[tokio::test]
    async fn a_connection_borrows_room_before_it_is_asked_to_end_however_its_bytes_are_cut() {
        let spare = spare(9, 1);
        let budget = FrameBudget::default();
        let mut client = Client::new(&budget, spare.clone()).await;
        for (stream, heads, full) in [(1, 256, false), (601, 1, true), (603, 255, true)] {
            client.send(&numbered(stream, frame(HEADERS, 5, 1, &[1; 503]).repeat(heads)), 7).await.unwrap();
            assert_eq!(budget.is_full(), full);
        }
        client.send(&numbered(2001, frame(HEADERS, 4, 1, &[1; 503])), 512).await.unwrap_err();
        drop(client);
        assert_eq!(spare.connection.available_permits(), 1 + RESERVE);
    }

    #[tokio::test]
    async fn the_first_head_that_can_empties_the_table_and_gives_back_its_room() {
        let upload = [frame(HEADERS, 4, 1, &[0x83, 0x44, 1, b'/']), frame(0, 1, 1, &[0; 16_000])].concat();
        let unfit = [
            frame(SETTINGS, ACK, 0, &[]),
            frame(HEADERS, 4, 1, &[0x83; LARGEST]),
            frame(HEADERS, 4 | PADDED, 1, &[1]),
            frame(HEADERS, 4 | PRIORITY, 1, &[0; 4]),
        ];
        let before = numbered(1, [upload.repeat(10), unfit.concat()].concat());
        for (flags, priority) in [(4, &[][..]), (4 | PRIORITY, &[0x80, 0, 0, 0, 0xdb])] {
            for (length, pieces) in [(0, 7), (1, 1), (255, 7), (LARGEST - 6, 9000)] {
                let spare = spare(1, 1);
                let budget = FrameBudget::default();
                let mut client = Client::new(&budget, spare.clone()).await;
                assert!(client.send(&before, 9000).await.unwrap() == before);
                assert_eq!(spare.all.available_permits(), 0);

                let block = Vec::from_iter((0..=255).cycle().take(length));
                let head = |order: &[u8]| frame(HEADERS, flags, 99, &[priority, order, &block].concat());
                let sent = head(&[]);
                let (most, last) = sent.split_at(sent.len() - 1);
                let got = client.send(most, pieces).await.unwrap();
                assert_eq!(spare.all.available_permits(), 0, "h2 decodes no part of a frame");
                assert_eq!([got, client.send(last, 1).await.unwrap()].concat(), head(&[NO_TABLE]));
                let later = numbered(101, upload.repeat(100));
                assert!(client.send(&later, 9000).await.unwrap() == later);
                assert!(!budget.is_full() && spare.all.available_permits() == 1);
            }
        }
    }

    #[tokio::test]
    async fn heads_stay_as_they_are_if_their_client_empties_its_table_or_reads_it() {
        for (first, is_counted) in [(NO_TABLE, false), (OWN_ENTRY, true)] {
            let budget = FrameBudget::default();
            let mut client = Client::new(&budget, spare(0, 0)).await;
            let head = |first| frame(HEADERS, 5, 1, &[first; LARGEST / 2]);
            let largest = frame(HEADERS, 5, 1, &[first; LARGEST]);
            let sent = [frame(SETTINGS, ACK, 0, &[]), head(0x41), largest, head(0x41).repeat(8)];
            let sent = numbered(1, sent.concat());
            assert!(client.send(&sent, 9000).await.unwrap() == sent);
            assert_eq!(budget.is_full(), is_counted);
        }
    }
}
