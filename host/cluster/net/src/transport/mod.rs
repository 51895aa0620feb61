//! What connects two nodes, without saying how.
//!
//! A transport authenticates both sides completely before it hands out a [`Connection`]. There are QUIC, and TCP with
//! TLS for networks that block UDP. Above this line nothing knows which it is.

mod half_open;
mod quic;
mod race;
mod settings;
pub(crate) mod tcp;

use std::{
    fmt, io,
    net::{IpAddr, SocketAddr},
    pin::Pin,
    sync::Arc,
    time::SystemTime,
};

use async_trait::async_trait;
use bytes::Bytes;
use numax_crdt::NodeId;

pub(crate) use half_open::HalfOpen;
pub use half_open::HalfOpenPermit;
pub(crate) use race::Race;
pub use settings::{Congestion, Protocol, TransportSettings};
pub(crate) use tcp::accept;

use crate::{close::Closed, tls::Refusal};

/// A handshake under way.
pub type Handshake = Pin<Box<dyn Future<Output = Result<Arc<dyn Connection>, Refusal>> + Send>>;

/// Somebody at the door.
pub enum Arrival {
    /// A handshake that can be driven; it ends with an authenticated connection or the reason why not.
    Handshake {
        /// From where.
        addr: SocketAddr,
        /// Drive it under a time limit.
        handshake: Handshake,
        /// Its place among the unfinished handshakes; drop it when the connection is established or refused.
        permit: HalfOpenPermit,
    },
    /// Turned away, because too many handshakes are unfinished.
    Overloaded {
        /// From where.
        addr: SocketAddr,
    },
}

impl fmt::Debug for Arrival {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Handshake { addr, .. } => write!(f, "Handshake({addr})"),
            Self::Overloaded { addr } => write!(f, "Overloaded({addr})"),
        }
    }
}

/// Makes authenticated connections. Both ends of every connection know who the other is before anything is exchanged.
#[async_trait]
pub trait Transport: Send + Sync + 'static {
    /// Where it listens, if it does.
    fn local_addr(&self) -> Option<SocketAddr>;

    /// The next one who wants in; `None` when the transport was closed or does not listen.
    async fn accept(&self) -> Option<Arrival>;

    /// Connects to an address and authenticates who answers: `expected`, if given, or else anybody who may.
    ///
    /// # Errors
    /// Nobody answers, or whoever does is not let in, or does not let us in.
    async fn dial(
        &self,
        addr: SocketAddr,
        expected: Option<NodeId>,
    ) -> Result<Arc<dyn Connection>, DialError>;

    /// Closes what is left and waits until the peers were told, or a moment has passed.
    async fn close(&self);
}

/// A connection with an authenticated peer.
#[async_trait]
pub trait Connection: Send + Sync + fmt::Debug + 'static {
    /// Who the peer is, computed from the key it proved to hold.
    fn peer(&self) -> NodeId;

    /// What carries it.
    fn protocol(&self) -> Protocol;

    /// Until when the peer's certificate is valid; none if the connection does not say.
    fn valid_until(&self) -> Option<SystemTime>;

    /// Where the peer is.
    fn remote_addr(&self) -> SocketAddr;

    /// Opens a stream of a class towards the peer. When the line is short, class 0 goes first, and the higher ones take turns.
    ///
    /// # Errors
    /// The connection is closed.
    async fn open(&self, class: u8) -> Result<Box<dyn SendStream>, Closed>;

    /// The next stream that the peer opened, with its class.
    ///
    /// # Errors
    /// The connection is closed.
    async fn accept(&self) -> Result<(u8, Box<dyn RecvStream>), Closed>;

    /// Closes at once; what was not delivered is lost. The first call counts.
    fn close(&self, closed: Closed);

    /// Waits until the connection is closed by either side, and says why.
    async fn closed(&self) -> Closed;
}

/// The writing end of a stream.
#[async_trait]
pub trait SendStream: Send {
    /// Writes all pieces, in order; waits while the peer takes no more.
    ///
    /// # Errors
    /// The stream or the connection is gone.
    async fn write(&mut self, pieces: &mut [Bytes]) -> io::Result<()>;

    /// Ends the stream and waits until closing the connection would lose none of it.
    ///
    /// # Errors
    /// The stream or the connection is gone.
    async fn finish(&mut self) -> io::Result<()>;
}

/// The reading end of a stream.
#[async_trait]
pub trait RecvStream: Send {
    /// The next piece, of any size; `None` at the end.
    ///
    /// # Errors
    /// The stream or the connection is gone.
    async fn read(&mut self) -> io::Result<Option<Bytes>>;
}

/// Why dialling failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DialError {
    /// Nobody answers at the address.
    #[error("no answer: {0}")]
    Unreachable(String),
    /// Whoever answers is refused, or refuses us.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

/// Streams of a lower rank go first. Class 255, the link's own, carries revocations, and comes before class 0. All above 0
/// share the line: else one module's writes would keep all messages of its neighbours off it.
fn rank(class: u8) -> u8 {
    class.wrapping_add(1).min(2)
}

/// An IPv4 peer on a socket for both families appears as IPv6; people and rules know it as IPv4.
fn canonical(addr: SocketAddr) -> SocketAddr {
    SocketAddr::new(addr.ip().to_canonical(), addr.port())
}

/// Where others reach a listener. For one on all addresses of the machine, that is in each family the address from which
/// the first of `others` is reached that there is a route to, or else that of the default route. Loopback is the last resort.
pub(crate) fn outward(listen: SocketAddr, others: impl Iterator<Item = IpAddr>) -> Vec<SocketAddr> {
    if !listen.ip().is_unspecified() {
        return vec![listen];
    }
    let source = |to: IpAddr| match numax_os::flows::source_for(to)? {
        IpAddr::V6(ip) if listen.is_ipv4() || ip.is_unicast_link_local() => None,
        ip => Some(SocketAddr::new(ip, listen.port())),
    };
    // Addresses for documentation, which only a default route leads to.
    let anywhere = [IpAddr::from([192, 0, 2, 1]), IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, 1])];
    let (near, far): (Vec<_>, Vec<_>) = others.partition(IpAddr::is_loopback);
    let mut far = far.into_iter().chain(anywhere);
    let Some(first) = far.find_map(source) else { return Vec::from_iter(near.into_iter().find_map(source)) };
    let other_family = far.filter(|to| listen.is_ipv6() && to.is_ipv4() != first.is_ipv4()).find_map(source);
    [first].into_iter().chain(other_family).collect()
}
