//! A module's part of the node's line.
//!
//! TCP divides a line evenly among connections, so hundreds of one module's would leave nothing to peers and visitors. No rate suits every line. So
//! beyond a [small one](ModuleGrant::pace_sending) only a few of a module's connections have bytes under way at a time: they fill any line, and share it.

use crate::fair::ClientId;
use crate::grant::{ModuleGrant, Quota};
use numax_os::tcp::undelivered_between;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::AsyncWrite;
use tokio::time::{Instant, sleep};

/// For how long a connection may go on writing before the next has its turn.
const SLOT: Duration = Duration::from_millis(250);

/// A server that has taken nothing for so long does not read, and what waits for it is not on the line.
const DEAF: Duration = Duration::from_secs(2);

/// The time for each byte that a connection has left under way when it was reset: nobody tells any more when those are off the line.
const ABANDONED: Duration = Duration::from_micros(16);

/// The longest pause between two looks at what is under way.
const LOOK: Duration = Duration::from_millis(8);

/// Bytes that wasmtime lets a guest write to a socket at once.
const WRITE: usize = 64 << 10;

/// Writes of so many bytes wait for the rate as if they were of one client.
const BULK: usize = 4 << 10;
const ALL_UPLOADS: ClientId = ClientId(usize::MAX - 1);

/// About the bytes that a packet takes on a line beside its own.
pub(crate) const PACKET_HEADERS: usize = 64;

/// A write that has waited so long is counted and logged.
const NOTICEABLE: Duration = Duration::from_millis(100);

/// When one connection may write.
pub(crate) struct Pacer {
    grant: Arc<ModuleGrant>,
    progress: Arc<Progress>,
    /// Alive while it is the connection's turn.
    slot: Weak<()>,
}

/// The bytes of a connection so far.
struct Progress {
    /// Its own address and its server's.
    ends: (SocketAddr, SocketAddr),
    written: AtomicUsize,
    delivered: AtomicUsize,
}

impl Progress {
    /// Asks what is delivered. False if the system has forgotten the connection, or does not tell.
    fn look(&self) -> bool {
        let written = self.written.load(Relaxed);
        let left = undelivered_between(self.ends.0, self.ends.1);
        left.inspect(|left| self.delivered.store(written.saturating_sub(*left), Relaxed)).is_some()
    }
}

impl Drop for Pacer {
    fn drop(&mut self) {
        self.before_close();
    }
}

impl Pacer {
    /// None over loopback, which is no line, unless the module has a quota.
    pub(super) fn new(grant: &Arc<ModuleGrant>, ends: Option<(SocketAddr, SocketAddr)>) -> Option<Pacer> {
        let ends =
            ends.filter(|(_, server)| grant.has_send_quota() || !server.ip().to_canonical().is_loopback())?;
        Some(Pacer::between(grant, ends))
    }

    fn between(grant: &Arc<ModuleGrant>, ends: (SocketAddr, SocketAddr)) -> Pacer {
        let progress = Arc::new(Progress { ends, written: 0.into(), delivered: 0.into() });
        Pacer { grant: grant.clone(), progress, slot: Weak::new() }
    }

    /// Or one that ends in order between two looks would pass for reset.
    fn before_close(&self) {
        if Arc::strong_count(&self.progress) > 1 {
            self.progress.look();
        }
    }

    /// Waits until so many bytes may be written. That is to follow at once.
    pub(crate) async fn wait(&mut self, client: ClientId, bytes: usize) {
        let (grant, bytes, began) = (&self.grant, bytes.min(WRITE), Instant::now());
        if self.slot.strong_count() == 0 {
            // Or a handshake or a query would wait behind all uploads of its client.
            let line = if bytes >= BULK && !grant.has_send_quota() { ALL_UPLOADS } else { client };
            tokio::select! {
                biased;
                () = grant.pace_sending(line, bytes + PACKET_HEADERS) => {}
                place = grant.queues().uploads.acquire(client), if !grant.has_send_quota() => if self.progress.look() {
                    let slot = Arc::new(());
                    self.slot = Arc::downgrade(&slot);
                    let delivered = until_delivered(self.progress.clone(), slot);
                    tokio::spawn(async move { (delivered.await, place).0 });
                }
            }
        }
        if !grant.has_send_quota() && began.elapsed() >= NOTICEABLE {
            grant.exceeded(Quota::Sent);
        }
        self.progress.written.fetch_add(bytes, Relaxed);
    }
}

/// Waits until a connection may be attempted. Those that are refused or reset take no port and no place among uploads.
pub(super) async fn pace_connect(grant: &ModuleGrant, client: ClientId, server: SocketAddr) {
    match grant.has_send_quota() {
        _ if server.ip().to_canonical().is_loopback() => {}
        true => grant.pace_sending(client, 3 * PACKET_HEADERS).await,
        false => grant.pace_connect(client).await,
    }
}

