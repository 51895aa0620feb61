//! Memory that the table of headers of an HTTP/2 connection may keep alive.
//!
//! h2 stores the pseudo-headers in that table as slices of the buffers they came in, so 4 KiB of entries can hold megabytes, also
//! on an idle connection. So the server asks for a table of no size, but h2 lets a client ignore that. Until a client has emptied its
//! table, frames are counted on their way in, each head that may leave an entry as if it had. A connection whose count outgrows its room is asked to end.

use super::hpack::may_add_pseudo_header;
use super::spare::{Borrowed, STEP, Spare};
use std::io::{Error, IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Bytes that a connection has by itself, and the step in which it borrows more: hundreds of a browser's requests.
const ROOM: usize = STEP;

/// Bytes beyond its room for requests that are on their way when it is asked to end.
const GRACE: usize = 2 * ROOM;

/// The largest buffer of frames that are no heads.
const BUFFER: usize = 32 << 10;

/// The entries that a table can have, each in the largest buffer of a head.
const MOST: usize = 128 * ROOM;

pub(super) const PREFACE: usize = 24;
pub(super) const HEADERS: u8 = 1;
pub(super) const SETTINGS: u8 = 4;
/// No client may send it, and h2 decodes it before it says so.
pub(super) const PUSH_PROMISE: u8 = 5;
const CONTINUATION: u8 = 9;

const ACK: u8 = 0x01;
pub(super) const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
/// Five bytes stand before the headers.
const PRIORITY: u8 = 0x20;

/// At the beginning of a head: the table has the size 0 (RFC 7541, 6.3).
const NO_TABLE: u8 = 0x20;

/// A connection whose frames are counted.
pub(super) struct Pinned<S> {
    stream: S,
    /// None once the table is empty for good.
    count: Option<Count>,
}

struct Count {
    /// Bytes until the next frame.
    skip: usize,
    /// As much as has come of that frame's header, and of a head's first bytes.
    start: Vec<u8>,
    /// The client has acknowledged the settings: from then on h2 refuses a larger table.
    agreed: bool,
    /// Bytes of other frames since the last head.
    between: usize,
    bytes: usize,
    spare: Spare,
    borrowed: Vec<Borrowed>,
    full: Arc<AtomicBool>,
}

impl<S> Pinned<S> {
    /// The flag tells when the connection should end.
    pub(super) fn new(stream: S, spare: Spare) -> (Self, Arc<AtomicBool>) {
        let (start, borrowed, full) = (Vec::new(), Vec::new(), Arc::<AtomicBool>::default());
        let count = Count {
            skip: PREFACE,
            start,
            agreed: false,
            between: 0,
            bytes: 0,
            spare,
            borrowed,
            full: full.clone(),
        };
        (Pinned { stream, count: Some(count) }, full)
    }

    fn read(&mut self, bytes: &[u8]) -> Result<()> {
        if let Some(count) = &mut self.count
            && count.read(bytes)?
        {
            self.count = None;
        }
        Ok(())
    }
}

/// Whether a head that begins so, behind its frame's length and type, empties the table.
fn empties_table(start: &[u8]) -> bool {
    match *start {
        [flags, _, _, _, _, NO_TABLE, ..] if flags & (PADDED | PRIORITY) == 0 => true,
        // h2 does not decode the head of a stream that depends on itself. The first bit is no part of either number.
        [flags, a, b, c, d, e, f, g, h, _, NO_TABLE] if flags & (PADDED | PRIORITY) == PRIORITY => {
            [a << 1, b, c, d] != [e << 1, f, g, h]
        }
        _ => false,
    }
}

/// Whether a frame is a whole head, and one that puts no pseudo-header into the table.
fn adds_nothing(flags: u8, frame: &[u8]) -> bool {
    let block = frame.get(if flags & PRIORITY == 0 { 0 } else { 5 }..);
    flags & (END_HEADERS | PADDED) == END_HEADERS && block.is_some_and(|block| !may_add_pseudo_header(block))
}

impl Count {
    /// True when there is no more to count.
    fn read(&mut self, mut bytes: &[u8]) -> Result<bool> {
        loop {
            let skipped = self.skip.min(bytes.len());
            (self.skip, bytes) = (self.skip - skipped, &bytes[skipped..]);
            let Some(byte) = bytes.split_off_first() else { return Ok(false) };
            self.start.push(*byte);
            let [high, middle, low, kind, flags, _, _, _, _, ref first @ ..] = self.start[..] else {
                continue;
            };
            let length = usize::from(high) << 16 | usize::from(middle) << 8 | usize::from(low);
            if kind == HEADERS && first.len() < length.min(6) {
                continue;
            }
            self.skip = length - first.len();
            match kind {
                HEADERS if self.agreed && empties_table(&self.start[4..]) => return Ok(true),
                // Buffers grow by doubling. Java's client keeps no table, and never says so again.
                HEADERS
                    if bytes
                        .get(..self.skip)
                        .is_some_and(|rest| adds_nothing(flags, &[first, rest].concat())) =>
                {
                    self.between = BUFFER.min(self.between + 2 * (9 + length));
                }
                HEADERS | PUSH_PROMISE | CONTINUATION => self.head(2 * (9 + length))?,
                _ => self.between = BUFFER.min(self.between + 9 + length),
            }
            self.agreed |= kind == SETTINGS && flags & ACK != 0;
            self.start.clear();
        }
    }

    fn head(&mut self, bytes: usize) -> Result<()> {
        self.bytes = MOST.min(self.bytes + bytes + std::mem::take(&mut self.between));
        while let Some(over @ 1..) = self.bytes.checked_sub((1 + self.borrowed.len()) * ROOM) {
            let Some(more) = self.spare.borrow() else {
                self.full.store(true, Ordering::Relaxed);
                return if over > GRACE {
                    Err(Error::other("the client's heads take too much memory"))
                } else {
                    Ok(())
                };
            };
            self.borrowed.push(more);
        }
        Ok(())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Pinned<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let (me, before) = (self.get_mut(), buf.filled().len());
        ready!(Pin::new(&mut me.stream).poll_read(cx, buf))?;
        Poll::Ready(me.read(&buf.filled()[before..]))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Pinned<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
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
    use crate::http::received::tests::frame;
    use crate::http::spare::RESERVE;
    use tokio::io::{AsyncWriteExt, DuplexStream};
    use tokio::sync::Semaphore;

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
            ack.clone(),
            // The table is made large again before the client agrees.
            [head(0, &[NO_TABLE, 0x3f, 0xe1, 0x1f]), ack.clone()].concat(),
            [ack.clone(), head(PRIORITY, &[0x80, 0, 0, 1, 0, NO_TABLE])].concat(),
        ];
        for before in &cheats {
            let ours = peak(before, |stream| Pinned::new(stream, spare(0, 0)).0);
            let plain = peak(before, |stream| stream);
            assert!(ours < 500_000, "{ours} bytes");
            assert!(plain > 700_000, "h2 holds only {plain} bytes by itself: counting may be needless now");
        }
        let emptied = peak(&[ack, head(0, &[NO_TABLE])].concat(), |stream| stream);
        assert!(emptied < 200_000, "{emptied} bytes");
    }

    #[test]
    fn a_connection_borrows_room_before_it_is_asked_to_end_however_its_bytes_are_cut() {
        let spare = spare(9, 1);
        let client = spare.client.clone();
        let (mut pinned, full) = Pinned::new((), spare);
        pinned.read(&[0; PREFACE]).unwrap();
        let mut heads = |number| {
            let bytes = frame(HEADERS, 5, 1, &[1; 503]).repeat(number);
            bytes.chunks(7).try_for_each(|piece| pinned.read(piece)).map(|()| full.load(Ordering::Relaxed))
        };
        assert_eq!([heads(256).unwrap(), heads(1).unwrap(), heads(255).unwrap()], [false, true, true]);
        pinned.read(&frame(PUSH_PROMISE, 4, 1, &[1; 503])).unwrap_err();
        drop(pinned);
        assert_eq!(client.available_permits(), 1 + RESERVE);
    }

    #[test]
    fn a_client_that_has_emptied_its_table_needs_no_room_and_gives_back_what_it_had() {
        for (flags, first) in
            [(4, &[NO_TABLE, 0x83][..]), (4 | PRIORITY, &[0x80, 0, 0, 0, 0xdb, NO_TABLE, 0x83])]
        {
            let spare = spare(1, 1);
            let all = spare.all.clone();
            let (mut pinned, full) = Pinned::new((), spare);
            let upload =
                [frame(HEADERS, 4, 1, &[0x83, 0x44, 1, b'/']), frame(0, 1, 1, &[0; 16_000])].concat();
            pinned.read(&[vec![0; PREFACE], upload.repeat(10)].concat()).unwrap();
            assert_eq!(all.available_permits(), 0);
            let later = [frame(SETTINGS, ACK, 0, &[]), frame(HEADERS, flags, 3, first), upload.repeat(100)];
            later.concat().chunks(7).try_for_each(|piece| pinned.read(piece)).unwrap();
            assert!(!full.load(Ordering::Relaxed) && all.available_permits() == 1);
        }
    }

    #[test]
    fn uploads_of_a_client_that_never_uses_its_table_need_no_room() {
        let (mut pinned, full) = Pinned::new((), spare(0, 0));
        let upload = [frame(HEADERS, 4, 1, &[0x83, 0x04, 1, b'/']), frame(0, 1, 1, &[0; 16_000])].concat();
        pinned.read(&[vec![0; PREFACE], upload.repeat(1000)].concat()).unwrap();
        assert!(!full.load(Ordering::Relaxed));
    }
}
