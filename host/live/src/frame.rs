//! The messages of y-websocket. Numbers are varints, and `[x]` is a length followed by that many bytes.

use bytes::Bytes;
use numax_crdt::CodecError;
use numax_crdt::codec::{Reader, put_bytes, put_varint};
use serde::de::IgnoredAny;
use serde_json::{Value, json};

/// Bytes of one awareness state: enough for a name, a selection and a small picture.
const MAX_STATE: usize = 16 << 10;

/// Awareness states in one message. Clients echo all the states that they receive.
const MAX_CURSORS: usize = 20_000;

/// The largest integer of JavaScript. A larger one would make the other editors throw.
const MAX_NUMBER: u64 = (1 << 53) - 1;

/// One WebSocket message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    /// `0 0 [state vector]`: asks for the edits that the sender lacks.
    SyncRequest(Bytes),
    /// `0 1 [update]`: the response to that.
    SyncResponse(Bytes),
    /// `0 2 [update]`: new edits.
    Update(Bytes),
    /// `1 [count (client clock [JSON])...]`: awareness states.
    Cursors(Vec<Cursor>),
    /// `3`: asks for all awareness states.
    CursorQuery,
}

/// The awareness state of one Yjs client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// The Yjs client id.
    pub client: u64,
    /// Grows with each state of that client.
    pub clock: u64,
    /// A JSON object, or None if the client has left.
    pub state: Option<String>,
}

impl Frame {
    /// Parses a message. Updates and state vectors are checked later, by the document.
    ///
    /// # Errors
    /// If the message is truncated, malformed or of an unknown type.
    pub fn decode(bytes: Bytes) -> Result<Frame, CodecError> {
        let mut reader = Reader::new(bytes);
        let frame = match reader.varint("message type")? {
            0 => match (reader.varint("sync step")?, reader.bytes("sync payload", usize::MAX)?) {
                (0, vector) => Frame::SyncRequest(vector),
                (1, update) => Frame::SyncResponse(update),
                (2, update) => Frame::Update(update),
                _ => return Err(CodecError::Malformed { what: "sync step" }),
            },
            1 => {
                let mut list = Reader::new(reader.bytes("awareness update", usize::MAX)?);
                let count = list.count("awareness states", MAX_CURSORS, 3)?;
                let cursors = (0..count).map(|_| Cursor::decode(&mut list)).collect::<Result<_, _>>()?;
                list.finish()?;
                Frame::Cursors(cursors)
            }
            3 => Frame::CursorQuery,
            _ => return Err(CodecError::Malformed { what: "message type" }),
        };
        reader.finish().map(|()| frame)
    }

    /// Serializes the message.
    pub fn encode(&self) -> Bytes {
        let mut list = Vec::new();
        let (mut out, payload) = match self {
            Frame::SyncRequest(vector) => (vec![0, 0], &vector[..]),
            Frame::SyncResponse(update) => (vec![0, 1], &update[..]),
            Frame::Update(update) => (vec![0, 2], &update[..]),
            Frame::Cursors(cursors) => {
                put_varint(&mut list, cursors.len() as u64);
                for cursor in cursors {
                    put_varint(&mut list, cursor.client);
                    put_varint(&mut list, cursor.clock);
                    put_bytes(&mut list, cursor.state.as_deref().unwrap_or("null").as_bytes());
                }
                (vec![1], &list[..])
            }
            Frame::CursorQuery => return Bytes::from_static(&[3]),
        };
        put_bytes(&mut out, payload);
        out.into()
    }

    /// The same, but reuses the memory of an update, which can be a whole document.
    pub fn into_bytes(self) -> Bytes {
        let (mut header, mut out) = match self {
            Frame::SyncResponse(update) => (vec![0, 1], Vec::from(update)),
            Frame::Update(update) => (vec![0, 2], Vec::from(update)),
            other => return other.encode(),
        };
        put_varint(&mut header, out.len() as u64);
        out.reserve_exact(header.len());
        out.splice(..0, header);
        out.into()
    }
}

impl Cursor {
    fn decode(reader: &mut Reader) -> Result<Cursor, CodecError> {
        let (client, clock) = (reader.varint("client id")?, reader.varint("awareness clock")?);
        let text = reader.bytes("awareness state", MAX_STATE)?;
        // Only the syntax is checked: a JavaScript string can hold half of a surrogate pair, and a `Value` cannot.
        let json = str::from_utf8(&text).ok().filter(|json| serde_json::from_str::<IgnoredAny>(json).is_ok());
        let state = match json.filter(|_| client.max(clock) <= MAX_NUMBER) {
            Some(json) if json.trim() == "null" => None,
            Some(json) if json.trim().starts_with('{') => Some(json.to_owned()),
            _ => return Err(CodecError::Malformed { what: "awareness state" }),
        };
        Ok(Cursor { client, clock, state })
    }

    /// Sets `user.name`, which editors show beside the cursor. Returns None if the state becomes too large,
    /// or cannot be rewritten.
    pub fn named(self, name: &str) -> Option<Cursor> {
        let Some(text) = self.state.as_ref().filter(|_| !name.is_empty()) else { return Some(self) };
        let mut state: Value = serde_json::from_str(text).ok()?;
        match state.as_object_mut()?.entry("user").or_insert(Value::Null) {
            Value::Object(user) => drop(user.insert("name".to_owned(), name.into())),
            other => *other = json!({ "name": name }),
        }
        let text = state.to_string();
        (text.len() <= MAX_STATE).then_some(Cursor { state: Some(text), ..self })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_an_emoji_in_an_awareness_state_is_accepted() {
        let state = Some(r#"{"user":{"initial":"\ud83d"}}"#.to_owned());
        let frame = Frame::Cursors(vec![Cursor { client: 1, clock: 1, state }]);
        assert_eq!(Frame::decode(frame.encode()).unwrap(), frame);
    }
}
