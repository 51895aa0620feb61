//! Clients take turns at being read and answered. What they send is work for a worker before it is any module's:
//! frames and chunks of a few bytes each, heads. One that keeps a thousand sockets full would have the worker for seconds in
//! each round of its event loop.
//!
//! So a connection reads a little at will. For each further portion it waits for the next round, in which only a few connections of
//! its client get one. A worker that has nothing else to do goes round at once.
//!
//! The same holds for what it writes, and for the requests of a client with many: an answer of a megabyte takes hundreds of rounds, so no
//! client may make them long.

use super::buffers::Growth;
use super::scheduler::Scheduler;
use crate::fair::ClientId;
use crate::grant::ModuleGrant;
use std::convert::Infallible;
use std::future::poll_fn;
use std::io::{ErrorKind, IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::{JoinError, spawn_blocking};

/// Bytes that a new connection reads at will, and that one keeps of its portion when its socket is empty: most requests.
const LITTLE: usize = 4 << 10;

/// Bytes that a read counts at least: for one byte more, a parser may go over all of a head again.
const LEAST: usize = 256;

/// Bytes for which a connection waits a round: milliseconds of the dearest frames.
const PORTION: usize = 32 << 10;

/// Bytes that are written before it waits a round.
const OUTPUT: usize = 64 << 10;

/// Requests of HTTP/1 that one client begins in a round of a worker.
const REQUESTS: usize = 32;

/// Reads of files for one client of a worker at a time.
const READS: usize = 4;

/// Connections of one client that get a portion in a round of a worker, and streams that begin.
const PER_ROUND: usize = 4;

/// What a byte of a chunked body can take. Its sizes may be zeros without end, and its guest is polled with it, so it is paid in advance.
const CHUNKED_BYTE: Duration = Duration::from_nanos(32);

/// One client's places in the rounds of one worker.
pub(super) struct Rounds {
    portions: Semaphore,
    /// Apart, or its connections would stand behind thousands of streams.
    streams: Semaphore,
    requests: Semaphore,
    /// Threads that read files for it.
    readers: Arc<Semaphore>,
}

impl Default for Rounds {
    fn default() -> Self {
        let [portions, streams, requests] = [PER_ROUND, PER_ROUND, REQUESTS].map(Semaphore::new);
        Rounds { portions, streams, requests, readers: Arc::new(Semaphore::new(READS)) }
    }
}

impl Rounds {
    /// Lets all other tasks of the worker run, in a round that few other new streams of the client wait for. The place is to be kept
    /// until the stream begins.
    pub(super) async fn next_for_stream(&self) -> Option<SemaphorePermit<'_>> {
        next_round(&self.streams).await
    }

    /// The same among its requests of HTTP/1, for one that was sent in advance; for all, and for new connections, if it has many.
    pub(super) async fn next_for_request(self: &Arc<Self>, was_sent_in_advance: bool) {
        if was_sent_in_advance || self.has_many_connections() {
            next_round(&self.requests).await;
        }
    }

    /// Whether none of its connections waits for a portion.
    fn is_unused(&self) -> bool {
        self.portions.available_permits() == PER_ROUND
    }

    /// Each of them holds these rounds.
    fn has_many_connections(self: &Arc<Self>) -> bool {
        Arc::strong_count(self) > 2 * REQUESTS
    }
}

/// The threads that read a module's files for a client. Rows of all modules are read on them too.
#[derive(Clone)]
pub(super) struct Readers {
    pub(super) rounds: Arc<Rounds>,
    pub(super) client: ClientId,
    pub(super) grant: Arc<ModuleGrant>,
}

impl Readers {
    /// Reads on one of them, of which the client and the module have few at a time.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> std::result::Result<T, JoinError> {
        let of_client = self.rounds.readers.clone().acquire_owned().await;
        let places = (of_client, self.grant.queues().served_reads.acquire(self.client).await);
        // It goes on when its request is cancelled.
        spawn_blocking(move || (read(), places).0).await
    }
}

