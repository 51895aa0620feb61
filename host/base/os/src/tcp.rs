//! Connections: how they are accepted, and what the system holds for them.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

/// The wait when no connection can be accepted, mostly for lack of files. Trying at once would spin.
pub const ACCEPT_AGAIN: Duration = Duration::from_millis(50);

/// The next connection, however often accepting has `failed` before. Cancel safe.
pub async fn accept(listener: &TcpListener, mut failed: impl FnMut(io::Error)) -> (TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            // What BSD says of a client that has left again. A pause for each would let him stop all accepting.
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
            Err(error) => {
                failed(error);
                tokio::time::sleep(ACCEPT_AGAIN).await;
            }
        }
    }
}

/// Bytes up to which the system lets a connection's buffer for output grow by itself. Only Linux tells; elsewhere it is about 4 MiB.
#[must_use]
pub fn largest_send_buffer() -> u32 {
    let sizes = std::fs::read_to_string("/proc/sys/net/ipv4/tcp_wmem").unwrap_or_default();
    sizes.split_whitespace().last().and_then(|largest| largest.parse().ok()).unwrap_or(4 << 20)
}

/// The `net.ipv4.tcp_mem` that lets all connections of the machine have so many bytes, if the present one does not. Only Linux tells, and not
/// in a container.
#[must_use]
pub fn memory_setting_for(bytes: usize) -> Option<String> {
    raised(&std::fs::read_to_string("/proc/sys/net/ipv4/tcp_mem").ok()?, bytes)
}

fn raised(setting: &str, bytes: usize) -> Option<String> {
    // Where pages are larger, this asks for more than is needed.
    let pages = bytes >> 12;
    let most = setting.split_whitespace().last()?.parse::<usize>().ok()?;
    (most < pages).then(|| format!("{} {pages} {}", pages / 4 * 3, pages / 4 * 5))
}

/// Bytes that were written and that the other side has not acknowledged; the end of the stream counts as one. Only Linux tells;
/// elsewhere, and once the connection has been reset, it is zero.
#[must_use]
pub fn undelivered(stream: &TcpStream) -> usize {
    match queued(stream) {
        // The count outlives a reset.
        bytes @ 1.. if stream.peer_addr().is_ok() => bytes,
        _ => 0,
    }
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "no library has this call")]
fn queued(stream: &TcpStream) -> usize {
    let mut bytes: libc::c_int = 0;
    // SAFETY: the socket is open while it is borrowed, and the call writes one `int`, or nothing if it fails.
    unsafe { libc::ioctl(std::os::fd::AsRawFd::as_raw_fd(stream), libc::TIOCOUTQ, &raw mut bytes) };
    usize::try_from(bytes).unwrap_or(0)
}

#[cfg(not(target_os = "linux"))]
fn queued(_: &TcpStream) -> usize {
    0
}

/// [`undelivered`] for the connection between two addresses, also once it is closed. None when the system has forgotten it, or does not tell.
#[must_use]
pub fn undelivered_between(local: SocketAddr, remote: SocketAddr) -> Option<usize> {
    send_queue(local, remote)?.try_into().ok()
}

/// By sock_diag(7).
#[cfg(target_os = "linux")]
fn send_queue(local: SocketAddr, remote: SocketAddr) -> Option<u32> {
    const BY_FAMILY: u16 = 20;
    const LISTENS: u8 = 10;
    let family = u8::try_from(i32::from(socket2::Domain::for_address(local))).ok()?;
    let octets = |of: SocketAddr| match of {
        SocketAddr::V4(of) => (u128::from(of.ip().to_bits()) << 96).to_be_bytes(),
        SocketAddr::V6(of) => of.ip().octets(),
    };
    // `inet_diag_req_v2`: TCP in any state, on any interface, with any cookie.
    let request: [&[u8]; 8] = [
        &[family, 6, 0, 0],
        &[!0; 4],
        &local.port().to_be_bytes(),
        &remote.port().to_be_bytes(),
        &octets(local),
        &octets(remote),
        &[0; 4],
        &[!0; 8],
    ];
    let protocol = Some(rustix::net::netlink::SOCK_DIAG);
    // `inet_diag_msg` up to `idiag_wqueue`.
    let answer @ [_, state, ..] =
        crate::netlink::ask::<64>(protocol, BY_FAMILY, &request.concat(), BY_FAMILY)?;
    answer.last_chunk().copied().filter(|_| state != LISTENS).map(u32::from_ne_bytes)
}

#[cfg(not(target_os = "linux"))]
fn send_queue(_: SocketAddr, _: SocketAddr) -> Option<u32> {
    None
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_is_not_read_counts_until_a_reset() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let writer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (reader, _) = listener.accept().await.unwrap();
        assert_eq!(undelivered(&writer), 0);
        writer.writable().await.unwrap();
        while writer.try_write(&[0; 1 << 14]).is_ok() {}
        reader.readable().await.unwrap();
        assert!(undelivered(&writer) > 0);
        drop(reader);
        writer.readable().await.unwrap();
        assert_eq!(undelivered(&writer), 0);
    }

    #[test]
    fn the_setting_that_is_advised_is_enough() {
        let advised = raised("5500\t7300\t11000\n", 100 << 20).unwrap();
        assert_eq!((advised.as_str(), raised(&advised, 100 << 20)), ("19200 25600 32000", None));
    }
}
