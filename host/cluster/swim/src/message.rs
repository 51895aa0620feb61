//! The messages and their bytes.

use crate::{
    Accuser, Life, MAX_ACCUSERS, MAX_ADDRESS, MAX_ADDRESSES, MAX_FACTS, MAX_NAME, Profile, Says, Update,
};
use bytes::Bytes;
use numax_crdt::codec::{Reader, put_bytes, put_varint};
use numax_crdt::{CodecError, NodeId};
use std::sync::Arc;

/// Updates in one message. Senders divide longer lists, so that no message holds up those behind it.
pub const MAX_UPDATES: usize = 64;

/// Into how many parts a table may be divided for a digest.
pub const MAX_PARTS: usize = 1_024;

/// Something that one node tells another. All of it belongs on the stream for small messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// "Are you there?"
    Ping(u64),
    /// "Yes", with the number of the question.
    Pong(u64),
    /// What the sender believes of some members.
    Updates(Vec<Update>),
    /// Digests of whom the sender takes for living, divided into a power of two of parts.
    Digest {
        /// One for each part.
        parts: Vec<u64>,
        /// Whether this answers a digest, and wants none back.
        answer: bool,
    },
}

const PING: u8 = 0;
const PONG: u8 = 1;
const UPDATES: u8 = 2;
const DIGEST: u8 = 3;
const ANSWER: u8 = 4;

const ALIVE: u8 = 0;
const SUSPECT: u8 = 1;
const DEAD: u8 = 2;
const LEFT: u8 = 3;

impl Message {
    /// Appends the message's bytes.
    pub fn encode_into(&self, out: &mut Vec<u8>) {
        match self {
            Self::Ping(id) => {
                out.push(PING);
                put_varint(out, *id);
            }
            Self::Pong(id) => {
                out.push(PONG);
                put_varint(out, *id);
            }
            Self::Updates(updates) => {
                out.push(UPDATES);
                put_varint(out, updates.len() as u64);
                updates.iter().for_each(|update| put_update(out, update));
            }
            Self::Digest { parts, answer } => {
                out.push(if *answer { ANSWER } else { DIGEST });
                put_varint(out, parts.len() as u64);
                parts.iter().for_each(|part| out.extend_from_slice(&part.to_be_bytes()));
            }
        }
    }

    /// The message's bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        self.encode_into(&mut out);
        out.into()
    }

    /// Reads a message that ends where the bytes end. Facts share their memory.
    ///
    /// # Errors
    /// When the bytes are not what [`encode`](Self::encode) gives, or are beyond the limits.
    pub fn decode(bytes: Bytes) -> Result<Self, CodecError> {
        const WHAT: &str = "membership message";
        let mut body = Reader::new(bytes);
        let message = match body.u8(WHAT)? {
            PING => Self::Ping(body.varint(WHAT)?),
            PONG => Self::Pong(body.varint(WHAT)?),
            UPDATES => Self::Updates(updates(&mut body)?),
            tag @ (DIGEST | ANSWER) => Self::Digest { parts: parts(&mut body)?, answer: tag == ANSWER },
            tag => return Err(CodecError::Tag { what: WHAT, tag }),
        };
        body.finish()?;
        Ok(message)
    }
}

fn put_update(out: &mut Vec<u8>, update: &Update) {
    out.extend_from_slice(&update.node.0);
    put_varint(out, update.life.began);
    put_varint(out, u64::from(update.life.renewed));
    match &update.says {
        Says::Alive(profile) => {
            out.push(ALIVE);
            put_bytes(out, profile.name().as_bytes());
            put_varint(out, profile.addresses().len() as u64);
            profile.addresses().iter().for_each(|address| put_bytes(out, address.as_bytes()));
            put_bytes(out, profile.facts());
        }
        Says::Suspect(accusers) => {
            out.push(SUSPECT);
            put_varint(out, accusers.len() as u64);
            accusers.iter().for_each(|accuser| out.extend_from_slice(&accuser.0));
        }
        Says::Dead => out.push(DEAD),
        Says::Left => out.push(LEFT),
    }
}

fn updates(body: &mut Reader) -> Result<Vec<Update>, CodecError> {
    /// A node id, a life, and what is said.
    const LEAST: usize = 32 + 2 + 1;
    let count = body.count("number of updates", MAX_UPDATES, LEAST)?;
    (0..count).map(|_| update(body)).collect()
}

fn update(body: &mut Reader) -> Result<Update, CodecError> {
    const WHAT: &str = "update";
    let node = NodeId(body.array(WHAT)?);
    let began = body.varint(WHAT)?;
    let renewed = u32::try_from(body.varint(WHAT)?).map_err(|_| CodecError::Malformed { what: WHAT })?;
    let says = match body.u8(WHAT)? {
        ALIVE => Says::Alive(Arc::new(profile(body)?)),
        SUSPECT => Says::Suspect(accusers(body)?),
        DEAD => Says::Dead,
        LEFT => Says::Left,
        tag => return Err(CodecError::Tag { what: WHAT, tag }),
    };
    Ok(Update { node, life: Life { began, renewed }, says })
}

fn profile(body: &mut Reader) -> Result<Profile, CodecError> {
    let name = text(body, "member's name", MAX_NAME)?;
    let count = body.count("member's number of addresses", MAX_ADDRESSES, 1)?;
    let addresses: Result<_, _> = (0..count).map(|_| text(body, "member's address", MAX_ADDRESS)).collect();
    Ok(Profile::new(name, addresses?, body.bytes("member's facts", MAX_FACTS)?)?)
}

fn text(body: &mut Reader, what: &'static str, limit: usize) -> Result<String, CodecError> {
    let bytes = body.bytes(what, limit)?;
    std::str::from_utf8(&bytes).map(str::to_owned).map_err(|_| CodecError::Malformed { what })
}

fn accusers(body: &mut Reader) -> Result<Vec<Accuser>, CodecError> {
    const WHAT: &str = "accusers";
    let count = body.count(WHAT, MAX_ACCUSERS, 4)?;
    let accusers = (0..count).map(|_| body.array(WHAT).map(Accuser)).collect::<Result<Vec<_>, _>>()?;
    if accusers.is_empty() || !accusers.is_sorted_by(|before, after| before < after) {
        return Err(CodecError::Malformed { what: WHAT });
    }
    Ok(accusers)
}

fn parts(body: &mut Reader) -> Result<Vec<u64>, CodecError> {
    const WHAT: &str = "digest of members";
    let count = body.count(WHAT, MAX_PARTS, size_of::<u64>())?;
    if !count.is_power_of_two() {
        return Err(CodecError::Malformed { what: WHAT });
    }
    (0..count).map(|_| body.u64(WHAT)).collect()
}
