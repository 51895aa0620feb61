//! The messages between nodes, and their bytes.
//!
//! They travel in the frames of claims, and begin with a byte that no message of claims has. So a node of an older release ignores
//! them. A receiver also ignores a message that it cannot decode, and bytes after the last field.
//!
//! ```text
//! message = 'L' | sender (origin) | number | hops (1 byte) | 0, or 1 and the receiver | kind (1 byte) | fields
//! wait    = 0 | key
//! next    = 1 | key | nodes
//! busy    = 4 | key                 kinds 2 and 3 are taken by nodes of older releases
//! ```

use bytes::Bytes;
use numax_crdt::codec::{Reader, put_bytes, put_origin, put_varint};
use numax_crdt::limits::MAX_KEY;
use numax_crdt::{CodecError, Key, NodeId, Origin};

const TAG: u8 = b'L';
const WHAT: &str = "locks message";
const MALFORMED: CodecError = CodecError::Malformed { what: WHAT };

/// The most nodes in one list. No cluster has more members.
const MAX_NODES: usize = 65_536;

/// A message of the locks. Only the protocol reads its fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender, with the random number of its process.
    pub(crate) from: Origin,
    /// Tells the copies of a flooded message from other messages.
    pub(crate) number: u64,
    pub(crate) hops: u8,
    /// None if it is for all nodes.
    pub(crate) to: Option<NodeId>,
    pub(crate) body: Body,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Body {
    /// "I wait for this lock."
    Wait(Key),
    /// "I have released this lock, or no longer want it. These nodes wait for it, in this order."
    Next(Key, Vec<NodeId>),
    /// "A turn is still running under my hold on this lock."
    Busy(Key),
}

impl Message {
    /// Whether the body of a frame is meant for the locks, and not for the vote.
    pub(crate) fn is_one(bytes: &[u8]) -> bool {
        bytes.first() == Some(&TAG)
    }

    /// The message's bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut out = vec![TAG];
        put_origin(&mut out, &self.from);
        put_varint(&mut out, self.number);
        out.extend([self.hops, self.to.is_some().into()]);
        out.extend(self.to.iter().flat_map(|node| node.0));
        match &self.body {
            Body::Wait(key) => {
                out.push(0);
                put_bytes(&mut out, key.as_bytes());
            }
            Body::Next(key, nodes) => {
                out.push(1);
                put_bytes(&mut out, key.as_bytes());
                put_nodes(&mut out, nodes);
            }
            Body::Busy(key) => {
                out.push(4);
                put_bytes(&mut out, key.as_bytes());
            }
        }
        out.into()
    }

    /// Reads a message.
    ///
    /// # Errors
    /// The bytes are truncated, or are not a message that this release knows.
    pub fn decode(bytes: Bytes) -> Result<Self, CodecError> {
        let input = &mut Reader::new(bytes);
        if input.u8(WHAT)? != TAG {
            return Err(MALFORMED);
        }
        let from = input.origin()?;
        let number = input.varint(WHAT)?;
        let hops = input.u8(WHAT)?;
        let to = match input.u8(WHAT)? {
            0 => None,
            1 => Some(NodeId(input.array(WHAT)?)),
            _ => return Err(MALFORMED),
        };
        let body = match input.u8(WHAT)? {
            0 => Body::Wait(key(input)?),
            1 => Body::Next(key(input)?, nodes(input)?),
            4 => Body::Busy(key(input)?),
            _ => return Err(MALFORMED),
        };
        Ok(Self { from, number, hops, to, body })
    }

    /// One message of each kind, for tests and as seeds for fuzzing.
    #[must_use]
    pub fn examples() -> Vec<Self> {
        let node = NodeId([9; 32]);
        let from = Origin { node, start: 1 };
        let key = crate::key_of("m", "k").unwrap_or(Key::EMPTY);
        let bodies = [
            (Some(node), Body::Wait(key.clone())),
            (Some(node), Body::Next(key.clone(), vec![node])),
            (None, Body::Busy(key)),
        ];
        bodies.into_iter().map(|(to, body)| Self { from, number: 2, hops: 3, to, body }).collect()
    }
}

fn key(input: &mut Reader) -> Result<Key, CodecError> {
    Key::new(input.bytes(WHAT, MAX_KEY)?).ok().filter(numax_claims::rows::is_lock).ok_or(MALFORMED)
}

fn put_nodes(out: &mut Vec<u8>, nodes: &[NodeId]) {
    put_varint(out, nodes.len() as u64);
    out.extend(nodes.iter().flat_map(|node| node.0));
}

fn nodes(input: &mut Reader) -> Result<Vec<NodeId>, CodecError> {
    let count = input.count(WHAT, MAX_NODES, size_of::<NodeId>())?;
    (0..count).map(|_| input.array(WHAT).map(NodeId)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bytes of the examples after their common start. `N` stands for the node id.
    const GOLDEN: [&[u8]; 3] =
        [b"\x01N\0\x0e__nx/locks/m/k", b"\x01N\x01\x0e__nx/locks/m/k\x01N", b"\0\x04\x0e__nx/locks/m/k"];

    #[test]
    fn the_bytes_never_change_and_only_whole_messages_are_read() {
        for (message, rest) in Message::examples().into_iter().zip(GOLDEN) {
            let text = [b"LN\0\0\0\0\0\0\0\x01\x02\x03", rest].concat();
            let mut bytes = text.split(|byte| *byte == b'N').collect::<Vec<_>>().join(&[9; 32][..]);
            assert_eq!(message.encode(), bytes);
            (0..bytes.len()).for_each(|end| assert!(Message::decode(bytes[..end].to_vec().into()).is_err()));
            bytes.push(1);
            assert_eq!(Message::decode(bytes.into()), Ok(message));
        }
    }
}