/// Ends a connection's slot, and waits for what it has written by then, also if it is closed.
async fn until_delivered(progress: Arc<Progress>, slot: Arc<()>) {
    let (began, mut slot) = (Instant::now(), Some(slot));
    let (mut end, mut before, mut moved) = (0, 0, began);
    while moved.elapsed() < DEAF {
        sleep((began.elapsed() / 4).clamp(LOOK / 8, LOOK)).await;
        if slot.is_some() {
            end = progress.written.load(Relaxed);
        }
        slot.take_if(|_| began.elapsed() >= SLOT);
        let is_known = progress.look();
        match progress.delivered.load(Relaxed) {
            delivered if delivered >= end => return,
            delivered if !is_known => {
                return sleep(DEAF.min(ABANDONED * u32::try_from(end - delivered).unwrap_or(u32::MAX))).await;
            }
            delivered if delivered > before => (before, moved) = (delivered, Instant::now()),
            _ => {}
        }
    }
}

/// Output that waits for its [`Pacer`].
pub(super) struct Paced<W> {
    /// Dropped before the output.
    pacer: Option<Pacer>,
    output: W,
    client: ClientId,
    /// Has the pacer while a write waits.
    waiting: Option<Pin<Box<dyn Future<Output = Pacer> + Send>>>,
    /// Bytes that were waited for and are not written yet.
    allowed: usize,
}

impl<W> Paced<W> {
    pub(super) fn new(output: W, pacer: Pacer, client: ClientId) -> Self {
        Paced { output, client, pacer: Some(pacer), waiting: None, allowed: 0 }
    }
}

impl<W: AsyncWrite + Unpin> AsyncWrite for Paced<W> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let me = self.get_mut();
        if let Some(mut pacer) = me.pacer.take_if(|_| me.allowed == 0 && !bytes.is_empty()) {
            let (client, wanted) = (me.client, bytes.len().min(WRITE));
            me.allowed = wanted;
            me.waiting = Some(Box::pin(async move {
                pacer.wait(client, wanted).await;
                pacer
            }));
        }
        if let Some(waiting) = &mut me.waiting {
            (me.pacer, me.waiting) = (Some(ready!(waiting.as_mut().poll(cx))), None);
        }
        let written = ready!(Pin::new(&mut me.output).poll_write(cx, &bytes[..bytes.len().min(me.allowed)]))?;
        me.allowed -= written;
        Poll::Ready(Ok(written))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().output).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.pacer.iter().for_each(Pacer::before_close);
        Pin::new(&mut self.get_mut().output).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grant::Queues;

    /// How long one upload more than there are places takes to a server that does not read, while the rate is used up.
    async fn uploads(resets: bool) -> Option<Duration> {
        let grant =
            Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None));
        let of_flood = grant.clone();
        tokio::spawn(async move { of_flood.pace_sending(ALL_UPLOADS, 1 << 40).await });
        tokio::task::yield_now().await;
        let (deaf, began) = (std::net::TcpListener::bind("127.0.0.1:0").unwrap(), Instant::now());
        socket2::SockRef::from(&deaf).set_recv_buffer_size(1).unwrap();
        for _ in 0..=Queues::UPLOADS {
            let mut stream = std::net::TcpStream::connect(deaf.local_addr().unwrap()).unwrap();
            socket2::SockRef::from(&stream).set_linger(resets.then_some(Duration::ZERO)).unwrap();
            let mut pacer =
                Pacer::between(&grant, (stream.local_addr().unwrap(), stream.peer_addr().unwrap()));
            if !pacer.progress.look() {
                eprintln!("skipped: this system does not tell what is under way");
                return None;
            }
            pacer.wait(ClientId(0), 12_000).await;
            io::Write::write_all(&mut stream, &[0; 12_000]).unwrap();
        }
        Some(began.elapsed())
    }

    #[tokio::test]
    async fn few_connections_have_bytes_under_way_and_a_deaf_server_keeps_no_place_for_good() {
        assert!(uploads(false).await.is_none_or(|took| took >= DEAF));
    }

    #[tokio::test]
    async fn attempts_to_connect_wait_unless_they_are_over_loopback() {
        for (server, waits) in [("192.0.2.1:80", true), ("127.0.0.1:80", false)] {
            let grant = ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None);
            let flood = std::pin::pin!(tokio::task::unconstrained(async {
                for _ in 0..100_000 {
                    pace_connect(&grant, ClientId(0), server.parse().unwrap()).await;
                }
            }));
            assert_eq!(flood.poll(&mut Context::from_waker(std::task::Waker::noop())).is_pending(), waits);
        }
    }

    #[tokio::test]
    async fn a_reset_does_not_free_a_place_at_once() {
        assert!(uploads(true).await.is_none_or(|took| took >= 6_000 * ABANDONED));
    }
}
