//! The rows of one job: a map with the field `job`, and a field `node:ID` for each node that has been its home.
//!
//! A removal never affects a concurrent write. So `job` is never rewritten, or a finished job could come back. A node's field
//! can outlive its job, and is then a leftover that any node removes.

mod codec;

use bytes::Bytes;
use numax_crdt::{Dot, Key, NodeId, Range, Write};
use numax_replica::{Draft, DraftError, Scanned};

use crate::names::JobName;
pub use codec::{Job, Progress, State, Trace};

pub(crate) const JOB_FIELD: &[u8] = b"job";

/// It sorts after `job`. A state transfer that brings a map in two parts thus never shows a node's field without the job.
const NODE_FIELD: &str = "node:";

/// A job as its rows have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// The visible write of the field `job`.
    pub job: Job,
    /// The batch that enqueued it.
    pub batch: Dot,
    /// The node that runs it.
    pub home: NodeId,
    /// The home's field. Before the first attempt, it is derived from `job`.
    pub progress: Progress,
}

impl Stored {
    /// Reads a committed job. Returns `None` also for a job in a later format.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn read(draft: &mut Draft, name: &JobName) -> Result<Option<Self>, DraftError> {
        draft.as_system(|draft| Ok(Rows::read(draft, name)?.stored()))
    }
}

/// Everything under a job's key. All functions need a draft that may name reserved keys.
pub(crate) struct Rows {
    pub key: Key,
    /// The committed writes of `job`, the visible one first. There are several if nodes enqueued one key concurrently.
    jobs: Vec<(Dot, Option<Job>)>,
    /// The nodes' fields. A value is `None` if it cannot be decoded.
    fields: Vec<(Bytes, Option<Progress>)>,
}

impl Rows {
    pub(crate) fn read(draft: &mut Draft, name: &JobName) -> Result<Self, DraftError> {
        let key = name.key()?;
        let mut rows = Self { jobs: read_jobs(draft, &key)?, fields: Vec::new(), key };
        rows.fields = rows.read_fields(draft)?;
        // Readers have no snapshot, so a field can be newer than the `job` that was read.
        if rows.leftovers().next().is_some() {
            rows.jobs = read_jobs(draft, &rows.key)?;
        }
        Ok(rows)
    }

    /// Returns `None` if the scan has not read the rows.
    pub(crate) fn scanned(value: Scanned) -> Option<Self> {
        let mut rows = Self { key: value.key, jobs: Vec::new(), fields: Vec::new() };
        for (field, writes) in value.rows? {
            if field == JOB_FIELD {
                rows.jobs = decode_jobs(writes);
            } else if field.starts_with(NODE_FIELD.as_bytes()) {
                rows.fields.push((field, Progress::decode(writes.into_iter().next()?.value).ok()));
            }
        }
        Some(rows)
    }

    /// Most jobs have no field but that of their first home. The map's size shows that, and saves a range scan.
    fn read_fields(&self, draft: &mut Draft) -> Result<Vec<(Bytes, Option<Progress>)>, DraftError> {
        let has_job = draft.map_contains(&self.key, JOB_FIELD)?;
        let count = draft.map_size(&self.key)?.saturating_sub(has_job.into());
        if count == 0 {
            return Ok(Vec::new());
        }
        if let (1, Some((_, Some(job)))) = (count, self.jobs.first())
            && let field = field_of(job.home)
            && let Some(value) = draft.map_get(&self.key, &field)?
        {
            return Ok(vec![(field, Progress::decode(value).ok())]);
        }
        let mut fields = Vec::new();
        let mut rest = Some(Range { from: NODE_FIELD.into(), to: None, back: false });
        while let Some(range) = rest {
            let page = draft.map_entries(&self.key, &range, 64)?;
            fields.extend(page.items.into_iter().map(|(field, value)| (field, Progress::decode(value).ok())));
            rest = page.next.map(|last| range.behind(&last));
        }
        Ok(fields)
    }

    /// The fields whose job is gone. There are none beside a `job` that cannot be decoded.
    pub(crate) fn leftovers(&self) -> impl Iterator<Item = &Bytes> {
        let is_readable = self.jobs.iter().all(|(_, job)| job.is_some());
        let is_leftover = move |progress: &Progress| is_readable && !self.has(progress.token);
        self.fields
            .iter()
            .filter(move |(_, progress)| progress.as_ref().is_some_and(is_leftover))
            .map(|(field, _)| field)
    }