async fn next_round(places: &Semaphore) -> Option<SemaphorePermit<'_>> {
    let place = places.acquire().await.ok();
    tokio::task::yield_now().await;
    place
}

/// How much one connection may read and write.
pub(super) struct Pace {
    left: AtomicUsize,
    /// It reads a chunked body.
    chunked: AtomicBool,
    last_read: AtomicUsize,
    /// Bytes that it has read since its socket was empty.
    streak: AtomicUsize,
    /// There is more to read than is left.
    wants: AtomicBool,
    /// Bytes until its output waits for a round.
    may_write: AtomicUsize,
    /// Bytes that it has read since it has written, until it [is bulky](Pace::is_bulky).
    unanswered: AtomicUsize,
    growth: Growth,
}

#[cfg(test)]
impl Default for Pace {
    fn default() -> Pace {
        Pace::new(Growth::default())
    }
}

impl Pace {
    pub(super) fn new(growth: Growth) -> Pace {
        Pace {
            left: LITTLE.into(),
            chunked: false.into(),
            last_read: 0.into(),
            streak: 0.into(),
            wants: false.into(),
            may_write: OUTPUT.into(),
            unanswered: 0.into(),
            growth,
        }
    }

    /// A request of HTTP/1 has come. Gives the price of what may have been read of its body, or still is at will.
    pub(super) fn set_chunked(&self, chunked: bool) -> Duration {
        self.chunked.store(chunked, Relaxed);
        if chunked {
            self.left.fetch_min(LITTLE, Relaxed);
        }
        self.price(self.last_read.load(Relaxed) + self.left.load(Relaxed))
    }

    fn price(&self, bytes: usize) -> Duration {
        CHUNKED_BYTE * if self.chunked.load(Relaxed) { u32::try_from(bytes).unwrap_or(u32::MAX) } else { 0 }
    }

    /// Whether it has ever sent more than a little at once. Then one more byte can complete a head that takes milliseconds.
    pub(super) fn is_bulky(&self) -> bool {
        self.unanswered.load(Relaxed) >= LITTLE
    }

    /// Whether it is bulky, or has sent something since it was last answered.
    pub(super) fn may_hold_input(&self) -> bool {
        self.unanswered.load(Relaxed) > 0
    }

    /// Bytes of its next portion. One that is paid for grows as long as it is used up: what is left of it is lost.
    fn portion(&self, places: usize) -> usize {
        let most = if self.is_bulky() { places * PORTION } else { LITTLE };
        if self.chunked.load(Relaxed) { self.streak.load(Relaxed).clamp(LITTLE, most) } else { most }
    }

    fn has_written_enough(&self) -> bool {
        self.may_write.load(Relaxed) == 0
    }

    /// Fetches portions. To be polled by the task that reads and writes, each time after that.
    ///
    /// A read does not wait for its portion itself: a server may stop asking for input, and would hold up its client's other connections.
    pub(super) async fn fetch(&self, rounds: &Rounds, scheduler: &Scheduler, client: ClientId) -> Infallible {
        loop {
            let is_due = || self.wants.load(Relaxed) || self.has_written_enough();
            poll_fn(|_| if is_due() { Poll::Ready(()) } else { Poll::Pending }).await;
            let was_alone = rounds.is_unused();
            drop(next_round(&rounds.portions).await);
            // One connection that is alone has all places of its client.
            let places = if was_alone && rounds.is_unused() { PER_ROUND } else { 1 };
            if self.wants.load(Relaxed) {
                let portion = self.portion(places);
                scheduler.pay(client, self.price(portion)).await;
                self.left.store(portion, Relaxed);
                self.wants.store(false, Relaxed);
            }
            self.may_write.store(places * OUTPUT, Relaxed);
            poll_fn(|cx| {
                cx.waker().wake_by_ref();
                Poll::Ready(())
            })
            .await;
        }
    }
}

