//! Sends events over a WebSocket, over one document's share of a WebSocket, or as server-sent events.

use super::backlog::Backlog;
use super::close::Close;
use super::doubt::Doubt;
use bytes::{Buf, Bytes};
use numax_gzip::Encoder;
use numax_http::Io;
use numax_http::websocket::WebSocket;
use numax_yjs_protocols::Frame;
use numax_yjs_protocols::hocuspocus::Address;
use serde_json::json;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout};

/// How long a client has to take its close message.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Milliseconds until an `EventSource` reconnects. A random time keeps clients from returning all at once.
const RETRY_MS: std::ops::Range<u32> = 250..3000;

const HEARTBEAT: &str = r#"{"heartbeat":true}"#;

pub(crate) struct Transport {
    protocol: Protocol,
    pub(crate) last_sent: Instant,
    /// Stays set if a send is cancelled.
    is_within_event: bool,
    /// While it is raised, messages are held back.
    pub(crate) doubt: Arc<Doubt>,
    held: Backlog<Held>,
}

/// The arguments of a send that was held back.
struct Held {
    prefix: String,
    message: Bytes,
    is_text: bool,
}

/// What one document asks its hocuspocus socket to send.
pub(crate) enum Output {
    Payload(Bytes),
    /// The sender is signalled when the client has responded.
    Ping(oneshot::Sender<()>),
}

enum Protocol {
    WebSocket(Box<WebSocket>),
    EventStream(Box<EventStream>),
    /// One document of a hocuspocus socket.
    Hocuspocus {
        address: Arc<Address>,
        input: mpsc::Receiver<Bytes>,
        output: mpsc::Sender<(Arc<Address>, Output)>,
    },
}

/// The body of a response with server-sent events.
struct EventStream {
    io: Box<dyn Io>,
    gzip: Option<Encoder>,
}

impl EventStream {
    async fn send(&mut self, mut event: impl Buf) -> io::Result<()> {
        match &mut self.gzip {
            None => self.io.write_all_buf(&mut event).await?,
            Some(encoder) => {
                while event.has_remaining() {
                    self.io.write_all(&encoder.encode(&mut event)).await?;
                }
            }
        }
        self.io.flush().await
    }

    async fn close(mut self) -> io::Result<()> {
        if let Some(encoder) = self.gzip {
            self.io.write_all(&encoder.finish()).await?;
        }
        self.io.shutdown().await
    }
}

impl Transport {
    pub(crate) fn websocket(socket: WebSocket) -> Transport {
        Transport::new(Protocol::WebSocket(Box::new(socket)))
    }

    pub(crate) fn event_stream(io: Box<dyn Io>, is_gzip: bool) -> Transport {
        let gzip = is_gzip.then(Encoder::default);
        Transport::new(Protocol::EventStream(Box::new(EventStream { io, gzip })))
    }

    pub(crate) fn hocuspocus(
        address: Arc<Address>,
        input: mpsc::Receiver<Bytes>,
        output: mpsc::Sender<(Arc<Address>, Output)>,
    ) -> Transport {
        Transport::new(Protocol::Hocuspocus { address, input, output })
    }

    pub(crate) fn is_hocuspocus(&self) -> bool {
        matches!(self.protocol, Protocol::Hocuspocus { .. })
    }

    fn new(protocol: Protocol) -> Transport {
        Transport {
            protocol,
            last_sent: Instant::now(),
            is_within_event: false,
            doubt: Arc::default(),
            held: Backlog::new(),
        }
    }

    /// Waits for a message, or for the end of the connection. Cancel-safe.
    pub(crate) async fn receive(&mut self) -> Result<Bytes, Close> {
        match &mut self.protocol {
            Protocol::WebSocket(socket) => Ok(socket.receive().await?),
            Protocol::Hocuspocus { input, .. } => {
                input.recv().await.ok_or_else(|| Close::new(Close::GONE, ""))
            }
            Protocol::EventStream(stream) => {
                stream.io.read_u8().await?;
                Err(Close::new(Close::INVALID, "an event stream takes no input"))
            }
        }
    }

    /// Sends one line of JSON.
    pub(crate) async fn send_event(&mut self, json: Bytes, id: Option<&str>) -> Result<(), Close> {
        match (&self.protocol, id) {
            (Protocol::EventStream(_), Some(id)) => self.send(&format!("id: {id}\ndata: "), json, true).await,
            _ => self.send("data: ", json, true).await,
        }
    }

