//! The ports on which this process listens. Guests are kept from them whatever their policies grant: a request from the
//! node itself would pass every firewall around it, and a module that calls itself would do so without end.

use parking_lot::RwLock;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, UdpSocket};

/// What the limits of a port count an address as: who has one address of IPv6 has all with the same first 64 bits.
#[must_use]
pub fn client_at(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address @ IpAddr::V4(_) => address,
    }
}

/// Keeps what waits unsent in a TCP socket below so many bytes, where the system can.
#[cfg(feature = "async")]
pub fn limit_unsent(socket: &socket2::Socket, bytes: u32) {
    #[cfg(target_os = "linux")]
    let _ = socket.set_tcp_notsent_lowat(bytes);
    #[cfg(not(target_os = "linux"))]
    let _ = (socket, bytes);
}

/// Whether listeners set `SO_REUSEADDR`, to get an address on which connections of an earlier process still end. Windows
/// gives it to them anyway, and would let others take their port.
pub const REUSE_ADDRESS: bool = cfg!(unix);

static PORTS: RwLock<Vec<(Protocol, SocketAddr)>> = RwLock::new(Vec::new());

/// What is spoken on a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Connections.
    Tcp,
    /// Datagrams.
    Udp,
}

/// Marks a port as this process's own until it is dropped. Every listener keeps one.
#[derive(Debug)]
pub struct OwnPort((Protocol, SocketAddr));

impl OwnPort {
    /// For a socket that is bound to this address.
    #[must_use]
    pub fn new(protocol: Protocol, bound: SocketAddr) -> Self {
        PORTS.write().push((protocol, bound));
        Self((protocol, bound))
    }
}

impl Drop for OwnPort {
    fn drop(&mut self) {
        let mut ports = PORTS.write();
        if let Some(index) = ports.iter().position(|port| *port == self.0) {
            ports.swap_remove(index);
        }
    }
}

/// Whether what is sent to this address would arrive at an [`OwnPort`].
#[must_use]
pub fn is_own(protocol: Protocol, to: SocketAddr) -> bool {
    let ip = to.ip().to_canonical();
    let ports = PORTS.read();
    ports.iter().filter(|(spoken, bound)| (*spoken, bound.port()) == (protocol, to.port())).any(
        |(_, bound)| {
            let bound = bound.ip().to_canonical();
            bound == ip || ip.is_unspecified() || bound.is_unspecified() && is_local(ip)
        },
    )
}

/// Whether an address is this machine's.
fn is_local(ip: IpAddr) -> bool {
    // Those of a `local` route of IPv6 cannot be bound.
    #[cfg(target_os = "linux")]
    if crate::netlink::is_routed_here(ip) == Some(true) {
        return true;
    }
    // When in doubt, it can be bound.
    !UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_on_all_addresses_is_own_on_those_of_the_machine() {
        let own = |protocol, to: &str| is_own(protocol, to.parse().unwrap());
        let port = OwnPort::new(Protocol::Tcp, "0.0.0.0:9".parse().unwrap());
        assert!(own(Protocol::Tcp, "127.0.0.1:9") && own(Protocol::Tcp, "[::ffff:127.0.0.1]:9"));
        assert!(!own(Protocol::Udp, "127.0.0.1:9") && !own(Protocol::Tcp, "127.0.0.1:10"));
        drop(port);
        assert!(!own(Protocol::Tcp, "127.0.0.1:9"));
    }
}
