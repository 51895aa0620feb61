//! An upload times out when its bytes stop, and not before.

use std::io::{BufRead, BufReader, Read, Write};
use std::time::Duration;

use numax_oci::{Error, Options, Package, Reference, push};
use tokio::net::TcpSocket;

/// The registry takes this much, and then pauses.
const STEP: usize = 32 << 10;

/// Pushes a component of 2 MiB, which fits into the system's send buffer. The registry hangs after `limit` bytes of a body.
async fn push_to(pause: Duration, limit: usize, timeout: Duration) -> Result<Reference, Error> {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(64 << 10).unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let listener = socket.listen(8).unwrap().into_std().unwrap();
    listener.set_nonblocking(false).unwrap();
    let reference = format!("oci://{}/app:1", listener.local_addr().unwrap()).parse().unwrap();
    std::thread::spawn(move || {
        let mut open = Vec::new();
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let head = Vec::from_iter(
                (&mut stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()),
            );
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            let length: usize = length.unwrap_or(0);
            for piece in vec![0; length.min(limit)].chunks_mut(STEP) {
                let _ = stream.read_exact(piece);
                std::thread::sleep(pause);
            }
            if length < limit {
                // It keeps nothing, so it lets nobody read.
                let is_read = ["HEAD", "GET"].iter().any(|method| head.concat().starts_with(method));
                let status = if is_read { 403 } else { 201 };
                let _ = write!(
                    stream.get_mut(),
                    "HTTP/1.1 {status} X\r\nlocation: /up\r\ncontent-length: 0\r\n\r\n"
                );
            }
            open.push(stream);
        }
    });
    // An empty module with one custom section.
    let component = [&b"\0asm\x01\0\0\0\0\x80\x80\x80\x01"[..], &vec![0; 2 << 20]].concat();
    let package = Package { component: component.into(), ..Package::default() };
    push(&reference, &package, Options { plain_http: None, timeout }).await
}

#[tokio::test]
async fn an_upload_that_outlasts_the_timeout_succeeds_while_bytes_flow() {
    // 64 pauses take more than twice the timeout.
    push_to(Duration::from_millis(200), usize::MAX, Duration::from_secs(6)).await.unwrap();
}

#[tokio::test]
async fn a_registry_that_stops_reading_or_never_responds_is_a_timeout() {
    for limit in [STEP, (2 << 20) + 13] {
        let error = push_to(Duration::ZERO, limit, Duration::from_millis(300)).await.unwrap_err();
        assert!(matches!(error, Error::Timeout(_)), "after {limit} bytes: {error}");
        assert!(!error.to_string().contains("cache"), "the cache cannot help a push: {error}");
    }
}