/// The input of a socket, at its pace.
pub(super) struct Paced<'a> {
    pub(super) input: ReadHalf<'a>,
    pub(super) pace: &'a Pace,
}

impl AsyncRead for Paced<'_> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let Paced { input, pace } = self.get_mut();
        if pace.wants.load(Relaxed) {
            return Poll::Pending;
        }
        let left = pace.left.load(Relaxed);
        // The system still gives out what came before a reset, which can be a minute of work.
        if left == 0
            && let Some(error) =
                input.as_ref().take_error()?.filter(|error| error.kind() == ErrorKind::ConnectionReset)
        {
            return Poll::Ready(Err(error));
        }
        let mut limited = input.take(left as u64);
        let polled = match left {
            0 => limited.get_ref().as_ref().poll_read_ready(cx),
            _ => Pin::new(&mut limited).poll_read(cx, buf),
        };
        if polled.is_pending() {
            // No more than it had, or thousands of connections could each send a little in every round.
            pace.left.store(left.min(LITTLE), Relaxed);
            pace.streak.store(0, Relaxed);
        }
        ready!(polled)?;
        let rest = usize::try_from(limited.limit()).unwrap_or(0);
        pace.left.store(if rest < left { rest.min(left.saturating_sub(LEAST)) } else { rest }, Relaxed);
        pace.unanswered.store(LITTLE.min(pace.unanswered.load(Relaxed) + left - rest), Relaxed);
        if rest < left {
            pace.last_read.store(left - rest, Relaxed);
            pace.streak.store(pace.streak.load(Relaxed).saturating_add(left - rest), Relaxed);
        }
        pace.wants.store(left == 0, Relaxed);
        if left == 0 { Poll::Pending } else { Poll::Ready(Ok(())) }
    }
}

/// The output of a socket, at its pace.
pub(super) struct PacedOutput<'a> {
    pub(super) output: WriteHalf<'a>,
    pub(super) pace: &'a Pace,
}

