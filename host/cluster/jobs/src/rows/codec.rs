//! The bytes of a job's fields, in format 1. A reader ignores bytes after the last part, and leaves other formats alone.
//!
//! ```text
//! job      = 1 | flags | token | home | enqueued | due | payload | [key] | [replaced token] | [trace id | span id] | [public id]
//! progress = 1 | state | token | round | attempt | time | error
//! ```
//!
//! Flags and states have one byte. Tokens and span ids have 8 bytes, trace ids and public ids 16, and a home 32. Other numbers are varints, and a
//! varint gives the length of each payload, key and error. The flags say which parts in brackets are present.

use bytes::Bytes;
use numax_crdt::codec::{Reader, put_bytes, put_varint};
use numax_crdt::limits::MAX_VALUE;
use numax_crdt::{CodecError, NodeId};

use crate::names::JobId;

const FORMAT: u8 = 1;
const WHAT: &str = "job";

const HAS_KEY: u8 = 1;
const REPLACES: u8 = 2;
const HAS_TRACE: u8 = 4;
const IS_OCCURRENCE: u8 = 8;
const NEEDS_MAJORITY: u8 = 16;
const HAS_PUBLIC_ID: u8 = 32;

/// The span that enqueued a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trace {
    /// The id of its trace.
    pub trace_id: u128,
    /// Its own id.
    pub span_id: u64,
}

/// The field `job`, which is never rewritten.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// A random number. It tells this job from earlier and later ones with the same key.
    pub token: u64,
    /// The first home.
    pub home: NodeId,
    /// When it was enqueued, in Unix milliseconds.
    pub enqueued_ms: u64,
    /// When it is first due.
    pub due_ms: u64,
    /// What the handler gets.
    pub payload: Bytes,
    /// The key, if it has one.
    pub key: Option<String>,
    /// The token of the job that the same turn cancelled. That job's end does not make this one a duplicate.
    pub replaces: Option<u64>,
    /// The span that enqueued it, if that was sampled.
    pub trace: Option<Trace>,
    /// Whether it is an occurrence of a schedule.
    pub is_occurrence: bool,
    /// Set by earlier releases, in which the batch of a turn under a cluster lock was visible before a majority had it.
    pub needs_majority: bool,
    /// The id that guests and operators see, if it is not that of the job's rows. See [`Scope`](crate::Scope).
    pub public_id: Option<JobId>,
}

impl Job {
    /// The value of the field.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let flags = [
            (self.key.is_some(), HAS_KEY),
            (self.replaces.is_some(), REPLACES),
            (self.trace.is_some(), HAS_TRACE),
            (self.is_occurrence, IS_OCCURRENCE),
            (self.needs_majority, NEEDS_MAJORITY),
            (self.public_id.is_some(), HAS_PUBLIC_ID),
        ];
        let mut out = Vec::with_capacity(64 + self.payload.len());
        out.extend([FORMAT, flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum()]);
        out.extend(self.token.to_be_bytes());
        out.extend(self.home.0);
        put_varint(&mut out, self.enqueued_ms);
        put_varint(&mut out, self.due_ms);
        put_bytes(&mut out, &self.payload);
        if let Some(key) = &self.key {
            put_bytes(&mut out, key.as_bytes());
        }
        out.extend(self.replaces.into_iter().flat_map(u64::to_be_bytes));
        if let Some(trace) = self.trace {
            out.extend(trace.trace_id.to_be_bytes());
            out.extend(trace.span_id.to_be_bytes());
        }
        if let Some(id) = self.public_id {
            out.extend(id.0);
        }
        out.into()
    }

    /// Reads the value of the field.
    ///
    /// # Errors
    /// It is damaged, or has another format.
    pub fn decode(value: Bytes) -> Result<Self, CodecError> {
        let input = &mut open(value)?;
        let flags = input.u8(WHAT)?;
        let has = |flag: u8| flags & flag != 0;
        let trace = |input: &mut Reader| {
            Ok::<_, CodecError>(Trace {
                trace_id: u128::from_be_bytes(input.array(WHAT)?),
                span_id: word(input)?,
            })
        };
        Ok(Self {
            token: word(input)?,
            home: NodeId(input.array(WHAT)?),
            enqueued_ms: input.varint(WHAT)?,
            due_ms: input.varint(WHAT)?,
            payload: input.bytes(WHAT, MAX_VALUE)?,
            key: has(HAS_KEY).then(|| text(input)).transpose()?,
            replaces: has(REPLACES).then(|| word(input)).transpose()?,
            trace: has(HAS_TRACE).then(|| trace(input)).transpose()?,
            is_occurrence: has(IS_OCCURRENCE),
            needs_majority: has(NEEDS_MAJORITY),
            public_id: has(HAS_PUBLIC_ID).then(|| input.array(WHAT).map(JobId)).transpose()?,
        })
    }
}

