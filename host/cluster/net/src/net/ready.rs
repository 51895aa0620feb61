//! The link's own stream, and the exchange on it that begins a link.
//!
//! Each frame begins with a byte for its kind. The first is READY: the instance, a number that a process draws at its start
//! (`u64`), the cluster's name behind its length (`u8`), and a byte of flags, which 0.2.2 omits. More bytes may follow in
//! later versions and are ignored. The other frames are those of [`super::vouch`].

use std::sync::Arc;

use bytes::Bytes;

use crate::{
    ClusterName,
    close::{CloseCode, Closed},
    frame::{FrameDecoder, FrameEncoder},
    transport::{Connection, RecvStream, SendStream},
};

/// The class of the link's own stream.
const LINK_CLASS: u8 = 255;
const READY: u8 = 1;
/// The flag of READY that says that its sender reads compressed frames.
const READS_ZSTD: u8 = 1;
/// Both nodes log this. A peer shows only the first 200 characters.
const TOO_OLD: &str = "a pre-release numax (such as commit 57b55d5) is too old for this cluster; stop that node, install \
                       a current release and run `numax migrate`";

/// Our end of the stream that we opened.
pub(super) struct Speaker(Box<dyn SendStream>);

/// Our end of the stream that the peer opened.
pub(super) struct Listener {
    stream: Box<dyn RecvStream>,
    decoder: FrameDecoder,
}

/// The peer's READY.
pub(super) struct Ready {
    pub(super) instance: u64,
    pub(super) cluster: ClusterName,
    pub(super) reads_zstd: bool,
    pub(super) rest: Listener,
}

impl Speaker {
    pub(super) async fn send(&mut self, kind: u8, body: &[u8]) -> std::io::Result<()> {
        let mut encoder = FrameEncoder::default();
        encoder.push([&[kind], body].concat().into());
        self.0.write(&mut encoder.take()).await
    }
}

impl Listener {
    /// The next frame; `None` at the end of the stream.
    pub(super) async fn next(&mut self, connection: &Arc<dyn Connection>) -> Result<Option<Bytes>, Closed> {
        loop {
            if let Some(frame) =
                self.decoder.next_frame().map_err(|e| malformed(connection, e.to_string()))?
            {
                return Ok(Some(frame));
            }
            match self.stream.read().await {
                Ok(Some(piece)) => self.decoder.push(piece),
                Ok(None) => return Ok(None),
                Err(_) => return Err(connection.closed().await),
            }
        }
    }
}

/// Says READY.
pub(super) async fn say(
    connection: &Arc<dyn Connection>,
    instance: u64,
    cluster: &ClusterName,
) -> Result<Speaker, Closed> {
    let mut speaker = Speaker(connection.open(LINK_CLASS).await?);
    let name = cluster.to_string();
    let length = u8::try_from(name.len()).unwrap_or(u8::MAX);
    let body = [&instance.to_be_bytes()[..], &[length], name.as_bytes(), &[READS_ZSTD]].concat();
    match speaker.send(READY, &body).await {
        Ok(()) => Ok(speaker),
        Err(_) => Err(connection.closed().await),
    }
}

/// Hears READY. Nothing else may come first.
pub(super) async fn hear(connection: &Arc<dyn Connection>) -> Result<Ready, Closed> {
    let (class, stream) = connection.accept().await?;
    if class != LINK_CLASS {
        return Err(malformed(connection, format!("it began with a stream of class {class}")));
    }
    let mut rest = Listener { stream, decoder: FrameDecoder::default() };
    let frame =
        rest.next(connection).await?.ok_or_else(|| malformed(connection, "its first stream ended early"))?;
    // Pre-release builds claim the same protocol version, but send no cluster name.
    if frame.strip_prefix(&[READY]).is_some_and(|instance| instance.len() == size_of::<u64>()) {
        let closed = Closed::here(CloseCode::PROTOCOL, TOO_OLD);
        connection.close(closed.clone());
        return Err(closed);
    }
    let (instance, cluster, flags) =
        decode(&frame).ok_or_else(|| malformed(connection, "its READY message is invalid"))?;
    Ok(Ready { instance, cluster, reads_zstd: flags & READS_ZSTD != 0, rest })
}

pub(crate) fn decode(frame: &[u8]) -> Option<(u64, ClusterName, u8)> {
    let (instance, rest) = frame.strip_prefix(&[READY])?.split_first_chunk()?;
    let (length, rest) = rest.split_first()?;
    let (name, rest) = rest.split_at_checked(usize::from(*length))?;
    let cluster = str::from_utf8(name).ok()?.parse().ok()?;
    Some((u64::from_be_bytes(*instance), cluster, rest.first().copied().unwrap_or(0)))
}

/// Closes a connection whose peer does not keep to the format.
pub(super) fn malformed(connection: &Arc<dyn Connection>, what: impl Into<String>) -> Closed {
    let closed = Closed::here(CloseCode::MALFORMED, what);
    connection.close(closed.clone());
    closed
}
