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
    /// Its own address and its server's.
    ends: (SocketAddr, SocketAddr),
    /// Bytes so far.
    written: Arc<AtomicUsize>,
    /// Alive while it is the connection's turn.
    slot: Weak<()>,
}

impl Pacer {
    /// None over loopback, which is no line, unless the module has a quota.
    pub(super) fn new(grant: &Arc<ModuleGrant>, ends: Option<(SocketAddr, SocketAddr)>) -> Option<Pacer> {
        let ends =
            ends.filter(|(_, server)| has_quota(grant) || !server.ip().to_canonical().is_loopback())?;
        Some(Pacer { grant: grant.clone(), ends, written: Arc::default(), slot: Weak::new() })
    }

    /// Waits until so many bytes may be written. That is to follow at once.
    pub(crate) async fn wait(&mut self, client: ClientId, bytes: usize) {
        let (grant, bytes, began) = (&self.grant, bytes.min(WRITE), Instant::now());
        if self.slot.strong_count() == 0 {
            // Or a handshake or a query would wait behind all uploads of its client.
            let line = if bytes >= BULK && !has_quota(grant) { ALL_UPLOADS } else { client };
            tokio::select! {
                biased;
                () = grant.pace_sending(line, bytes + PACKET_HEADERS) => {}
                place = grant.queues().uploads.acquire(client), if !has_quota(grant) => {
                    let slot = Arc::new(());
                    self.slot = Arc::downgrade(&slot);
                    let delivered = until_delivered(self.ends, self.written.clone(), slot);
                    tokio::spawn(async move { (delivered.await, place).0 });
                }
            }
        }
        if !has_quota(grant) && began.elapsed() >= NOTICEABLE {
            grant.exceeded(Quota::Sent);
        }
        self.written.fetch_add(bytes, Relaxed);
    }
}

fn has_quota(grant: &ModuleGrant) -> bool {
    grant.policy().quotas().bytes_sent_per_sec.is_some()
}

/// Ends a connection's slot, and waits for what it has written by then, also if it is closed.
async fn until_delivered(
    (local, remote): (SocketAddr, SocketAddr),
    written: Arc<AtomicUsize>,
    slot: Arc<()>,
) {
    let (began, mut slot) = (Instant::now(), Some(slot));
    let (mut end, mut before, mut moved) = (0, 0, began);
    while moved.elapsed() < DEAF {
        sleep((began.elapsed() / 4).clamp(LOOK / 8, LOOK)).await;
        let written = written.load(Relaxed);
        if slot.is_some() {
            end = written;
        }
        slot.take_if(|_| began.elapsed() >= SLOT);
        match written.saturating_sub(undelivered_between(local, remote).unwrap_or(0)) {
            delivered if delivered >= end => return,
            delivered if delivered > before => (before, moved) = (delivered, Instant::now()),
            _ => {}
        }
    }
}

/// Output that waits for its [`Pacer`].
pub(super) struct Paced<W> {
    output: W,
    client: ClientId,
    pacer: Option<Pacer>,
    /// Has that meanwhile.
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
        Pin::new(&mut self.get_mut().output).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grant::Queues;

    #[tokio::test]
    async fn beyond_the_rate_few_connections_have_bytes_under_way_and_a_deaf_server_keeps_no_place() {
        let grant =
            Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None));
        let of_flood = grant.clone();
        tokio::spawn(async move { of_flood.pace_sending(ALL_UPLOADS, 1 << 40).await });
        tokio::task::yield_now().await;
        let deaf = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        socket2::SockRef::from(&deaf).set_recv_buffer_size(1).unwrap();
        let (mut uploads, began) = (tokio::task::JoinSet::new(), Instant::now());
        for _ in 0..=Queues::UPLOADS {
            let mut stream = std::net::TcpStream::connect(deaf.local_addr().unwrap()).unwrap();
            let ends = (stream.local_addr().unwrap(), stream.peer_addr().unwrap());
            if undelivered_between(ends.0, ends.1).is_none() {
                return eprintln!("skipped: this system does not tell what is under way");
            }
            let mut pacer = Pacer { grant: grant.clone(), ends, written: Arc::default(), slot: Weak::new() };
            uploads.spawn(async move {
                pacer.wait(ClientId(0), 12_000).await;
                io::Write::write_all(&mut stream, &[0; 12_000]).unwrap();
            });
        }
        uploads.join_all().await;
        assert!(began.elapsed() >= DEAF && grant.times_exceeded(Quota::Sent) > 0, "the last has not waited");
    }
}
