//! Recognises nodes of numax 0.1, so that the log can say why they are refused.
//!
//! They use only TCP. Their TLS is optional, and names no application protocol. Their first message is a hello:
//!
//! ```text
//! hello = length (u32, big endian) | 1 | JSON          or
//!         length (u32, big endian) | 2 | four zero bytes | binary fields
//! ```

use std::io;

use tokio::{io::AsyncReadExt, net::TcpStream};

use crate::tls::{LEGACY_ADVICE, NO_PROTOCOL, Refusal};

/// Refuses a peer that begins with a short length instead of TLS. It takes no bytes from any other peer.
pub(super) async fn refuse_plain_hello(stream: &mut TcpStream) -> Result<(), Refusal> {
    let mut start = [0; 9];
    // No TLS record begins with 0. The handshake reports a connection that has failed or ended.
    if !matches!((stream.peek(&mut start).await, start[0]), (Ok(1..), 0)) {
        return Ok(());
    }
    Err(match (stream.read_exact(&mut start).await, &start[4..]) {
        (Ok(_), b"\x01{\"ki" | b"\x02\0\0\0\0") => Refusal::Legacy,
        _ => Refusal::Handshake(NO_PROTOCOL.into()),
    })
}

/// For a peer whose TLS names no protocol. Other programs do that too.
pub(super) fn unnamed_protocol() -> Refusal {
    Refusal::Handshake(format!(
        "it names no protocol, so it is numax 0.1 with TLS, or not a numax node. {LEGACY_ADVICE}"
    ))
}

/// For a dialled peer that has closed the connection during the handshake.
///
/// Without TLS, numax 0.1 reads our first bytes as a length beyond its limit, and closes without a reply. Nothing tells that from
/// a node that is overloaded or stopping.
pub(super) fn closed_without_reply(error: &io::Error) -> Option<Refusal> {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), ConnectionAborted | ConnectionReset | UnexpectedEof).then(|| {
        Refusal::Handshake(format!(
            "the peer closed the connection: it may be busy, stopped or numax 0.1. {LEGACY_ADVICE}"
        ))
    })
}
