//! TCP with TLS 1.3, for networks that block UDP: one connection per peer, shared by all streams.
//!
//! The multiplexer is our own because it must send lower classes first, which neither `h2` nor `yamux` does.

mod connection;
mod legacy;
pub(crate) mod record;
mod streams;

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use async_trait::async_trait;
use numax_crdt::NodeId;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::Acceptor;
use socket2::SockRef;
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    sync::Mutex,
    time::timeout,
};
use tokio_rustls::{LazyConfigAcceptor, TlsConnector, TlsStream};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use self::connection::TcpConnection;
use self::record::RECORD_BYTES;
use super::{Arrival, Connection, DialError, HalfOpen, Transport, TransportSettings, canonical};
use crate::tls::{ALPN, Refusal, RefusalSlot, Role, TlsConfig};
use crate::{NetError, Protocol};

/// What the kernel may hold unsent. Bytes in the kernel can no longer be overtaken by a control frame.
const UNSENT: u32 = 32 * 1024;

/// How long a connection that is closed may take to deliver its last bytes.
const LINGER: Duration = Duration::from_secs(2);

/// One node's TCP listener and connections.
pub(super) struct TcpTransport {
    context: Context,
    local_addr: Option<SocketAddr>,
    /// Taken out by `close`.
    listener: Mutex<Option<TcpListener>>,
    half_open: HalfOpen,
}

/// What each handshake and connection needs of the transport.
#[derive(Clone)]
struct Context {
    tls: TlsConfig,
    settings: TransportSettings,
    closing: CancellationToken,
    tasks: TaskTracker,
}

impl TcpTransport {
    pub(super) fn new(
        tls: TlsConfig,
        listen: Option<SocketAddr>,
        settings: &TransportSettings,
    ) -> Result<Self, NetError> {
        let bind =
            |addr| bind(addr).map_err(|source| NetError::Bind { addr, protocol: Protocol::Tcp, source });
        let listener = listen.map(bind).transpose()?;
        let closing = CancellationToken::new();
        let tasks = TaskTracker::new();
        Ok(Self {
            context: Context { tls, settings: settings.clone(), closing, tasks },
            local_addr: listener.as_ref().and_then(|listener| listener.local_addr().ok()),
            listener: Mutex::new(listener),
            half_open: HalfOpen::new(settings.half_open),
        })
    }

    async fn next(&self) -> Option<(TcpStream, SocketAddr)> {
        Some(accept(self.listener.lock().await.as_ref()?).await)
    }
}

/// The next connection, however often accepting fails before. Cancel safe.
pub(crate) async fn accept(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    let (stream, addr) = numax_os::tcp::accept(listener, drop).await;
    (stream, canonical(addr))
}

#[async_trait]
impl Transport for TcpTransport {
    fn local_addr(&self) -> Option<SocketAddr> {
        self.local_addr
    }

    async fn accept(&self) -> Option<Arrival> {
        let (stream, addr) = self.context.closing.run_until_cancelled(self.next()).await??;
        Some(match self.half_open.enter(addr.ip()) {
            Some(permit) => {
                let handshake = Box::pin(self.context.clone().handshake(stream, addr));
                Arrival::Handshake { addr, handshake, permit }
            }
            None => Arrival::Overloaded { addr },
        })
    }

    async fn dial(
        &self,
        addr: SocketAddr,
        expected: Option<NodeId>,
    ) -> Result<Arc<dyn Connection>, DialError> {
        self.context.tls.admits(addr)?;
        let slot = RefusalSlot::default();
        let mut config = self.context.tls.dialer(expected, Arc::clone(&slot)).map_err(Refusal::from_tls)?;
        config.max_fragment_size = Some(RECORD_BYTES);
        let stream =
            TcpStream::connect(addr).await.map_err(|e| DialError::Unreachable(e.kind().to_string()))?;
        tune(&stream);
        let stream = TlsConnector::from(Arc::new(config)).connect(ServerName::from(addr.ip()), stream).await;
        let stream = stream
            .map_err(|e| legacy::closed_without_reply(&e).unwrap_or_else(|| refusal_from(&e, &slot)))?;
        Ok(self.context.authenticated(stream.into(), addr, Role::Acceptor, expected)?)
    }