impl AsyncWrite for PacedOutput<'_> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        if self.pace.has_written_enough() {
            return Poll::Pending;
        }
        let written = ready!(Pin::new(&mut self.output).poll_write_vectored(cx, parts))?;
        if !self.pace.is_bulky() {
            self.pace.unanswered.store(0, Relaxed);
        }
        self.pace.growth.count(self.output.as_ref(), written);
        self.pace.may_write.store(self.pace.may_write.load(Relaxed).saturating_sub(written), Relaxed);
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.output).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.output).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;
    use tokio::net::{TcpListener, TcpStream};
    use tokio::task::JoinSet;

    /// With a scheduler that never has time.
    async fn fetch(pace: &Pace, rounds: &Rounds) -> Infallible {
        pace.fetch(rounds, &Scheduler::default(), ClientId(0)).await
    }

    /// How many bytes one client with a hundred full sockets has been read when another one with as full a socket is done, and how many
    /// there are.
    async fn before_another(bytes: usize) -> (usize, usize) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let clients = [(); 2].map(|()| Arc::new(Rounds::default()));
        let (read, mut sockets) = (Arc::new(AtomicUsize::new(0)), Vec::new());
        for number in 0..=100 {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            client.write_all(&vec![0; bytes]).await.unwrap();
            let socket = listener.accept().await.unwrap().0;
            socket.readable().await.unwrap();
            sockets.push((socket, clients[number / 100].clone(), number));
        }
        let mut tasks = JoinSet::new();
        for (mut socket, rounds, number) in sockets {
            let read = read.clone();
            tasks.spawn(async move {
                let pace = Pace::default();
                let (mut input, mut all) = (Paced { input: socket.split().0, pace: &pace }, vec![0; bytes]);
                tokio::select! {
                    biased;
                    done = input.read_exact(&mut all) => (number, read.fetch_add(done.unwrap(), Relaxed)),
                    never = fetch(&pace, &rounds) => match never {},
                }
            });
        }
        (tasks.join_all().await.into_iter().max().unwrap().1, 100 * bytes)
    }

    #[tokio::test]
    async fn the_floods_of_one_client_do_not_all_come_before_another() {
        let (before, all) = before_another(4 * LITTLE).await;
        assert!(before < all / 2, "{before} of {all} bytes");
    }

    #[tokio::test]
    async fn a_client_with_many_connections_begins_few_requests_in_a_round() {
        let (rounds, begun) = (Arc::new(Rounds::default()), Arc::new(AtomicUsize::new(0)));
        for (rounds, begun) in vec![(rounds.clone(), begun.clone()); 1000] {
            tokio::spawn(async move {
                rounds.next_for_request(false).await;
                begun.fetch_add(1, Relaxed);
            });
        }
        let another = tokio::spawn(async move {
            for _ in 0..3 {
                tokio::task::yield_now().await;
            }
            begun.load(Relaxed)
        });
        assert!(another.await.unwrap() < 500);
    }

    #[tokio::test]
    async fn a_portion_of_a_chunked_body_waits_for_its_clients_time() {
        for chunked in [false, true] {
            let (pace, rounds) = (Pace { wants: true.into(), ..Pace::default() }, Rounds::default());
            pace.set_chunked(chunked);
            let mut fetching = std::pin::pin!(fetch(&pace, &rounds));
            for _ in 0..5 {
                assert!(poll_fn(|cx| Poll::Ready(fetching.as_mut().poll(cx))).await.is_pending());
            }
            assert_eq!(pace.wants.load(Relaxed), chunked);
        }
    }

    #[tokio::test]
    async fn output_waits_for_a_round_after_each_portion() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut client = listener.accept().await.unwrap().0;
        tokio::spawn(async move { tokio::io::copy(&mut client, &mut tokio::io::sink()).await });
        let (pace, rounds, bytes) = (Pace::default(), Rounds::default(), vec![0; OUTPUT]);
        let mut output = PacedOutput { output: socket.split().1, pace: &pace };
        output.write_all(&bytes).await.unwrap();
        assert!(poll_fn(|cx| Poll::Ready(Pin::new(&mut output).poll_write(cx, b"more"))).await.is_pending());
        tokio::select! {
            biased;
            done = output.write_all(b"more") => done.unwrap(),
            never = fetch(&pace, &rounds) => match never {},
        }
    }

    #[tokio::test]
    async fn single_bytes_are_not_read_at_will_by_the_thousand() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.write_all(&[0; LITTLE]).await.unwrap();
        let (mut socket, pace) = (listener.accept().await.unwrap().0, Pace::default());
        let mut input = Paced { input: socket.split().0, pace: &pace };
        for _ in 0..LITTLE / LEAST {
            input.read_u8().await.unwrap();
        }
        let more = poll_fn(|cx| Poll::Ready(Pin::new(&mut input).poll_read(cx, &mut ReadBuf::new(&mut [0]))));
        assert!(more.await.is_pending());
    }

    #[tokio::test]
    async fn a_chunked_body_pays_for_no_more_than_has_just_come_without_a_pause() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        client.write_all(&[0; 3 * LITTLE]).await.unwrap();
        let mut socket = listener.accept().await.unwrap().0;
        let pace = Pace { left: PORTION.into(), chunked: true.into(), ..Pace::default() };
        let mut input = Paced { input: socket.split().0, pace: &pace };
        input.read_exact(&mut [0; 3 * LITTLE]).await.unwrap();
        assert_eq!(pace.portion(PER_ROUND), 3 * LITTLE);
        let more = poll_fn(|cx| Poll::Ready(Pin::new(&mut input).poll_read(cx, &mut ReadBuf::new(&mut [0]))));
        assert!(more.await.is_pending() && pace.portion(PER_ROUND) == LITTLE);
    }
}
