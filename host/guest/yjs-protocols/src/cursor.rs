//! Awareness states: their encoding, their checks, and the reasons to drop one.

use bytes::Bytes;
use numax_crdt::CodecError;
use numax_crdt::codec::{Reader, put_bytes, put_varint};
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use std::fmt;

/// Bytes of one awareness state. A whiteboard sends about 30 bytes for each selected shape, so this fits 15,000 shapes
/// and a small avatar. Most clients echo each state, so every connection of the document needs a buffer of this size.
pub const MAX_STATE: usize = 512 << 10;

/// The cursors and claims of one connection. An editor has one cursor, and may relay those of other browser tabs.
pub(crate) const MAX_CONNECTION_CURSORS: usize = 100;
pub(crate) const MAX_CONNECTION_BYTES: usize = 2 * MAX_STATE;

/// Awareness states in one message. Clients echo all the states that they receive.
const MAX_STATES: usize = 20_000;

/// Levels of nested objects and arrays. Editors compare and serialize states recursively, and throw on very deep ones.
const MAX_DEPTH: usize = 100;

/// The largest integer of JavaScript. A larger one would make the other editors throw.
pub(crate) const MAX_NUMBER: u64 = (1 << 53) - 1;

/// The type of an awareness message.
pub(crate) const AWARENESS: u8 = 1;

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

/// An awareness state whose JSON is not checked yet. Most are echoes, which need no check.
#[derive(Clone, Debug)]
pub struct RawCursor {
    pub(crate) client: u64,
    pub(crate) clock: u64,
    text: Bytes,
}

/// Why an awareness state is not passed on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dropped {
    /// The state has this many bytes, which exceeds [`MAX_STATE`].
    TooLarge(usize),
    /// The state is not a JSON object that editors can read.
    Malformed,
    /// The message cannot be split into states.
    Unreadable(CodecError),
    /// The connection has too many cursors, or they have too many bytes together.
    ConnectionFull,
    /// The memory for cursors is used up.
    NoMemory,
}

impl fmt::Display for Dropped {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Dropped::TooLarge(bytes) => write!(
                out,
                "the state has {bytes} bytes, and the limit is {MAX_STATE}; keep large data in the document"
            ),
            Dropped::Malformed => {
                write!(out, "a state must be a valid JSON object with at most {MAX_DEPTH} levels")
            }
            Dropped::Unreadable(error) => write!(out, "the message is invalid: {error}"),
            Dropped::ConnectionFull => write!(
                out,
                "a connection can have {MAX_CONNECTION_CURSORS} states with {MAX_CONNECTION_BYTES} bytes in total"
            ),
            Dropped::NoMemory => write!(out, "the module has no memory for more states; send smaller ones"),
        }
    }
}

impl RawCursor {
    /// Whether a y-websocket message is an awareness message, valid or not.
    pub fn is_message(message: &[u8]) -> bool {
        message.first() == Some(&AWARENESS)
    }

    /// Splits an awareness message into its states.
    ///
    /// # Errors
    /// If the message is truncated, has trailing bytes, or has too many states.
    pub fn split(message: Bytes) -> Result<Vec<RawCursor>, CodecError> {
        let (count, mut list) = open_list(message)?;
        let mut next = || {
            let client = list.varint("client id")?;
            let clock = list.varint("awareness clock")?;
            Ok(RawCursor { client, clock, text: list.bytes("awareness state", usize::MAX)? })
        };
        let cursors = (0..count).map(|_| next()).collect::<Result<_, CodecError>>()?;
        list.finish().map(|()| cursors)
    }

    pub(crate) fn is_removal(&self) -> bool {
        self.text.trim_ascii() == b"null"
    }

    /// Checks the state.
    ///
    /// # Errors
    /// If it is too large, or other editors could not read it.
    pub fn check(&self) -> Result<Cursor, Dropped> {
        let RawCursor { client, clock, ref text } = *self;
        if text.len() > MAX_STATE {
            return Err(Dropped::TooLarge(text.len()));
        }
        // Only the syntax is checked: a JavaScript string can hold half of a surrogate pair, and a `Value` cannot.
        let json = str::from_utf8(text).ok().filter(|json| serde_json::from_str::<IgnoredAny>(json).is_ok());
        let state = match json.filter(|_| client.max(clock) <= MAX_NUMBER) {
            Some(_) if self.is_removal() => None,
            Some(json) if json.trim().starts_with('{') && depth(json) <= MAX_DEPTH => Some(json.to_owned()),
            _ => return Err(Dropped::Malformed),
        };
        Ok(Cursor { client, clock, state })
    }
}

