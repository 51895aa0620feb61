//! One TCP connection: a task moves records between the socket and the [`Streams`], on which everybody else waits.

use parking_lot::Mutex;
use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, SystemTime},
};

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use numax_crdt::NodeId;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf},
    net::TcpStream,
    sync::Notify,
    time::{sleep, timeout},
};
use tokio_rustls::TlsStream;

use super::{
    Context, LINGER,
    record::Record,
    streams::{Streams, malformed},
    tls_error,
};
use crate::{
    close::{CloseCode, Closed},
    tls::alert_text,
    transport::{Connection, Protocol, RecvStream, SendStream},
};

type Socket = TlsStream<TcpStream>;

/// The bytes that are gathered for one write. A control frame cannot overtake them.
const GATHER: usize = 12 * 1024;

#[derive(Debug)]
pub(super) struct TcpConnection {
    shared: Arc<Shared>,
    peer: NodeId,
    addr: SocketAddr,
    valid_until: Option<SystemTime>,
}

#[derive(Debug, Default)]
struct Shared {
    streams: Mutex<Streams>,
    /// There may be a record to send.
    sendable: Notify,
    /// Records were taken for sending.
    sent: Notify,
    /// Records have arrived.
    arrived: Notify,
    /// The connection has ended; then all the others are told, too.
    ended: Notify,
}

impl Shared {
    /// Waits until `look` finds something, or the connection has ended.
    async fn until<T>(
        &self,
        news: &Notify,
        mut look: impl FnMut(&mut Streams) -> Option<T>,
    ) -> Result<T, Closed> {
        loop {
            let notified = news.notified();
            {
                let mut streams = self.streams.lock();
                if let Some(result) = look(&mut streams).map(Ok).or_else(|| streams.closed.clone().map(Err)) {
                    return result;
                }
            }
            notified.await;
        }
    }

    fn close(&self, closed: Closed) {
        self.streams.lock().closed.get_or_insert(closed);
        [&self.sendable, &self.sent, &self.arrived, &self.ended].into_iter().for_each(Notify::notify_waiters);
    }

    async fn closed(&self) -> Closed {
        let Err(closed) = self.until(&self.ended, |_| None::<std::convert::Infallible>).await;
        closed
    }
}

impl TcpConnection {
    pub(super) fn start(
        context: &Context,
        socket: Socket,
        peer: NodeId,
        addr: SocketAddr,
        valid_until: Option<SystemTime>,
    ) -> Self {
        let shared = Arc::default();
        context.tasks.spawn(drive(context.clone(), Arc::clone(&shared), socket));
        Self { shared, peer, addr, valid_until }
    }
}

impl Drop for TcpConnection {
    fn drop(&mut self) {
        self.shared.close(Closed::here(CloseCode::SHUTDOWN, "the connection is not needed"));
    }
}

async fn drive(context: Context, shared: Arc<Shared>, socket: Socket) {
    let (mut reader, writer) = tokio::io::split(socket);
    let reading = async {
        let Err(closed) = read(&shared, &mut reader, context.settings.idle).await;
        shared.close(closed);
        // Closing with unread bytes resets the connection, and our last ones may be lost.
        let _ = tokio::io::copy(&mut reader, &mut tokio::io::sink()).await;
    };
    // A failure to write is left to the reader to explain: the peer may have said why before it left.
    let both = async { tokio::join!(reading, write(&shared, writer, context.settings.keep_alive)) };
    let over = async {
        context.closing.run_until_cancelled(shared.closed()).await;
        shared.close(Closed::here(CloseCode::SHUTDOWN, "shutting down"));
        sleep(LINGER).await;
    };
    tokio::select! {
        _ = both => {}
        () = over => {}
    }
}

async fn read(
    shared: &Shared,
    socket: &mut ReadHalf<Socket>,
    idle: Duration,
) -> Result<std::convert::Infallible, Closed> {
    let mut input = BytesMut::new();
    loop {
        input.reserve(2 * GATHER);
        let read = timeout(idle, socket.read_buf(&mut input)).await.map_err(|_| Closed::TimedOut)?;
        if read.map_err(|e| closed_by(&e))? == 0 {
            return Err(closed_by(&io::ErrorKind::UnexpectedEof.into()));
        }
        while let Some(record) = Record::decode(&mut input).map_err(malformed)? {
            let news = if matches!(record, Record::Credit(..)) { &shared.sendable } else { &shared.arrived };
            shared.streams.lock().receive(record)?;
            news.notify_waiters();
        }
    }
}

