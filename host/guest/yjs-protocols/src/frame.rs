//! The messages of y-websocket. Numbers are varints, and `[x]` is a length followed by that many bytes.

use crate::cursor::{self, Cursor, RawCursor};
use bytes::Bytes;
use numax_crdt::CodecError;
use numax_crdt::codec::{Reader, put_bytes, put_varint};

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

impl Frame {
    /// Parses a message. Updates and state vectors are checked later, by the document.
    ///
    /// # Errors
    /// If the message is truncated, malformed or of an unknown type.
    pub fn decode(bytes: Bytes) -> Result<Frame, CodecError> {
        if RawCursor::is_message(&bytes) {
            let cursors = RawCursor::split(bytes)?.iter().map(RawCursor::check).collect::<Result<_, _>>();
            return cursors
                .map(Frame::Cursors)
                .map_err(|_| CodecError::Malformed { what: "awareness state" });
        }
        let mut reader = Reader::new(bytes);
        let frame = match reader.varint("message type")? {
            0 => match (reader.varint("sync step")?, reader.bytes("sync payload", usize::MAX)?) {
                (0, vector) => Frame::SyncRequest(vector),
                (1, update) => Frame::SyncResponse(update),
                (2, update) => Frame::Update(update),
                _ => return Err(CodecError::Malformed { what: "sync step" }),
            },
            3 => Frame::CursorQuery,
            _ => return Err(CodecError::Malformed { what: "message type" }),
        };
        reader.finish().map(|()| frame)
    }

    /// Serializes the message.
    pub fn encode(&self) -> Bytes {
        let (mut out, payload) = match self {
            Frame::SyncRequest(vector) => (vec![0, 0], &vector[..]),
            Frame::SyncResponse(update) => (vec![0, 1], &update[..]),
            Frame::Update(update) => (vec![0, 2], &update[..]),
            Frame::Cursors(cursors) => return cursor::encode(cursors),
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
