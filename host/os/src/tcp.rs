//! What the system holds for a connection.

use tokio::net::TcpStream;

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