    async fn close(&self) {
        self.context.closing.cancel();
        self.listener.lock().await.take();
        self.context.tasks.close();
        self.context.tasks.wait().await;
    }
}

impl Context {
    async fn handshake(
        self,
        mut stream: TcpStream,
        addr: SocketAddr,
    ) -> Result<Arc<dyn Connection>, Refusal> {
        self.tls.admits(addr)?;
        tune(&stream);
        legacy::refuse_plain_hello(&mut stream).await?;
        let slot = RefusalSlot::default();
        let start = LazyConfigAcceptor::new(Acceptor::default(), stream).await;
        let start = start.map_err(|e| refusal_from(&e, &slot))?;
        // Checked before the certificates. numax 0.1 would refuse ours, which hides the cause.
        if start.client_hello().alpn().is_none() {
            return Err(legacy::unnamed_protocol());
        }
        let mut config = self.tls.acceptor(Arc::clone(&slot)).map_err(Refusal::from_tls)?;
        config.max_fragment_size = Some(RECORD_BYTES);
        match start.into_stream(Arc::new(config)).into_fallible().await {
            Ok(stream) => self.authenticated(stream.into(), addr, Role::Dialer, None),
            Err((e, mut stream)) => {
                if slot.get().is_some() {
                    // Closing with unread bytes resets the connection, and the alert that says why may be lost.
                    let _ = timeout(LINGER, tokio::io::copy(&mut stream, &mut tokio::io::sink())).await;
                }
                Err(refusal_from(&e, &slot))
            }
        }
    }

    /// Who a finished connection is with, decided once more by our own code on what the connection itself says.
    fn authenticated(
        &self,
        stream: TlsStream<TcpStream>,
        addr: SocketAddr,
        role: Role,
        expected: Option<NodeId>,
    ) -> Result<Arc<dyn Connection>, Refusal> {
        let (_, session) = stream.get_ref();
        // Unlike QUIC, TLS lets a peer in that names no protocol at all.
        if session.alpn_protocol() != Some(ALPN) {
            return Err(legacy::unnamed_protocol());
        }
        let chain = session.peer_certificates().unwrap_or_default();
        let peer = self.tls.trust().check(role, chain, expected, UnixTime::now())?;
        let valid_until = chain.iter().filter_map(crate::ca::valid_until).min();
        Ok(Arc::new(TcpConnection::start(self, stream, peer, addr, valid_until)))
    }
}

/// A listener; an unspecified IPv6 address serves IPv4, too.
fn bind(addr: SocketAddr) -> io::Result<TcpListener> {
    let socket = if addr.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    if addr.is_ipv6() {
        SockRef::from(&socket).set_only_v6(!addr.ip().is_unspecified())?;
    }
    // A node that is restarted gets its port although its old connections are in TIME_WAIT.
    socket.set_reuseaddr(true)?;
    socket.bind(addr)?;
    socket.listen(1024)
}

/// Best effort: without these options frames are later, not lost.
fn tune(stream: &TcpStream) {
    let _ = stream.set_nodelay(true);
    numax_os::ports::limit_unsent(&SockRef::from(stream), UNSENT);
}

fn tls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// Why a handshake failed: the reason our own check left, or what TLS or the peer says.
fn refusal_from(error: &io::Error, slot: &RefusalSlot) -> Refusal {
    slot.get().cloned().unwrap_or_else(|| match tls_error(error) {
        Some(error) => Refusal::from_tls(error.clone()),
        None => Refusal::Handshake(error.to_string()),
    })
}