    /// The field of a node.
    pub(crate) fn progress_of(&self, node: NodeId) -> Option<&Progress> {
        self.fields.iter().find(|(field, _)| node_of(field) == Some(node))?.1.as_ref()
    }

    /// Whether the job with this token is stored, perhaps hidden by a concurrent duplicate.
    pub(crate) fn has(&self, token: u64) -> bool {
        self.jobs.iter().any(|(_, job)| job.as_ref().is_some_and(|job| job.token == token))
    }

    pub(crate) fn stored(&self) -> Option<Stored> {
        let (batch, job) = self.jobs.first()?;
        let job = job.clone()?;
        let current = self.fields.iter().filter_map(|(field, progress)| {
            Some((node_of(field)?, progress.as_ref().filter(|progress| self.has(progress.token))?))
        });
        let (home, progress) = match current.max_by_key(|(node, progress)| (progress.round, *node)) {
            Some((node, progress)) => (node, progress.clone()),
            None => {
                let token = job.token;
                let time_ms = job.due_ms;
                let error = String::new();
                (job.home, Progress { token, round: 0, attempt: 0, state: State::Waiting, time_ms, error })
            }
        };
        Some(Stored { job, batch: *batch, home, progress })
    }

    /// Removes the writes that were read. `job` goes last, so that the call can be repeated after a miss.
    pub(crate) fn remove(&self, draft: &mut Draft) -> Result<(), DraftError> {
        for (field, _) in &self.fields {
            draft.map_remove(&self.key, field)?;
        }
        draft.map_remove_writes(&self.key, JOB_FIELD, self.jobs.iter().map(|(dot, _)| *dot).collect())
    }

    /// Removes the job, because the one with the token `finished` had its key. A hidden job that has replaced that one stays.
    /// Returns whether there is such a job.
    pub(crate) fn remove_duplicates(&self, draft: &mut Draft, finished: u64) -> Result<bool, DraftError> {
        let is_duplicate = |job: &Option<Job>| job.as_ref().is_none_or(|job| job.replaces != Some(finished));
        let dots = Vec::from_iter(self.jobs.iter().filter(|(_, job)| is_duplicate(job)).map(|(dot, _)| *dot));
        if dots.len() == self.jobs.len() {
            return self.remove(draft).map(|()| false);
        }
        draft.map_remove_writes(&self.key, JOB_FIELD, dots).map(|()| true)
    }

    pub(crate) fn write(
        &self,
        draft: &mut Draft,
        node: NodeId,
        progress: &Progress,
    ) -> Result<(), DraftError> {
        draft.map_set(&self.key, &field_of(node), progress.encode())
    }
}

fn read_jobs(draft: &Draft, key: &Key) -> Result<Vec<(Dot, Option<Job>)>, DraftError> {
    draft.map_writes(key, JOB_FIELD).map(decode_jobs)
}

fn decode_jobs(writes: Vec<Write>) -> Vec<(Dot, Option<Job>)> {
    writes.into_iter().map(|write| (write.dot, Job::decode(write.value).ok())).collect()
}

fn field_of(node: NodeId) -> Bytes {
    [NODE_FIELD, &hex::encode(node.0)].concat().into()
}

fn node_of(field: &[u8]) -> Option<NodeId> {
    std::str::from_utf8(field).ok()?.strip_prefix(NODE_FIELD)?.parse().ok()
}

/// The token of the job that finished under this name, for as long as its key is remembered.
pub(crate) fn finished(draft: &Draft, name: &JobName, now_ms: u64) -> Result<Option<u64>, DraftError> {
    let mark = numax_expiry::get(draft, &name.finished_key()?, now_ms)?;
    Ok(mark.map(|mark| mark.value.first_chunk().copied().map_or(0, u64::from_be_bytes)))
}

/// Remembers a finished key. The mark's value is the job's token, in eight big-endian bytes.
pub(crate) fn mark_finished(
    draft: &mut Draft,
    name: &JobName,
    token: u64,
    for_ms: u64,
    now_ms: u64,
) -> Result<(), DraftError> {
    let value = Bytes::copy_from_slice(&token.to_be_bytes());
    numax_expiry::set(draft, &name.finished_key()?, value, for_ms.min(numax_expiry::MAX_DURATION_MS), now_ms)
}
