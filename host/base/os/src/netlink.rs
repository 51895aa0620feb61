//! Questions to Linux by netlink(7), which needs no privilege and answers within the call that asks.

use rustix::net::{
    AddressFamily, Protocol, RecvFlags, SendFlags, SocketFlags, SocketType, recv, send, socket_with,
};
use std::net::IpAddr;

/// Bytes of `nlmsghdr`.
const HEAD: usize = 16;

/// The first bytes of the answer to a request of some `kind`, if that is of the `expected` kind and no error.
pub(crate) fn ask<const N: usize>(
    protocol: Option<Protocol>,
    kind: u16,
    request: &[u8],
    expected: u16,
) -> Option<[u8; N]> {
    const IS_REQUEST: u16 = 1;
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    let system = socket_with(AddressFamily::NETLINK, SocketType::DGRAM, flags, protocol).ok()?;
    let length = u32::try_from(HEAD + request.len()).ok()?;
    let message: [&[u8]; 5] =
        [&length.to_ne_bytes(), &kind.to_ne_bytes(), &IS_REQUEST.to_ne_bytes(), &[0; 8], request];
    send(&system, &message.concat(), SendFlags::empty()).ok()?;
    let mut answer = [0; 128];
    let (length, _) = recv(&system, &mut answer, RecvFlags::empty()).ok()?;
    answer.get(HEAD..length)?.first_chunk().copied().filter(|_| answer[4..6] == expected.to_ne_bytes())
}

/// Whether the routing table keeps on this machine what is sent to an address. None if it has no route, or does not tell.
pub(crate) fn is_routed_here(to: IpAddr) -> Option<bool> {
    let (family, octets) = match to {
        IpAddr::V4(to) => (libc::AF_INET, to.octets().to_vec()),
        IpAddr::V6(to) => (libc::AF_INET6, to.octets().to_vec()),
    };
    let family = u8::try_from(family).ok()?;
    let bytes = u8::try_from(octets.len()).ok()?;
    // `rtmsg`, and an `rtattr` with the destination.
    let request: [&[u8]; 5] = [
        &[family, 8 * bytes],
        &[0; 10],
        &u16::from(4 + bytes).to_ne_bytes(),
        &libc::RTA_DST.to_ne_bytes(),
        &octets,
    ];
    // `rtmsg` up to `rtm_type`.
    let [.., route] = ask::<8>(None, libc::RTM_GETROUTE, &request.concat(), libc::RTM_NEWROUTE)?;
    Some(matches!(route, libc::RTN_LOCAL | libc::RTN_ANYCAST))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_that_no_interface_has_can_be_routed_here() {
        assert_eq!(is_routed_here([127, 9, 8, 7].into()), Some(true));
        if let Ok(socket) = std::net::UdpSocket::bind("[::1]:0") {
            assert_eq!(is_routed_here(socket.local_addr().unwrap().ip()), Some(true));
        }
        assert_ne!(is_routed_here([203, 0, 113, 77].into()), Some(true));
    }
}
