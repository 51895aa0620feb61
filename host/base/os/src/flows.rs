//! The tables that the system keeps of its traffic. They are the whole machine's, and while one is full, new connections fail.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

/// Entries in the table of connection tracking, which stateful firewalls, NAT and Docker use.
#[derive(Clone, Copy, Debug)]
pub struct Tracked {
    /// Those in use.
    pub used: u32,
    /// Those that are left.
    pub free: u32,
}

impl Tracked {
    /// Its size, if it is in use and smaller than Linux makes it on a machine of more than 4 GiB.
    #[must_use]
    pub fn small_size(self) -> Option<u32> {
        Some(self.used + self.free).filter(|size| self.used > 0 && *size < 1 << 18)
    }
}

/// Only Linux tells, and in a container only of the container's own firewall.
#[must_use]
pub fn tracked() -> Option<Tracked> {
    let read = |name| {
        std::fs::read_to_string(format!("/proc/sys/net/netfilter/nf_conntrack_{name}"))
            .ok()?
            .trim()
            .parse()
            .ok()
    };
    let used: u32 = read("count")?;
    // A size of zero is no limit.
    Some(Tracked { used, free: read("max").filter(|max| *max > 0)?.saturating_sub(used) })
}

/// The address from which this machine would reach another, if it has a route.
#[must_use]
pub fn source_for(to: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    // Nothing is sent: connecting a datagram socket only asks the routing table.
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((to, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
