//! The messages between nodes, and their bytes.
//!
//! A receiver ignores a message that it cannot decode, and bytes after the last field. A later release can therefore add both.

use bytes::Bytes;
use numax_crdt::codec::{Reader, put_bytes, put_origin, put_varint};
use numax_crdt::limits::MAX_KEY;
use numax_crdt::{CodecError, Key, NodeId, Origin, VersionVector};

use crate::rows::{AttemptId, is_lock};

/// The most links that a message crosses. Membership keeps even 10,000 nodes within about five.
pub(crate) const MAX_HOPS: usize = 32;

const MAX_NAME: usize = 1024;
const WHAT: &str = "claims message";

/// The byte that ends a beacon. Nodes of 0.2.2 leave a voter out of votes on locks if it is missing.
const BEACON_END: u8 = b'L';

/// What a node does as a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Its name is not in its list.
    NotVoter = 0,
    /// Its list has changed, and it catches up with the voters of the previous one.
    Changing = 1,
    /// It has no seat for its name, and catches up with the other voters.
    Joining = 2,
    /// It votes.
    Voting = 3,
    /// Another node has bound its name.
    Superseded = 4,
    /// It would vote, but its datastore fails.
    Failing = 5,
}

/// What a voter says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Profile {
    pub(crate) name: String,
    /// The hash of its voter list.
    pub(crate) list: u64,
    pub(crate) phase: Phase,
    /// The name and token of the seat that it holds.
    pub(crate) seat: Option<(String, u64)>,
    /// The token that it has bound to its name while it joins.
    pub(crate) pending: Option<u64>,
}

/// Sent by each voter once a second, and forwarded to all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Beacon {
    /// The voter, with the random number of its process.
    pub(crate) origin: Origin,
    pub(crate) number: u64,
    pub(crate) hops: u8,
    pub(crate) profile: Profile,
}

/// "When these batches are on your disk, tell me what you hold."
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Question {
    pub(crate) ballot: u64,
    pub(crate) after: VersionVector,
    /// None when the asker catches up, and wants only the heads.
    pub(crate) subject: Option<(Key, AttemptId)>,
}

/// The entry of another owner that matters most.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rival {
    #[default]
    None = 0,
    Younger = 1,
    Older = 2,
    Won = 3,
}

/// What a voter holds of the attempt in question.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Standing {
    pub(crate) is_held: bool,
    pub(crate) is_marked: bool,
    pub(crate) is_vetoed: bool,
    pub(crate) rival: Rival,
}

/// The answer to a [`Question`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) ballot: u64,
    pub(crate) profile: Profile,
    /// The hash of the tokens that the voter holds for the names in its list.
    pub(crate) bindings: u64,
    /// Covers every batch that the answer depends on.
    pub(crate) heads: VersionVector,
    pub(crate) standing: Standing,
}

/// A path lists the nodes that a question has left, the asker first. Its answer takes the same path back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Message {
    Beacon(Beacon),
    Question { to: NodeId, path: Vec<NodeId>, question: Question },
    Answer { path: Vec<NodeId>, answer: Answer },
}

impl Message {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        match self {
            Self::Beacon(Beacon { origin, number, hops, profile }) => {
                out.push(0);
                put_origin(&mut out, origin);
                put_varint(&mut out, *number);
                out.push(*hops);
                put_profile(&mut out, profile);
                out.push(BEACON_END);
            }
            Self::Question { to, path, question: Question { ballot, after, subject } } => {
                out.push(1);
                out.extend_from_slice(&to.0);
                put_path(&mut out, path);
                put_varint(&mut out, *ballot);
                after.encode_into(&mut out);
                out.push(subject.is_some().into());
                if let Some((key, id)) = subject {
                    put_bytes(&mut out, key.as_bytes());
                    put_varint(&mut out, id.run);
                    put_varint(&mut out, id.number);
                }
            }
            Self::Answer { path, answer: Answer { ballot, profile, bindings, heads, standing } } => {
                out.push(2);
                put_path(&mut out, path);
                put_varint(&mut out, *ballot);
                put_profile(&mut out, profile);
                put_varint(&mut out, *bindings);
                heads.encode_into(&mut out);
                out.extend([standing.is_held, standing.is_marked, standing.is_vetoed].map(u8::from));
                out.push(standing.rival as u8);
            }
        }
        out.into()
    }

    pub(crate) fn decode(bytes: Bytes) -> Result<Self, CodecError> {
        let body = &mut Reader::new(bytes);
        Ok(match body.u8(WHAT)? {
            0 => Self::Beacon(Beacon {
                origin: body.origin()?,
                number: body.varint(WHAT)?,
                hops: body.u8(WHAT)?,
                profile: profile(body)?,
            }),
            1 => {
                Self::Question { to: NodeId(body.array(WHAT)?), path: path(body)?, question: question(body)? }
            }
            2 => Self::Answer { path: path(body)?, answer: answer(body)? },
            _ => return Err(MALFORMED),
        })
    }
}

const MALFORMED: CodecError = CodecError::Malformed { what: WHAT };

/// Reads one byte, which is an index into `choices`.
fn one_of<T: Copy>(body: &mut Reader, choices: &[T]) -> Result<T, CodecError> {
    choices.get(usize::from(body.u8(WHAT)?)).copied().ok_or(MALFORMED)
}

