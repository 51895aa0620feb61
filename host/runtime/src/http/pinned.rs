//! Memory that the table of headers of an HTTP/2 connection may keep alive.
//!
//! h2 stores the pseudo-headers in that table as slices of the buffers they came in, so 4 KiB of entries can hold megabytes, also
//! on an idle connection. Nothing tells which ones do. So the frames are counted on their way in, each head that may
//! leave one as if it had. A connection whose count outgrows its room is asked to end, and its client makes another.

use super::hpack::may_add_pseudo_header;
use std::io::{Error, IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes that a connection has by itself, and the step in which it borrows more: hundreds of a browser's requests.
const ROOM: usize = 128 << 10;

/// Bytes beyond its room for requests that are on their way when it is asked to end.
const GRACE: usize = 2 * ROOM;

/// The largest buffer of frames that are no heads.
const BUFFER: usize = 32 << 10;

/// The entries that a table can have, each in the largest buffer of a head.
const MOST: usize = 128 * ROOM;

const PREFACE: usize = 24;
const HEADERS: u8 = 1;
/// No client may send it, and h2 decodes it before it says so.
const PUSH_PROMISE: u8 = 5;
const CONTINUATION: u8 = 9;

const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
/// Five bytes stand before the headers.
const PRIORITY: u8 = 0x20;

/// Steps that a connection keeps when room is scarce. What it has borrowed comes back only when it ends.
const MODEST: usize = 16;

/// Room that connections borrow, a permit for each step.
pub(super) struct Spare {
    pub(super) all: Arc<Semaphore>,
    /// With fewer permits left it is scarce.
    pub(super) scarce: usize,
    /// The part of it that this connection's client may have.
    pub(super) client: Arc<Semaphore>,
}

impl Spare {
    fn borrow(&self) -> Option<[OwnedSemaphorePermit; 2]> {
        Some([self.client.clone().try_acquire_owned().ok()?, self.all.clone().try_acquire_owned().ok()?])
    }

    /// Whether the rest is for the requests that are on their way when a connection is asked to end.
    fn is_scarce(&self) -> bool {
        self.all.available_permits() < self.scarce || self.client.available_permits() < 2 * MODEST
    }
}

/// A connection whose frames are counted.
pub(super) struct Pinned<S> {
    stream: S,
    count: Count,
}

struct Count {
    /// Bytes until the next frame.
    skip: usize,
    /// As much of that frame's header as has come.
    header: Vec<u8>,
    /// Bytes of other frames since the last head.
    between: usize,
    bytes: usize,
    spare: Spare,
    borrowed: Vec<[OwnedSemaphorePermit; 2]>,
    full: Arc<AtomicBool>,
}

impl<S> Pinned<S> {
    /// The flag tells when the connection should end.
    pub(super) fn new(stream: S, spare: Spare) -> (Self, Arc<AtomicBool>) {
        let (header, borrowed, full) = (Vec::new(), Vec::new(), Arc::<AtomicBool>::default());
        let count =
            Count { skip: PREFACE, header, between: 0, bytes: 0, spare, borrowed, full: full.clone() };
        (Pinned { stream, count }, full)
    }
}

impl Count {
    fn read(&mut self, mut bytes: &[u8]) -> Result<()> {
        loop {
            let skipped = self.skip.min(bytes.len());
            let (header, rest) =
                bytes[skipped..].split_at((9 - self.header.len()).min(bytes.len() - skipped));
            self.header.extend_from_slice(header);
            (self.skip, bytes) = (self.skip - skipped, rest);
            let [high, middle, low, kind, flags, _, _, _, _] = self.header[..] else { return Ok(()) };
            self.header.clear();
            self.skip = usize::from(high) << 16 | usize::from(middle) << 8 | usize::from(low);
            let whole = bytes.get(if flags & PRIORITY == 0 { 0 } else { 5 }..self.skip);
            let whole = whole.filter(|_| flags & (END_HEADERS | PADDED) == END_HEADERS);
            match kind {
                // Buffers grow by doubling.
                HEADERS if whole.is_some_and(|block| !may_add_pseudo_header(block)) => {
                    self.between = BUFFER.min(self.between + 2 * (9 + self.skip));
                }
                HEADERS | PUSH_PROMISE | CONTINUATION => self.head(2 * (9 + self.skip))?,
                _ => self.between = BUFFER.min(self.between + 9 + self.skip),
            }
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
        if self.borrowed.len() > MODEST && self.spare.is_scarce() {
            self.full.store(true, Ordering::Relaxed);
        }
        Ok(())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Pinned<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let (me, before) = (self.get_mut(), buf.filled().len());
        ready!(Pin::new(&mut me.stream).poll_read(cx, buf))?;
        Poll::Ready(me.count.read(&buf.filled()[before..]))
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
    use tokio::io::{AsyncWriteExt, DuplexStream};

    fn spare(all: usize, client: usize) -> Spare {
        Spare { all: Semaphore::new(all).into(), scarce: all / 2, client: Semaphore::new(client).into() }
    }

    /// The most memory that a server takes for 90 requests, each of which leaves a small entry in a large buffer.
    fn peak<S: AsyncRead + AsyncWrite + Unpin>(wrap: impl FnOnce(DuplexStream) -> S) -> u64 {
        let exchange = async {
            let (mut client, server) = tokio::io::duplex(16 << 10);
            let asking = async {
                client.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await?;
                client.write_all(&frame(4, 0, 0, &[])).await?;
                for stream in (1..180).step_by(2) {
                    // GET http://x/, with the host as a new entry; then a frame of no meaning.
                    client.write_all(&frame(HEADERS, 5, stream, &[0x82, 0x86, 0x84, 0x41, 1, b'x'])).await?;
                    client.write_all(&frame(0xf0, 0, 0, &[0; 16_000])).await?;
                }
                Result::Ok(())
            };
            let serving = async {
                let mut server = h2::server::handshake(wrap(server)).await.unwrap();
                while let Some(Ok(_)) = server.accept().await {}
            };
            tokio::select! { _ = asking => {}, () = serving => {} }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        allocation_counter::measure(|| runtime.block_on(exchange)).bytes_max
    }

    #[test]
    fn a_table_of_headers_holds_no_more_than_its_room() {
        let (ours, plain) = (peak(|stream| Pinned::new(stream, spare(0, 0)).0), peak(|stream| stream));
        assert!(ours < 500_000, "{ours} bytes");
        assert!(plain > 700_000, "h2 holds only {plain} bytes by itself: counting may be needless now");
    }

    #[test]
    fn a_connection_borrows_room_before_it_is_asked_to_end_however_its_bytes_are_cut() {
        let (Pinned { mut count, .. }, full) = Pinned::new((), spare(9, 1));
        let spare = count.spare.client.clone();
        count.read(&[0; PREFACE]).unwrap();
        let mut heads = |number| {
            let bytes = frame(HEADERS, 5, 1, &[1; 503]).repeat(number);
            bytes.chunks(7).try_for_each(|piece| count.read(piece)).map(|()| full.load(Ordering::Relaxed))
        };
        assert_eq!([heads(256).unwrap(), heads(1).unwrap(), heads(255).unwrap()], [false, true, true]);
        count.read(&frame(PUSH_PROMISE, 4, 1, &[1; 503])).unwrap_err();
        drop(count);
        assert_eq!(spare.available_permits(), 1);
    }

    #[test]
    fn a_connection_that_has_much_is_asked_to_end_while_there_is_room_for_what_is_on_its_way() {
        let (Pinned { mut count, .. }, full) = Pinned::new((), spare(100, 100));
        while !full.load(Ordering::Relaxed) {
            count.head(BUFFER).unwrap();
        }
        (0..100).try_for_each(|_| count.head(BUFFER)).unwrap();
    }

    #[test]
    fn a_browsers_uploads_need_no_room() {
        let (Pinned { mut count, .. }, full) = Pinned::new((), spare(0, 0));
        count.read(&[0; PREFACE]).unwrap();
        let head = frame(
            HEADERS,
            END_HEADERS | PRIORITY,
            1,
            &[0x80, 0, 0, 0, 0xdb, 0x83, 0xbe, 0x04, 1, b'/', 0x5c, 1, b'9'],
        );
        count.read(&[head, frame(0, 1, 1, &[0; 16_000])].concat().repeat(1000)).unwrap();
        assert!(!full.load(Ordering::Relaxed));
    }
}