/// What a job is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// It is due, or will be.
    Waiting = 0,
    /// An attempt has begun, and its end is not stored.
    Running = 1,
    /// It runs again only if the operator retries it.
    Failed = 2,
}

/// The field of one node, which only that node writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The [token](Job::token) of the job that it describes.
    pub token: u64,
    /// Of a job's fields, the one with the greatest round and node id names its home.
    pub round: u32,
    /// The attempts that count so far, including a running one.
    pub attempt: u32,
    /// What the job is doing.
    pub state: State,
    /// When a waiting job is due, a running one started, or a failed one failed. In Unix milliseconds.
    pub time_ms: u64,
    /// The last error, or an empty text.
    pub error: String,
}

impl Progress {
    /// The value of the field.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut out = vec![FORMAT, self.state as u8];
        out.extend(self.token.to_be_bytes());
        for number in [self.round.into(), self.attempt.into(), self.time_ms] {
            put_varint(&mut out, number);
        }
        put_bytes(&mut out, self.error.as_bytes());
        out.into()
    }

    /// Reads the value of the field.
    ///
    /// # Errors
    /// It is damaged, or has another format.
    pub fn decode(value: Bytes) -> Result<Self, CodecError> {
        let input = &mut open(value)?;
        let state = match input.u8(WHAT)? {
            0 => State::Waiting,
            1 => State::Running,
            2 => State::Failed,
            tag => return Err(CodecError::Tag { what: WHAT, tag }),
        };
        let count = |input: &mut Reader| {
            u32::try_from(input.varint(WHAT)?).map_err(|_| CodecError::Malformed { what: WHAT })
        };
        Ok(Self {
            state,
            token: word(input)?,
            round: count(input)?,
            attempt: count(input)?,
            time_ms: input.varint(WHAT)?,
            error: text(input)?,
        })
    }
}

fn open(value: Bytes) -> Result<Reader, CodecError> {
    let mut input = Reader::new(value);
    match input.u8(WHAT)? {
        FORMAT => Ok(input),
        found => Err(CodecError::Version { found, known: FORMAT }),
    }
}

fn word(input: &mut Reader) -> Result<u64, CodecError> {
    input.array(WHAT).map(u64::from_be_bytes)
}

fn text(input: &mut Reader) -> Result<String, CodecError> {
    Ok(String::from_utf8_lossy(&input.bytes(WHAT, MAX_VALUE)?).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These bytes are format 1. Every later release must read them, so do not change them.
    const JOB_1: &[u8] = b"\x01\x1fTOKEN...HOME....HOME....HOME....HOME....\x05\xac\x02\x02{}\x03keyREPLACEDTRACE...TRACE...SPAN....";
    const JOB_1_WITH_PUBLIC_ID: &[u8] =
        b"\x01\x21TOKEN...HOME....HOME....HOME....HOME....\x05\xac\x02\x02{}\x03keyPUBLIC..PUBLIC..";
    const PROGRESS_1: &[u8] = b"\x01\x02TOKEN...\x03\x0f\xac\x02\x04gone";

    #[test]
    fn format_1_is_read_and_written() {
        let job = Job {
            token: u64::from_be_bytes(*b"TOKEN..."),
            home: NodeId(*b"HOME....HOME....HOME....HOME...."),
            enqueued_ms: 5,
            due_ms: 300,
            payload: Bytes::from_static(b"{}"),
            key: Some("key".to_owned()),
            replaces: Some(u64::from_be_bytes(*b"REPLACED")),
            trace: Some(Trace {
                trace_id: u128::from_be_bytes(*b"TRACE...TRACE..."),
                span_id: u64::from_be_bytes(*b"SPAN...."),
            }),
            is_occurrence: true,
            needs_majority: true,
            public_id: None,
        };
        let error = "gone".to_owned();
        let progress =
            Progress { token: job.token, round: 3, attempt: 15, state: State::Failed, time_ms: 300, error };
        assert_eq!((&job.encode()[..], &progress.encode()[..]), (JOB_1, PROGRESS_1));
        assert_eq!(Job::decode([JOB_1, b"more"].concat().into()), Ok(job));
        assert_eq!(Progress::decode([PROGRESS_1, b"more"].concat().into()), Ok(progress));
    }

    #[test]
    fn a_public_id_is_read_and_written() {
        let job = Job::decode(JOB_1_WITH_PUBLIC_ID.into()).unwrap();
        assert_eq!(job.public_id, Some(JobId(*b"PUBLIC..PUBLIC..")));
        assert_eq!(job.encode(), JOB_1_WITH_PUBLIC_ID);
    }

    #[test]
    fn cut_values_and_other_formats_are_refused() {
        assert!((0..JOB_1.len()).all(|end| Job::decode(JOB_1[..end].into()).is_err()));
        assert!((0..PROGRESS_1.len()).all(|end| Progress::decode(PROGRESS_1[..end].into()).is_err()));
        assert_eq!(Job::decode(b"\x02"[..].into()), Err(CodecError::Version { found: 2, known: 1 }));
    }
}