async fn write(shared: &Shared, mut socket: WriteHalf<Socket>, keep_alive: Duration) -> io::Result<()> {
    let mut out = BytesMut::new();
    loop {
        let gathered = shared.until(&shared.sendable, |streams| {
            while streams.closed.is_none()
                && out.len() < GATHER
                && let Some(record) = streams.next_record()
            {
                record.encode(&mut out);
            }
            (!out.is_empty()).then_some(())
        });
        match timeout(keep_alive, gathered).await {
            Ok(Ok(())) => shared.sent.notify_waiters(),
            Ok(Err(closed)) => {
                if let Closed::Here { code, reason } = closed {
                    Record::Close(code.0, reason.into()).encode(&mut out);
                    socket.write_all_buf(&mut out).await?;
                }
                return socket.shutdown().await;
            }
            Err(_) => Record::KeepAlive.encode(&mut out),
        }
        socket.write_all_buf(&mut out).await?;
        socket.flush().await?;
    }
}

fn closed_by(error: &io::Error) -> Closed {
    match tls_error(error) {
        Some(rustls::Error::AlertReceived(alert)) => {
            Closed::Peer { code: CloseCode::REFUSED, reason: alert_text((*alert).into()) }
        }
        _ if error.kind() == io::ErrorKind::UnexpectedEof => {
            Closed::Broken("the peer closed the connection unexpectedly".into())
        }
        _ => Closed::Broken(error.to_string()),
    }
}

#[async_trait]
impl Connection for TcpConnection {
    fn peer(&self) -> NodeId {
        self.peer
    }

    fn protocol(&self) -> Protocol {
        Protocol::Tcp
    }

    fn valid_until(&self) -> Option<SystemTime> {
        self.valid_until
    }

    fn remote_addr(&self) -> SocketAddr {
        self.addr
    }

    async fn open(&self, class: u8) -> Result<Box<dyn SendStream>, Closed> {
        match self.shared.streams.lock().closed.clone() {
            Some(closed) => Err(closed),
            None => Ok(Box::new(Stream { shared: Arc::clone(&self.shared), class })),
        }
    }

    async fn accept(&self) -> Result<(u8, Box<dyn RecvStream>), Closed> {
        let class = self.shared.until(&self.shared.arrived, |streams| streams.opened.pop_front()).await?;
        Ok((class, Box::new(Stream { shared: Arc::clone(&self.shared), class })))
    }

    fn close(&self, closed: Closed) {
        self.shared.close(closed);
    }

    async fn closed(&self) -> Closed {
        self.shared.closed().await
    }
}

/// Either end of a stream.
struct Stream {
    shared: Arc<Shared>,
    class: u8,
}

impl Stream {
    async fn send(&self, pieces: &[Bytes], ends: bool) -> io::Result<()> {
        let Self { shared, class } = self;
        shared.streams.lock().send(*class, pieces, ends);
        shared.sendable.notify_waiters();
        shared
            .until(&shared.sent, |streams| streams.is_sent(*class).then_some(()))
            .await
            .map_err(io::Error::other)
    }
}

#[async_trait]
impl SendStream for Stream {
    async fn write(&mut self, pieces: &mut [Bytes]) -> io::Result<()> {
        self.send(pieces, false).await
    }

    async fn finish(&mut self) -> io::Result<()> {
        self.send(&[], true).await
    }
}

#[async_trait]
impl RecvStream for Stream {
    async fn read(&mut self) -> io::Result<Option<Bytes>> {
        let Self { shared, class } = self;
        let piece = shared.until(&shared.arrived, |streams| streams.take(*class)).await;
        // What was taken may be due as credit.
        shared.sendable.notify_waiters();
        piece.map_err(io::Error::other)
    }
}