impl Cursor {
    /// Sets `user.name`, which editors show beside the cursor. An empty name changes nothing.
    ///
    /// # Errors
    /// If the state becomes too large, or cannot be rewritten.
    pub fn named(self, name: &str) -> Result<Cursor, Dropped> {
        let Some(text) = self.state.as_ref().filter(|_| !name.is_empty()) else { return Ok(self) };
        let mut state: Value = serde_json::from_str(text).map_err(|_| Dropped::Malformed)?;
        match state.as_object_mut().ok_or(Dropped::Malformed)?.entry("user").or_insert(Value::Null) {
            Value::Object(user) => drop(user.insert("name".to_owned(), name.into())),
            other => *other = json!({ "name": name }),
        }
        match state.to_string() {
            text if text.len() > MAX_STATE => Err(Dropped::TooLarge(text.len())),
            text => Ok(Cursor { state: Some(text), ..self }),
        }
    }

    /// The awareness message with only this state.
    pub(crate) fn to_message(&self) -> Bytes {
        encode(std::slice::from_ref(self))
    }

    /// The reverse of [`Cursor::to_message`].
    pub(crate) fn from_message(message: &Bytes) -> Option<Cursor> {
        RawCursor::split(message.clone()).ok()?.first()?.check().ok()
    }
}

/// Builds the awareness message with these states.
pub(crate) fn encode(cursors: &[Cursor]) -> Bytes {
    let mut states = Vec::new();
    for cursor in cursors {
        put_varint(&mut states, cursor.client);
        put_varint(&mut states, cursor.clock);
        put_bytes(&mut states, cursor.state.as_deref().unwrap_or("null").as_bytes());
    }
    close_list(cursors.len(), &states)
}

/// Combines valid awareness messages into one.
pub(crate) fn join(messages: &[Bytes]) -> Bytes {
    let mut total = 0;
    let mut states = Vec::new();
    for (count, mut list) in messages.iter().filter_map(|message| open_list(message.clone()).ok()) {
        total += count;
        states.extend_from_slice(&list.take(list.remaining(), "awareness states").unwrap_or_default());
    }
    close_list(total, &states)
}

/// Returns the number of states in an awareness message, and a reader at the first.
fn open_list(message: Bytes) -> Result<(usize, Reader), CodecError> {
    let mut reader = Reader::new(message);
    if reader.u8("message type")? != AWARENESS {
        return Err(CodecError::Malformed { what: "message type" });
    }
    let mut list = Reader::new(reader.bytes("awareness update", usize::MAX)?);
    reader.finish()?;
    Ok((list.count("awareness states", MAX_STATES, 3)?, list))
}

fn close_list(count: usize, states: &[u8]) -> Bytes {
    let mut header = vec![AWARENESS];
    let mut prefix = Vec::new();
    put_varint(&mut prefix, count as u64);
    put_varint(&mut header, (prefix.len() + states.len()) as u64);
    [&header, &prefix, states].concat().into()
}

/// The deepest nesting in valid JSON.
fn depth(json: &str) -> usize {
    let mut level = 0_usize;
    let mut deepest = 0;
    let mut is_in_string = false;
    let mut bytes = json.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => _ = bytes.next(),
            b'{' | b'[' if !is_in_string => level += 1,
            b'}' | b']' if !is_in_string => level = level.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(level);
    }
    deepest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(state: String) -> Result<Cursor, Dropped> {
        let message = Cursor { client: 1, clock: 1, state: Some(state) }.to_message();
        RawCursor::split(message).unwrap()[0].check()
    }

    #[test]
    fn the_limits_of_a_state_are_exact() {
        let sized = |bytes: usize| format!(r#"{{"a":"\"{}"}}"#, "[".repeat(bytes - 10));
        assert!(matches!(check(sized(MAX_STATE)).unwrap().named("Ada"), Err(Dropped::TooLarge(_))));
        assert_eq!(check(sized(MAX_STATE + 1)), Err(Dropped::TooLarge(MAX_STATE + 1)));
        let nested = |levels| format!("{}1{}", r#"{"a":"#.repeat(levels), "}".repeat(levels));
        assert!(check(nested(MAX_DEPTH)).unwrap().named("Ada").is_ok());
        for state in [nested(MAX_DEPTH + 1), "[]".into(), "{".into(), String::new()] {
            assert_eq!(check(state), Err(Dropped::Malformed));
        }
    }
}
