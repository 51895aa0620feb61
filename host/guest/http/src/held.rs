//! HTTP/1 connections that the application takes over. They keep none of hyper's buffers.

use crate::socket::Socket;
use crate::takeover::{Io, Takeover};
use http::response::Parts;
use std::sync::Arc;
use tokio::io::AsyncWriteExt;
use tokio::sync::Semaphore;

/// Held connections of one server.
const MAX_HELD: usize = 20_000;

/// Bytes that an idle held connection takes.
const HELD_BYTES: usize = 16 << 10;

/// The capacity of a server for held connections.
#[derive(Clone)]
pub(crate) struct HeldPool {
    pub(crate) limit: usize,
    /// The server's file descriptors beyond its connection slots.
    spare: Arc<Semaphore>,
}

impl HeldPool {
    /// Held connections use the spare descriptors first, and then at most half of the `slots`.
    pub(crate) fn new(descriptors: usize, slots: usize, memory: usize) -> HeldPool {
        let spare = descriptors.saturating_sub(slots).min(MAX_HELD);
        let limit = (spare + slots / 2).min(MAX_HELD).min(memory / 2 / HELD_BYTES);
        HeldPool { limit, spare: Arc::new(Semaphore::new(spare)) }
    }

    /// Sends the response headers, and hands the stream to the application.
    pub(crate) async fn serve(
        &self,
        socket: &Socket,
        mut stream: Box<dyn Io>,
        head: Vec<u8>,
        takeover: Takeover,
    ) {
        socket.connection().become_idle();
        // Without this time a full server does not count the connection as idle.
        socket.connection().last_active.clear();
        if let Ok(descriptor) = self.spare.clone().try_acquire_owned() {
            socket.replace_slot(descriptor);
        }
        if stream.write_all(&head).await.is_ok() && stream.flush().await.is_ok() {
            drop(head);
            takeover(stream).await;
        }
    }
}

/// Serializes a status line and headers.
pub(crate) fn encode_head(head: &Parts) -> Vec<u8> {
    let mut bytes = format!("HTTP/1.1 {}\r\n", head.status).into_bytes();
    for (name, value) in &head.headers {
        bytes.extend([name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"].concat());
    }
    bytes.extend(b"\r\n");
    bytes
}
