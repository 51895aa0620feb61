//! The messages of `@hocuspocus/provider`. One socket carries many documents, so each message begins with `[address]`:
//! the document's name, optionally followed by a zero byte and a session id. A [`Request`] or a [`Reply`] follows.

use bytes::Bytes;
use numax_crdt::CodecError;
use numax_crdt::codec::{Reader, put_bytes};

const MAX_ADDRESS: usize = 2 << 10;
const MAX_TOKEN: usize = 16 << 10;

/// A whole message, without an address. The other side responds with [`PONG`].
pub const PING: &[u8] = &[9];

/// The response to [`PING`].
pub const PONG: &[u8] = &[10];

/// Identifies one provider on a socket.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Address(String);

impl Address {
    /// Splits a message into its address and its payload.
    ///
    /// # Errors
    /// If the message does not begin with the name of a document.
    pub fn split(message: Bytes) -> Result<(Address, Bytes), CodecError> {
        let mut reader = Reader::new(message);
        let text = String::from_utf8(reader.bytes("document name", MAX_ADDRESS)?.to_vec());
        let address = text.ok().map(Address).filter(|address| !address.document().is_empty());
        let address = address.ok_or(CodecError::Malformed { what: "document name" })?;
        Ok((address, reader.take(reader.remaining(), "payload")?))
    }

    /// The name of the document.
    pub fn document(&self) -> &str {
        self.0.split('\0').next().unwrap_or_default()
    }

    /// The bytes before each payload.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put_bytes(&mut out, self.0.as_bytes());
        out
    }
}

/// The payload of a provider's message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// `2 0 [token] [version]`: opens the document, or renews its token. The token may be empty.
    Token(Bytes),
    /// The payload is a [`Frame`](crate::Frame), as in y-websocket.
    Frame(FrameKind),
    /// `5 [text]`: a message for the hooks of a hocuspocus server.
    Stateless,
    /// `7`: closes the document.
    Close,
}

/// What the first bytes of a [`Frame`](crate::Frame) say about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameKind {
    /// A sync request. Provider 2 begins with one if it has no token.
    SyncRequest,
    /// A sync response.
    SyncResponse,
    /// An update, or an invalid sync message.
    Update,
    /// Awareness states, or a query for them.
    Presence,
}

impl Request {
    /// Parses a payload.
    ///
    /// # Errors
    /// If it is truncated or of an unknown type.
    pub fn decode(payload: &Bytes) -> Result<Request, CodecError> {
        match payload[..] {
            [0, 0, ..] => Ok(Request::Frame(FrameKind::SyncRequest)),
            [0, 1, ..] => Ok(Request::Frame(FrameKind::SyncResponse)),
            [0, ..] => Ok(Request::Frame(FrameKind::Update)),
            [1 | 3, ..] => Ok(Request::Frame(FrameKind::Presence)),
            [2, 0, ..] => Reader::new(payload.slice(2..)).bytes("token", MAX_TOKEN).map(Request::Token),
            [5, ..] => Ok(Request::Stateless),
            [7, ..] => Ok(Request::Close),
            _ => Err(CodecError::Malformed { what: "message type" }),
        }
    }
}

/// The payloads of the server that y-websocket lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply<'a> {
    /// `2 2 [scope]`: the document is open.
    Authenticated {
        /// Whether the client may edit.
        write: bool,
    },
    /// `2 1 [reason]`: the client has no access.
    Denied(&'a str),
    /// `7 [reason]`: the server has closed the document.
    Closed(&'a str),
    /// `8 1`: a receipt. See [`Receipts`](crate::Receipts).
    Saved,
    /// `8 0`: an edit was not accepted.
    NotSaved,
}

impl Reply<'_> {
    /// Serializes the payload.
    pub fn encode(self) -> Bytes {
        let (mut out, text) = match self {
            Reply::Authenticated { write } => (vec![2, 2], if write { "read-write" } else { "readonly" }),
            Reply::Denied(reason) => (vec![2, 1], reason),
            Reply::Closed(reason) => (vec![7], reason),
            Reply::Saved => return Bytes::from_static(&[8, 1]),
            Reply::NotSaved => return Bytes::from_static(&[8, 0]),
        };
        put_bytes(&mut out, text.as_bytes());
        out.into()
    }
}
