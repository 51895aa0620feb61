//! Answers to requests: pages of the log and of state, and how they are sent in pieces.

use crate::codec::{batches, put_batches};
use crate::{DecodeError, Message};
use bytes::Bytes;
use numax_crdt::CodecError;
use numax_crdt::codec::Reader;

/// What comes after a page of batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// More: ask for the next page.
    More,
    /// Nothing: that was all.
    Done,
    /// The log does not reach back to the rest: ask another node, or for state.
    Behind,
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// To [`Message::Pull`].
    Batches {
        /// Encoded batches in the order in which the sender applied them.
        batches: Vec<Bytes>,
        /// What comes after them.
        end: End,
    },
    /// To [`Message::PullState`]: the page as the replica encodes it. None when the node has none to send now, or
    /// does not cover what the pages before do.
    State(Option<Bytes>),
}

impl Answer {
    /// The answer's bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        match self {
            Self::Batches { batches, end } => {
                out.reserve(16 + batches.iter().map(|batch| batch.len() + 4).sum::<usize>());
                out.push(*end as u8);
                put_batches(&mut out, batches);
            }
            Self::State(None) => out.push(3),
            Self::State(Some(page)) => {
                out.reserve(1 + page.len());
                out.push(4);
                out.extend_from_slice(page);
            }
        }
        out.into()
    }

    /// Reads an answer. Batches and pages share its memory.
    ///
    /// # Errors
    /// When the bytes are not what [`encode`](Self::encode) gives.
    pub fn decode(bytes: Bytes) -> Result<Self, DecodeError> {
        const WHAT: &str = "answer";
        let mut body = Reader::new(bytes);
        let end = match body.u8(WHAT)? {
            0 => End::More,
            1 => End::Done,
            2 => End::Behind,
            3 => {
                body.finish()?;
                return Ok(Self::State(None));
            }
            4 => return Ok(Self::State(Some(body.take(body.remaining(), WHAT)?))),
            tag => return Err(CodecError::Tag { what: WHAT, tag }.into()),
        };
        let batches = batches(&mut body)?;
        body.finish()?;
        Ok(Self::Batches { batches, end })
    }

    /// The piece of an encoded answer that begins at `at`, with so many bytes at most.
    #[must_use]
    pub fn piece(id: u64, answer: &Bytes, at: usize, bytes: usize) -> Message {
        let at = at.min(answer.len());
        let of = answer.len();
        Message::Piece { id, at, of, bytes: answer.slice(at..of.min(at.saturating_add(bytes))) }
    }
}

/// An answer of which some pieces are here.
#[derive(Debug, Default)]
pub struct Assembly {
    id: u64,
    bytes: Vec<u8>,
}

impl Assembly {
    /// Takes a piece, and gives the answer if that was the last. A piece that does not follow on what is here is dropped:
    /// one before it was lost, and the answer with it.
    pub fn take(&mut self, id: u64, at: usize, of: usize, bytes: Bytes) -> Option<Bytes> {
        if at == 0 && bytes.len() == of {
            return Some(bytes);
        }
        if self.id != id {
            self.id = id;
            self.bytes.clear();
        }
        if self.bytes.len() != at {
            return None;
        }
        self.bytes.extend_from_slice(&bytes);
        (self.bytes.len() == of).then(|| Bytes::from(std::mem::take(&mut self.bytes)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(id: u64, answer: &Bytes) -> Vec<(usize, usize, Bytes)> {
        let piece = |at| match Answer::piece(id, answer, at, 10) {
            Message::Piece { at, of, bytes, .. } => (at, of, bytes),
            other => panic!("{other:?}"),
        };
        (0..answer.len()).step_by(10).map(piece).collect()
    }

    #[test]
    fn pieces_become_the_answer_again_unless_one_is_lost() {
        let answer = Answer::State(Some(Bytes::from(vec![7; 33]))).encode();
        let mut assembly = Assembly::default();
        for (id, lost) in (1..).zip([None, Some(0), Some(1), Some(3), None]) {
            let mut whole = None;
            for (index, (at, of, bytes)) in pieces(id, &answer).into_iter().enumerate() {
                assert_eq!(whole, None);
                if lost != Some(index) {
                    whole = assembly.take(id, at, of, bytes.clone());
                    assert_eq!(assembly.take(id, at, of, bytes).filter(|_| at > 0), None, "the same again");
                }
            }
            assert_eq!(whole, lost.is_none().then(|| answer.clone()), "without {lost:?}");
        }
    }
}
