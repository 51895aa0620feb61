//! The messages about one document's cursors that nodes exchange.
//!
//! A node ignores a message that it cannot parse. Older nodes know only the two messages of y-websocket, and only states
//! of up to 16 KiB.

use crate::cursor::{AWARENESS, MAX_STATE, RawCursor};
use crate::table::{LIFETIME, Reserve};
use bytes::Bytes;
use numax_crdt::codec::{Reader, put_bytes, put_varint};
use numax_crdt::{CodecError, NodeId};
use std::collections::BTreeMap;
use std::time::Instant;

/// A longer awareness message is sent in parts of this many bytes. A message between nodes can have 64 KiB.
pub(crate) const PART_BYTES: usize = 60 << 10;

/// Parts of the largest state with its header.
const MAX_PARTS: u64 = (MAX_STATE / PART_BYTES + 1) as u64;

const QUERY: u8 = 3;
const PART: u8 = 100;
const CHALLENGE: u8 = 101;
const ALIVE: u8 = 102;

/// One message between nodes. Numbers are varints, and `[x]` is a length followed by that many bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PeerMessage {
    /// An awareness message of y-websocket.
    Cursors(Bytes),
    /// `3`: asks for the cursors that the other nodes own.
    Query,
    /// `100 client clock index count [bytes]`: a part of an awareness message with one state.
    Part(Part),
    /// `101 client announced`: another connection claims this cursor, so its owner must show that it is alive.
    /// `announced` is 0, or 1 plus the clock of a claim that is an announcement.
    Challenge { client: u64, announced: Option<u64> },
    /// `102 client`: the owner of this cursor is alive.
    Alive(u64),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    pub(crate) client: u64,
    pub(crate) clock: u64,
    index: u64,
    count: u64,
    bytes: Bytes,
}

impl PeerMessage {
    /// The messages that carry an awareness message with one state.
    pub(crate) fn for_state(client: u64, clock: u64, message: &Bytes) -> Vec<PeerMessage> {
        if message.len() <= PART_BYTES {
            return vec![PeerMessage::Cursors(message.clone())];
        }
        let count = message.len().div_ceil(PART_BYTES) as u64;
        let part = |(index, bytes)| Part { client, clock, index, count, bytes: message.slice_ref(bytes) };
        (0..).zip(message.chunks(PART_BYTES)).map(part).map(PeerMessage::Part).collect()
    }

    pub(crate) fn decode(payload: Bytes) -> Result<PeerMessage, CodecError> {
        let mut reader = Reader::new(payload.clone());
        let message = match reader.u8("message type")? {
            AWARENESS => return Ok(PeerMessage::Cursors(payload)),
            QUERY => PeerMessage::Query,
            PART => PeerMessage::Part(Part {
                client: reader.varint("client id")?,
                clock: reader.varint("awareness clock")?,
                index: reader.varint("part number")?,
                count: reader.varint("number of parts")?,
                bytes: reader.bytes("part", PART_BYTES)?,
            }),
            CHALLENGE => PeerMessage::Challenge {
                client: reader.varint("client id")?,
                announced: reader.varint("awareness clock")?.checked_sub(1),
            },
            ALIVE => PeerMessage::Alive(reader.varint("client id")?),
            tag => return Err(CodecError::Tag { what: "cursor message", tag }),
        };
        reader.finish().map(|()| message)
    }

    pub(crate) fn encode(&self) -> Bytes {
        let with_numbers = |tag, numbers: &[u64]| {
            let mut out = vec![tag];
            numbers.iter().for_each(|number| put_varint(&mut out, *number));
            out
        };
        match self {
            PeerMessage::Cursors(message) => message.clone(),
            PeerMessage::Query => Bytes::from_static(&[QUERY]),
            PeerMessage::Part(part) => {
                let mut out = with_numbers(PART, &[part.client, part.clock, part.index, part.count]);
                put_bytes(&mut out, &part.bytes);
                out.into()
            }
            PeerMessage::Challenge { client, announced } => {
                with_numbers(CHALLENGE, &[*client, announced.map_or(0, |clock| clock + 1)]).into()
            }
            PeerMessage::Alive(client) => with_numbers(ALIVE, &[*client]).into(),
        }
    }
}

/// A node, and the id of a module on it. The messages of one sender arrive in order, but some can be lost.
pub type Sender = (NodeId, u64);

/// Puts parts together. It holds at most one incomplete state of each sender.
#[derive(Default)]
pub(crate) struct Assembler(BTreeMap<Sender, Incomplete>);

struct Incomplete {
    /// The client and the clock.
    id: (u64, u64),
    parts: Vec<Bytes>,
    started: Instant,
}

impl Assembler {
    /// Returns the state after its last part. A state that has lost a part is dropped.
    pub(crate) fn add(
        &mut self,
        sender: Sender,
        part: Part,
        reserve: &Reserve,
        now: Instant,
    ) -> Option<RawCursor> {
        let id = (part.client, part.clock);
        let earlier = self.0.remove(&sender).filter(|state| state.id == id && part.index > 0);
        let mut state = earlier.unwrap_or(Incomplete { id, parts: Vec::new(), started: now });
        if part.index != state.parts.len() as u64 || part.count > MAX_PARTS {
            return None;
        }
        state.parts.push(reserve(part.bytes)?);
        if part.index + 1 < part.count {
            self.0.insert(sender, state);
            return None;
        }
        RawCursor::split(state.parts.concat().into()).ok()?.pop()
    }

    pub(crate) fn expire(&mut self, now: Instant) {
        self.0.retain(|_, state| now.saturating_duration_since(state.started) < LIFETIME);
    }
}
