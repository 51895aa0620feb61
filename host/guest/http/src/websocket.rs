//! The server side of a WebSocket (RFC 6455), on tungstenite.

use crate::headers::list;
use crate::takeover::Io;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use http::header::{
    CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION,
    UPGRADE,
};
use http::{HeaderMap, HeaderValue};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::sync::oneshot;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

/// Bytes of the read buffer that every connection keeps.
const READ_BUFFER: usize = 1 << 10;

/// Bytes of an outgoing frame. The write buffer never shrinks, so longer messages are fragmented.
const FRAGMENT: usize = 4 << 10;

/// Bytes of text that fit into a close frame.
const MAX_REASON: usize = 123;

/// Whether a request asks for a WebSocket.
pub fn is_requested(request: &HeaderMap) -> bool {
    list(request, "upgrade").any(|protocol| protocol.eq_ignore_ascii_case(b"websocket"))
}

/// Adds the headers of a 101 response. Returns None if the request is not a valid handshake.
pub fn accept(request: &HeaderMap, response: &mut HeaderMap) -> Option<()> {
    let key = request.get(SEC_WEBSOCKET_KEY)?.as_bytes();
    if request.get(SEC_WEBSOCKET_VERSION)? != "13" || BASE64_STANDARD.decode(key).ok()?.len() != 16 {
        return None;
    }
    let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, &[key, b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"].concat());
    response.try_insert(SEC_WEBSOCKET_ACCEPT, BASE64_STANDARD.encode(hash).try_into().ok()?).ok()?;
    response.try_insert(CONNECTION, HeaderValue::from_static("upgrade")).ok()?;
    response.try_insert(UPGRADE, HeaderValue::from_static("websocket")).ok()?;
    // Browsers fail the connection unless the server selects one of the subprotocols that they offer.
    if let Some(first) = list(request, "sec-websocket-protocol").next() {
        response.try_entry(SEC_WEBSOCKET_PROTOCOL).ok()?.or_try_insert(first.try_into().ok()?).ok()?;
    }
    Some(())
}

/// Why no message was received.
#[derive(Debug)]
pub enum ReceiveError {
    /// The connection has ended.
    Closed,
    /// The message exceeds this limit.
    TooLarge(usize),
    /// There is no memory for the message.
    NoMemory,
    /// The client has violated the protocol.
    Invalid(String),
}

/// An open WebSocket.
pub struct WebSocket {
    stream: WebSocketStream<Counted>,
    /// The number of the latest ping.
    pings: u64,
    /// Who waits for the pong with which number.
    awaited: VecDeque<(u64, oneshot::Sender<()>)>,
}

impl WebSocket {
    /// Wraps a stream after its handshake. `reserve` is asked each time the read buffer grows to a new size.
    pub async fn new(
        stream: Box<dyn Io>,
        max_message: usize,
        reserve: Box<dyn FnMut(usize) -> bool + Send>,
    ) -> WebSocket {
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER)
            .write_buffer_size(0)
            .max_write_buffer_size(4 * FRAGMENT)
            .max_frame_size(Some(max_message))
            .max_message_size(Some(max_message));
        let stream = Counted { stream, unparsed: 0, reserved: READ_BUFFER, reserve };
        let stream = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        WebSocket { stream, pings: 0, awaited: VecDeque::new() }
    }

    /// Waits for the next text or binary message, and responds to pings meanwhile. Cancel-safe.
    ///
    /// # Errors
    /// After any error the connection must be closed.
    pub async fn receive(&mut self) -> Result<Bytes, ReceiveError> {
        /// Bytes of the header of a client's control frame.
        const CONTROL_HEADER: usize = 6;
        loop {
            let message =
                self.stream.next().await.ok_or(ReceiveError::Closed)?.map_err(|error| match error {
                    Error::Capacity(_) => {
                        ReceiveError::TooLarge(self.stream.get_config().max_message_size.unwrap_or(0))
                    }
                    Error::Io(error) if error.kind() == io::ErrorKind::OutOfMemory => ReceiveError::NoMemory,
                    Error::Io(_) | Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => {
                        ReceiveError::Closed
                    }
                    error => ReceiveError::Invalid(error.to_string()),
                })?;
            let unparsed = &mut self.stream.get_mut().unparsed;
            if message.is_text() || message.is_binary() {
                *unparsed = 0;
                return Ok(message.into_data());
            }
            *unparsed = unparsed.saturating_sub(CONTROL_HEADER + message.len());
            if let Message::Pong(payload) = message
                && let Ok(number) = payload[..].try_into().map(u64::from_be_bytes)
            {
                // A client may respond only to the latest of several pings.
                while let Some((_, waiter)) = self.awaited.pop_front_if(|(ping, _)| *ping <= number) {
                    let _ = waiter.send(());
                }
            }
        }
    }

    /// Sends a message. A text must be UTF-8.
    ///
    /// # Errors
    /// If the client has left or reads too slowly.
    pub async fn send(&mut self, message: Bytes, is_text: bool) -> io::Result<()> {
        self.send_prefixed(&[], message, is_text).await
    }

    /// Sends a short prefix and a message as one message, without copying more than the first fragment.
    ///
    /// # Errors
    /// As [`WebSocket::send`].
    pub async fn send_prefixed(
        &mut self,
        prefix: &[u8],
        mut message: Bytes,
        is_text: bool,
    ) -> io::Result<()> {
        let mut kind = if is_text { Data::Text } else { Data::Binary };
        loop {
            let mut part = message.split_to(message.len().min(FRAGMENT));
            if kind != Data::Continue && !prefix.is_empty() {
                part = [prefix, &part].concat().into();
            }
            let frame = Frame::message(part, OpCode::Data(kind), message.is_empty());
            self.stream.send(Message::Frame(frame)).await.map_err(io::Error::other)?;
            if message.is_empty() {
                return Ok(());
            }
            kind = Data::Continue;
        }
    }

    /// Sends a ping. [`WebSocket::receive`] signals `pong` when the client has responded, and so has read all earlier
    /// messages.
    ///
    /// # Errors
    /// As [`WebSocket::send`].
    pub async fn ping(&mut self, pong: oneshot::Sender<()>) -> io::Result<()> {
        self.pings += 1;
        self.awaited.retain(|(_, waiter)| !waiter.is_closed());
        self.awaited.push_back((self.pings, pong));
        let payload = Bytes::copy_from_slice(&self.pings.to_be_bytes());
        self.stream.send(Message::Ping(payload)).await.map_err(io::Error::other)
    }

    /// Sends a close frame, then discards input until the client closes: unread input would reset the connection.
    ///
    /// # Errors
    /// As [`WebSocket::send`].
    pub async fn close(&mut self, code: u16, reason: &str) -> io::Result<()> {
        let reason = reason[..reason.floor_char_boundary(MAX_REASON)].into();
        self.stream.close(Some(CloseFrame { code: code.into(), reason })).await.map_err(io::Error::other)?;
        let stream = &mut self.stream.get_mut().stream;
        stream.shutdown().await?;
        tokio::io::copy(stream, &mut tokio::io::sink()).await.map(drop)
    }
}

/// Reserves memory for the longest message so far, because tungstenite keeps a buffer of that size.
struct Counted {
    stream: Box<dyn Io>,
    unparsed: usize,
    reserved: usize,
    reserve: Box<dyn FnMut(usize) -> bool + Send>,
}

impl AsyncRead for Counted {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buf.filled().len();
        if this.unparsed > this.reserved {
            this.reserved = this.unparsed.next_power_of_two();
            if !(this.reserve)(this.reserved) {
                return Poll::Ready(Err(io::ErrorKind::OutOfMemory.into()));
            }
        }
        ready!(Pin::new(&mut this.stream).poll_read(cx, buf))?;
        this.unparsed += buf.filled().len() - before;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Counted {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
