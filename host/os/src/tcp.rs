//! What the system holds for a connection.

use tokio::net::TcpStream;

/// Bytes up to which the system lets a connection's buffer for output grow by itself. Only Linux tells; elsewhere it is about 4 MiB.
#[must_use]
pub fn largest_send_buffer() -> u32 {
    let sizes = std::fs::read_to_string("/proc/sys/net/ipv4/tcp_wmem").unwrap_or_default();
    sizes.split_whitespace().last().and_then(|largest| largest.parse().ok()).unwrap_or(4 << 20)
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

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_is_not_read_counts_until_a_reset() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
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
}
