//! The names of queues and jobs, and the keys of their rows.

use std::fmt;
use std::sync::Arc;

use numax_crdt::rows::past;
use numax_crdt::{Key, Kind, Range};
use numax_replica::DraftError;

/// The prefix of the maps that hold jobs. `MODULE/QUEUE/ID` follows.
pub const JOBS: &str = "__nx/jobs/";

/// The prefix of the expiring values that mark finished keys. `MODULE/QUEUE/ID` follows.
pub const FINISHED: &str = numax_expiry::FINISHED_JOBS;

/// The prefix of the registers that pause queues. `MODULE/QUEUE` follows.
pub const PAUSED: &str = "__nx/jobs-paused/";

/// Whether a key is below one of the three prefixes of jobs.
#[must_use]
pub fn is_job_key(key: &[u8]) -> bool {
    [JOBS, FINISHED, PAUSED].iter().any(|prefix| key.starts_with(prefix.as_bytes()))
}

/// The id of a job within its queue. Its text has 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JobId(pub [u8; 16]);

impl JobId {
    /// The id of the rows of the job with a key. Guests and operators see its [public id](crate::Job::public_id).
    #[must_use]
    pub fn of_key(queue: &str, key: &str) -> Self {
        Self::hashed(b'k', queue, key)
    }

    /// The id of a job without a key. It begins with the time, so that new jobs are neighbours in storage.
    #[must_use]
    pub fn generate(now_ms: u64, random: u128) -> Self {
        Self(((u128::from(now_ms) << 80) | (random >> 48)).to_be_bytes())
    }

    pub(crate) fn hashed(domain: u8, queue: &str, key: &str) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&[domain]).update(queue.as_bytes()).update(b"/").update(key.as_bytes());
        Self(hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default())
    }

    /// Reads the text of an id.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let is_id = text.len() == 32 && text.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
        u128::from_str_radix(text, 16).ok().filter(|_| is_id).map(|id| Self(id.to_be_bytes()))
    }
}

impl fmt::Display for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl fmt::Debug for JobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A queue of a module. Cloning is cheap.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QueueName {
    /// The module's name.
    pub module: Arc<str>,
    /// The queue's name, which has no slash.
    pub queue: Arc<str>,
}

impl QueueName {
    /// The queue of this name in a module.
    #[must_use]
    pub fn new(module: &str, queue: &str) -> Self {
        Self { module: module.into(), queue: queue.into() }
    }

    /// One of its jobs.
    #[must_use]
    pub fn job(&self, id: JobId) -> JobName {
        JobName { queue: self.clone(), id }
    }

    /// The queue that a register pauses, if it pauses one.
    #[must_use]
    pub fn paused_by(kind: Kind, key: &[u8]) -> Option<Self> {
        Self::parse(after(PAUSED, key).filter(|_| kind == Kind::Register)?)
    }

    fn parse(text: &str) -> Option<Self> {
        text.rsplit_once('/').map(|(module, queue)| Self::new(module, queue))
    }

    pub(crate) fn pause_key(&self) -> Result<Key, DraftError> {
        key(format!("{PAUSED}{self}"))
    }
}

impl fmt::Display for QueueName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.module, self.queue)
    }
}

/// A job of a queue.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JobName {
    /// Its queue.
    pub queue: QueueName,
    /// Its id.
    pub id: JobId,
}

impl JobName {
    /// The job that a value holds, if it holds one.
    #[must_use]
    pub fn stored_in(kind: Kind, key: &[u8]) -> Option<Self> {
        let (queue, id) = after(JOBS, key).filter(|_| kind == Kind::Map)?.rsplit_once('/')?;
        Some(Self { queue: QueueName::parse(queue)?, id: JobId::parse(id)? })
    }

    pub(crate) fn key(&self) -> Result<Key, DraftError> {
        key(format!("{JOBS}{self}"))
    }

    pub(crate) fn finished_key(&self) -> Result<Key, DraftError> {
        key(format!("{FINISHED}{self}"))
    }
}

impl fmt::Display for JobName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.queue, self.id)
    }
}

/// The keys with a prefix.
pub(crate) fn below(prefix: &'static str) -> Range {
    Range { from: prefix.into(), to: past(prefix.as_bytes()), back: false }
}

fn after<'a>(prefix: &str, key: &'a [u8]) -> Option<&'a str> {
    std::str::from_utf8(key.strip_prefix(prefix.as_bytes())?).ok()
}

pub(crate) fn key(text: String) -> Result<Key, DraftError> {
    Key::new(text).map_err(|error| DraftError::Invalid(error.to_string()))
}
