//! QUIC and TCP on one port number. A dial races them as RFC 8305 races address families: one gets a head start.

use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use numax_crdt::NodeId;
use tokio::{task::JoinSet, time::timeout};

use super::{
    Arrival, Connection, DialError, Protocol, Transport, TransportSettings, quic::QuicTransport,
    tcp::TcpTransport,
};
use crate::{CloseCode, Closed, NetError, Refusal, tls::TlsConfig};

/// How long TCP goes first at an address where it overtook QUIC. It may have won by one lost packet, so not for ever.
const REMEMBER: Duration = Duration::from_secs(600);

/// How often port 0 is drawn again because the number that TCP got is taken for UDP.
const PORT_DRAWS: usize = 64;

/// A dial gets this fraction of the time limit if an earlier dial of its address is still waiting. Dials are repeated every second
/// to find a returning peer soon. With the whole limit they would pile up, and a silent address would be reported late.
const REPEATED_DIAL_DIVISOR: u32 = 4;

/// The transports that a node uses.
pub(crate) struct Race {
    quic: Option<Arc<dyn Transport>>,
    tcp: Option<Arc<dyn Transport>>,
    head_start: Duration,
    /// How long each may take for its handshake.
    limit: Duration,
    tcp_won: Mutex<BTreeMap<SocketAddr, Instant>>,
    /// For each address, the token of the dial that has the whole limit.
    first_dials: Mutex<BTreeMap<SocketAddr, Weak<()>>>,
}

impl Race {
    /// Binds the listening sockets, if any are wanted. Must be called inside a tokio runtime.
    pub(crate) fn new(
        tls: &TlsConfig,
        listen: Option<SocketAddr>,
        settings: &TransportSettings,
        limit: Duration,
    ) -> Result<Self, NetError> {
        if let Some(addr) = listen {
            tls.admits(addr).map_err(|_| NetError::NotLoopback { addr })?;
        }
        let mut draws = 1..if listen.is_some_and(|addr| addr.port() == 0) { PORT_DRAWS } else { 1 };
        loop {
            let used = |protocol| settings.only.is_none_or(|only| only == protocol);
            let tcp =
                used(Protocol::Tcp).then(|| TcpTransport::new(tls.clone(), listen, settings)).transpose()?;
            let listen = tcp.as_ref().map_or(listen, Transport::local_addr);
            match used(Protocol::Quic).then(|| QuicTransport::new(tls.clone(), listen, settings)).transpose()
            {
                Err(NetError::Bind { source, .. })
                    if source.kind() == io::ErrorKind::AddrInUse && draws.next().is_some() => {}
                quic => {
                    let quic = quic?.map(|it| Arc::new(it) as _);
                    let tcp = tcp.map(|it| Arc::new(it) as _);
                    return Ok(Self {
                        quic,
                        tcp,
                        head_start: settings.head_start,
                        limit,
                        tcp_won: Mutex::default(),
                        first_dials: Mutex::default(),
                    });
                }
            }
        }
    }

    fn tcp_won(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, Instant>> {
        let mut won = self.tcp_won.lock();
        won.retain(|_, when| when.elapsed() < REMEMBER);
        won
    }

    /// A token for the dial of an address, unless another dial still holds one.
    fn first_dial(&self, addr: SocketAddr) -> Option<Arc<()>> {
        let mut dials = self.first_dials.lock();
        dials.retain(|_, token| token.strong_count() > 0);
        let token = (!dials.contains_key(&addr)).then(Arc::default)?;
        dials.insert(addr, Arc::downgrade(&token));
        Some(token)
    }
}

type Attempts = JoinSet<(Protocol, Result<Arc<dyn Connection>, DialError>)>;

/// Lets the slower attempt finish: the peer would report a handshake that is broken off.
async fn dismiss(mut attempts: Attempts) {
    if let Some(Ok((_, Ok(connection)))) = attempts.join_next().await {
        connection.close(Closed::here(CloseCode::DUPLICATE, "the other transport was faster"));
    }
}

#[async_trait]
impl Transport for Race {
    fn local_addr(&self) -> Option<SocketAddr> {
        self.quic.as_ref().or(self.tcp.as_ref())?.local_addr()
    }

    async fn accept(&self) -> Option<Arrival> {
        tokio::select! {
            Some(arrival) = async { self.quic.as_ref()?.accept().await } => Some(arrival),
            Some(arrival) = async { self.tcp.as_ref()?.accept().await } => Some(arrival),
            else => None,
        }
    }

    async fn dial(
        &self,
        addr: SocketAddr,
        expected: Option<NodeId>,
    ) -> Result<Arc<dyn Connection>, DialError> {
        let mut order = [(Protocol::Quic, self.quic.clone()), (Protocol::Tcp, self.tcp.clone())];
        if self.tcp_won().contains_key(&addr) {
            order.reverse();
        }
        let mut waiting = order.into_iter().filter_map(|(protocol, transport)| Some((protocol, transport?)));
        let first = self.first_dial(addr);
        let limit = if first.is_some() { self.limit } else { self.limit / REPEATED_DIAL_DIVISOR };
        let mut attempts = Attempts::new();
        let mut failures = Vec::new();
        let mut refusal = None;
        loop {
            if let Some((protocol, transport)) = waiting.next() {
                attempts.spawn(async move {
                    let silent =
                        |_| DialError::Unreachable(format!("nothing within {} s", limit.as_secs_f32()));
                    (protocol, timeout(limit, transport.dial(addr, expected)).await.map_err(silent).flatten())
                });
            }
            let Ok(ended) = timeout(self.head_start, attempts.join_next()).await else { continue };
            let Some(Ok((protocol, result))) = ended else {
                return Err(refusal.unwrap_or_else(|| DialError::Unreachable(failures.join(", "))));
            };
            match result {
                Ok(connection) => {
                    match protocol {
                        Protocol::Tcp => _ = self.tcp_won().entry(addr).or_insert_with(Instant::now),
                        Protocol::Quic => _ = self.tcp_won().remove(&addr),
                    }
                    tokio::spawn(dismiss(attempts));
                    return Ok(connection);
                }
                // No node has shown itself: a proxy or another program may sit on this port, and the node on the other.
                Err(DialError::Unreachable(why) | DialError::Refused(Refusal::Handshake(why))) => {
                    failures.push(format!("over {} {why}", protocol.carrier()));
                }
                // A stranger may sit there too.
                Err(refused) => refusal = refusal.or(Some(refused)),
            }
        }
    }

    async fn close(&self) {
        let close = async |transport: Option<Arc<dyn Transport>>| {
            if let Some(transport) = transport {
                transport.close().await;
            }
        };
        tokio::join!(close(self.quic.clone()), close(self.tcp.clone()));
    }
}