fn flag(body: &mut Reader) -> Result<bool, CodecError> {
    one_of(body, &[false, true])
}

fn name(body: &mut Reader) -> Result<String, CodecError> {
    String::from_utf8(body.bytes(WHAT, MAX_NAME)?.to_vec()).map_err(|_| MALFORMED)
}

fn put_path(out: &mut Vec<u8>, path: &[NodeId]) {
    put_varint(out, path.len() as u64);
    path.iter().for_each(|node| out.extend_from_slice(&node.0));
}

fn path(body: &mut Reader) -> Result<Vec<NodeId>, CodecError> {
    let count = body.count(WHAT, MAX_HOPS, size_of::<NodeId>())?;
    (0..count).map(|_| body.array(WHAT).map(NodeId)).collect()
}

fn put_profile(out: &mut Vec<u8>, profile: &Profile) {
    put_bytes(out, profile.name.as_bytes());
    put_varint(out, profile.list);
    out.extend([profile.phase as u8, profile.seat.is_some().into()]);
    if let Some((name, token)) = &profile.seat {
        put_bytes(out, name.as_bytes());
        put_varint(out, *token);
    }
    out.push(profile.pending.is_some().into());
    profile.pending.into_iter().for_each(|token| put_varint(out, token));
}

fn profile(body: &mut Reader) -> Result<Profile, CodecError> {
    use Phase::{Changing, Failing, Joining, NotVoter, Superseded, Voting};
    Ok(Profile {
        name: name(body)?,
        list: body.varint(WHAT)?,
        phase: one_of(body, &[NotVoter, Changing, Joining, Voting, Superseded, Failing])?,
        seat: if flag(body)? { Some((name(body)?, body.varint(WHAT)?)) } else { None },
        pending: if flag(body)? { Some(body.varint(WHAT)?) } else { None },
    })
}

fn question(body: &mut Reader) -> Result<Question, CodecError> {
    let ballot = body.varint(WHAT)?;
    let after = VersionVector::read(body)?;
    let mut subject = None;
    if flag(body)? {
        let key = Key::new(body.bytes(WHAT, MAX_KEY)?).ok();
        let key = key.filter(|key| !key.is_reserved() || is_lock(key)).ok_or(MALFORMED)?;
        subject = Some((key, AttemptId { run: body.varint(WHAT)?, number: body.varint(WHAT)? }));
    }
    Ok(Question { ballot, after, subject })
}

fn answer(body: &mut Reader) -> Result<Answer, CodecError> {
    Ok(Answer {
        ballot: body.varint(WHAT)?,
        profile: profile(body)?,
        bindings: body.varint(WHAT)?,
        heads: VersionVector::read(body)?,
        standing: Standing {
            is_held: flag(body)?,
            is_marked: flag(body)?,
            is_vetoed: flag(body)?,
            rival: one_of(body, &[Rival::None, Rival::Younger, Rival::Older, Rival::Won])?,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId([9; 32]);

    /// Each message with its bytes, in which `N` stands for the node id.
    fn golden() -> [(Message, Vec<u8>); 3] {
        let seat = Some(("b".to_owned(), 6));
        let profile =
            Profile { name: "a".to_owned(), list: 5, phase: Phase::Joining, seat, pending: Some(7) };
        let beacon =
            Beacon { origin: Origin { node: NODE, start: 1 }, number: 2, hops: 3, profile: profile.clone() };
        let subject = Some((Key::new("k").unwrap(), AttemptId { run: 1, number: 2 }));
        let question = Question { ballot: 4, after: VersionVector::new(), subject };
        let standing = Standing { is_held: true, is_marked: false, is_vetoed: true, rival: Rival::Older };
        let answer = Answer { ballot: 4, profile, bindings: 8, heads: VersionVector::new(), standing };
        let bytes = |text: &[u8]| text.split(|byte| *byte == b'N').collect::<Vec<_>>().join(&NODE.0[..]);
        [
            (
                Message::Beacon(beacon),
                bytes(b"\0N\0\0\0\0\0\0\0\x01\x02\x03\x01a\x05\x02\x01\x01b\x06\x01\x07L"),
            ),
            (
                Message::Question { to: NODE, path: vec![NODE], question },
                bytes(b"\x01N\x01N\x04\0\x01\x01k\x01\x02"),
            ),
            (
                Message::Answer { path: Vec::new(), answer },
                bytes(b"\x02\0\x04\x01a\x05\x02\x01\x01b\x06\x01\x07\x08\0\x01\0\x01\x02"),
            ),
        ]
    }

    #[test]
    fn the_bytes_never_change_and_later_fields_are_ignored() {
        for (message, mut bytes) in golden() {
            assert_eq!(message.encode(), bytes);
            bytes.push(1);
            assert_eq!(Message::decode(bytes.into()), Ok(message));
        }
    }

    #[test]
    fn a_truncated_or_unknown_message_is_an_error() {
        for (_, mut bytes) in golden() {
            bytes.pop_if(|last| *last == BEACON_END);
            (0..bytes.len()).for_each(|end| assert!(Message::decode(bytes[..end].to_vec().into()).is_err()));
        }
        assert!(Message::decode(Bytes::from_static(&[3])).is_err());
    }
}