    /// Sends the server-sent events in the body of the guest's response.
    pub(crate) async fn send_body(&mut self, body: Bytes) -> Result<(), Close> {
        self.send("", body, true).await
    }

    /// Sends a payload to one hocuspocus provider on a WebSocket.
    pub(crate) async fn send_to(&mut self, address: &Address, payload: Bytes) -> Result<(), Close> {
        self.last_sent = Instant::now();
        if let Protocol::WebSocket(socket) = &mut self.protocol {
            socket.send_prefixed(&address.encode(), payload, false).await?;
        }
        Ok(())
    }

    pub(crate) async fn send_binary(&mut self, message: Bytes) -> Result<(), Close> {
        self.send("", message, false).await
    }

    /// Sends a ping. The result is ready when the client has responded, which only [`Transport::receive`] notices.
    pub(super) async fn ping(&mut self) -> Result<oneshot::Receiver<()>, Close> {
        let (sender, pong) = oneshot::channel();
        self.send_ping(sender).await.map(|()| pong)
    }

    /// The same with a given sender. Pages do not see pings, so a ping does not count as a keep-alive.
    pub(crate) async fn send_ping(&mut self, pong: oneshot::Sender<()>) -> Result<(), Close> {
        match &mut self.protocol {
            Protocol::WebSocket(socket) => socket.ping(pong).await?,
            Protocol::Hocuspocus { address, output, .. } => {
                drop(output.send((address.clone(), Output::Ping(pong))).await)
            }
            Protocol::EventStream(_) => {}
        }
        Ok(())
    }

    async fn send(&mut self, prefix: &str, message: Bytes, is_text: bool) -> Result<(), Close> {
        if self.doubt.is_raised() || !self.held.is_empty() {
            let bytes = message.len();
            self.held.push(Held { prefix: prefix.to_owned(), message, is_text }, bytes);
            return Ok(());
        }
        self.write(prefix, message, is_text).await
    }

    /// Whether it holds back so much that nothing more should be sent.
    pub(crate) fn is_full(&self) -> bool {
        self.held.is_full()
    }

    /// Sends what was held back. Call this only after a check that began later than all of it was read.
    pub(crate) async fn release(&mut self) -> Result<(), Close> {
        for Held { prefix, message, is_text } in self.held.take() {
            self.write(&prefix, message, is_text).await?;
        }
        Ok(())
    }

    /// Only an event stream sends the `prefix`.
    async fn write(&mut self, prefix: &str, message: Bytes, is_text: bool) -> Result<(), Close> {
        self.last_sent = Instant::now();
        match &mut self.protocol {
            Protocol::WebSocket(socket) => socket.send(message, is_text).await?,
            // If the socket has closed, `receive` reports that after the last queued edit.
            Protocol::Hocuspocus { address, output, .. } => {
                drop(output.send((address.clone(), Output::Payload(message))).await)
            }
            Protocol::EventStream(stream) => {
                self.is_within_event = true;
                stream.send(Buf::chain(prefix.as_bytes(), message).chain(&b"\n\n"[..])).await?;
                self.is_within_event = false;
            }
        }
        Ok(())
    }

    /// Sends a message without data. Browsers hide control frames and comments from a page, so those would not do.
    pub(crate) async fn keep_alive(&mut self, is_editor: bool) -> Result<(), Close> {
        if is_editor {
            self.write("", Frame::Cursors(Vec::new()).encode(), false).await
        } else {
            self.write("data: ", HEARTBEAT.into(), true).await
        }
    }

    /// Tells the client why the connection ends, if it still reads.
    pub(crate) async fn close(self, Close { code, reason }: Close) {
        tracing::debug!(code, reason, "a live connection ended");
        if code == Close::GONE || self.is_within_event {
            return;
        }
        let closing = async {
            match self.protocol {
                Protocol::WebSocket(mut socket) => socket.close(code, &reason).await,
                Protocol::Hocuspocus { .. } => Ok(()),
                Protocol::EventStream(mut stream) => {
                    let retry = rand::random_range(RETRY_MS);
                    let event = json!({ "closed": code, "reason": reason });
                    stream.send(format!("retry: {retry}\ndata: {event}\n\n").as_bytes()).await?;
                    stream.close().await
                }
            }
        };
        let _ = timeout(CLOSE_TIMEOUT, closing).await;
    }
}
