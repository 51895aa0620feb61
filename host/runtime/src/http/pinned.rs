//! Memory that the table of headers of an HTTP/2 connection may keep alive.
//!
//! h2 stores the pseudo-headers in that table as slices of the buffers they came in, so 4 KiB of entries can hold megabytes, also
//! on an idle connection. So the server asks for a table of no size, but h2 lets a client ignore that. Until a client has emptied its
//! table, frames are counted on their way in, each head that may leave an entry as if it had. A connection whose count outgrows its room is asked to end.

use super::frames::{
    ACK, CONTINUATION, END_HEADERS, Frame, HEADER, HEADERS, PADDED, PRIORITY, PUSH_PROMISE, SETTINGS,
};
use super::hpack::may_add_pseudo_header;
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
const NO_TABLE: u8 = 0x20;

/// The count of one connection.
#[derive(Default)]
pub(super) struct Pinned {
    /// The client has acknowledged the settings: from then on h2 refuses a larger table.
    agreed: bool,
    /// Its table is empty for good.
    emptied: bool,
    /// Bytes of other frames since the last head.
    between: usize,
    bytes: usize,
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
    /// Counts a frame, behind whose beginning `rest` has arrived.
    pub(super) fn count(&mut self, frame: &Frame<'_>, rest: &[u8], spare: &Spare) -> Fit {
        let bytes = HEADER + frame.length;
        match frame.kind {
            _ if self.emptied => {}
            HEADERS if self.agreed && empties_table(frame) => {
                *self = Pinned { emptied: true, ..Pinned::default() }
            }
            // Buffers grow by doubling. Java's client keeps no table, and never says so again.
            HEADERS if adds_nothing(frame, rest) => self.between = BUFFER.min(self.between + 2 * bytes),
            HEADERS | PUSH_PROMISE | CONTINUATION => return self.head(2 * bytes, spare),
            kind => {
                self.between = BUFFER.min(self.between + bytes);
                self.agreed |= kind == SETTINGS && frame.flags & ACK != 0;
            }
        }
        Fit::Within
    }

    fn head(&mut self, bytes: usize, spare: &Spare) -> Fit {
        self.bytes = MOST.min(self.bytes + bytes + std::mem::take(&mut self.between));
        while let Some(over @ 1..) = self.bytes.checked_sub((1 + self.borrowed.len()) * ROOM) {
            match spare.borrow() {
                Some(more) => self.borrowed.push(more),
                None if over > GRACE => return Fit::Beyond,
                None => return Fit::Full,
            }
        }
        Fit::Within
    }
}

fn empties_table(head: &Frame<'_>) -> bool {
    match (head.flags & (PADDED | PRIORITY), head.stream, head.first) {
        (0, _, [NO_TABLE, ..]) => true,
        // h2 does not decode the head of a stream that depends on itself. The first bit is no part of either number.
        (PRIORITY, [a, b, c, d], &[e, f, g, h, _, NO_TABLE]) => [a << 1, b, c, d] != [e << 1, f, g, h],
        _ => false,
    }
}

/// Whether a frame is a whole head that has arrived, and one that puts no pseudo-header into the table.
fn adds_nothing(head: &Frame<'_>, rest: &[u8]) -> bool {
    let Some(rest) = rest.get(..head.length - head.first.len()) else { return false };
    let payload = [head.first, rest].concat();
    let block = payload.get(if head.flags & PRIORITY == 0 { 0 } else { 5 }..);
    head.flags & (END_HEADERS | PADDED) == END_HEADERS
        && block.is_some_and(|block| !may_add_pseudo_header(block))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::frames::PREFACE;
    use crate::http::portioned::{Portioned, Portions};
    use crate::http::received::tests::frame;
    use crate::http::spare::RESERVE;
    use std::io::Result;
    use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream};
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
            let portions = Portions::default();
            let ours = peak(before, |stream| {
                let (input, output) = tokio::io::split(stream);
                tokio::io::join(Portioned::new(input, &portions, spare(0, 0)), output)
            });
            let plain = peak(before, |stream| stream);
            assert!(ours < 500_000, "{ours} bytes");
            assert!(plain > 700_000, "h2 holds only {plain} bytes by itself: counting may be needless now");
        }
        let emptied = peak(&[ack, head(0, &[NO_TABLE])].concat(), |stream| stream);
        assert!(emptied < 200_000, "{emptied} bytes");
    }

    /// A connection whose bytes arrive in pieces of one size.
    struct Client<'a> {
        output: DuplexStream,
        input: Portioned<'a, DuplexStream>,
        portions: &'a Portions,
    }

    impl<'a> Client<'a> {
        async fn new(portions: &'a Portions, spare: Spare) -> Client<'a> {
            let (output, input) = tokio::io::duplex(1 << 20);
            let mut client = Client { output, input: Portioned::new(input, portions, spare), portions };
            client.send(&[0; PREFACE], PREFACE).await.unwrap();
            client
        }

        /// Whether it is asked to end.
        async fn send(&mut self, bytes: &[u8], pieces: usize) -> Result<bool> {
            for piece in bytes.chunks(pieces) {
                self.portions.begin();
                self.output.write_all(piece).await?;
                self.input.read_exact(&mut vec![0; piece.len()]).await?;
            }
            Ok(self.portions.is_full())
        }
    }

    #[tokio::test]
    async fn a_connection_borrows_room_before_it_is_asked_to_end_however_its_bytes_are_cut() {
        let (spare, portions) = (spare(9, 1), Portions::default());
        let mut client = Client::new(&portions, spare.clone()).await;
        for (heads, full) in [(256, false), (1, true), (255, true)] {
            assert_eq!(client.send(&frame(HEADERS, 5, 1, &[1; 503]).repeat(heads), 7).await.unwrap(), full);
        }
        client.send(&frame(PUSH_PROMISE, 4, 1, &[1; 503]), 512).await.unwrap_err();
        drop(client);
        assert_eq!(spare.client.available_permits(), 1 + RESERVE);
    }

    #[tokio::test]
    async fn a_client_that_has_emptied_its_table_needs_no_room_and_gives_back_what_it_had() {
        for (flags, first) in
            [(4, &[NO_TABLE, 0x83][..]), (4 | PRIORITY, &[0x80, 0, 0, 0, 0xdb, NO_TABLE, 0x83])]
        {
            let (spare, portions) = (spare(1, 1), Portions::default());
            let mut client = Client::new(&portions, spare.clone()).await;
            let upload =
                [frame(HEADERS, 4, 1, &[0x83, 0x44, 1, b'/']), frame(0, 1, 1, &[0; 16_000])].concat();
            client.send(&upload.repeat(10), upload.len()).await.unwrap();
            assert_eq!(spare.all.available_permits(), 0);
            let later = [frame(SETTINGS, ACK, 0, &[]), frame(HEADERS, flags, 3, first), upload.repeat(100)];
            assert!(!client.send(&later.concat(), 7).await.unwrap() && spare.all.available_permits() == 1);
        }
    }

    #[tokio::test]
    async fn uploads_of_a_client_that_never_uses_its_table_need_no_room() {
        let portions = Portions::default();
        let upload = [frame(HEADERS, 4, 1, &[0x83, 0x04, 1, b'/']), frame(0, 1, 1, &[0; 16_000])].concat();
        let mut client = Client::new(&portions, spare(0, 0)).await;
        assert!(!client.send(&upload.repeat(1000), upload.len()).await.unwrap());
    }
}
