//! What guests and operators do to jobs in a turn. A call that ends with [`DraftError::Miss`] can be repeated.

use bytes::Bytes;
use numax_crdt::{Kind, NodeId};
use numax_replica::{Draft, DraftError};

use crate::limits::{MAX_DELAY_MS, MAX_KEY_BYTES, MAX_PAYLOAD_BYTES};
use crate::names::{JOBS, JobName, PAUSED, QueueName, below};
use crate::rows::{self, JOB_FIELD, Job, Progress, Rows, State, Stored, Trace};
use crate::scope::Scope;

/// A job to enqueue.
#[derive(Clone, Debug)]
pub struct NewJob {
    /// Its id is [`JobId::of_key`](crate::JobId::of_key) if it has a key, and else [`JobId::generate`](crate::JobId::generate).
    pub name: JobName,
    /// The key, if it has one.
    pub key: Option<String>,
    /// What the handler gets.
    pub payload: Bytes,
    /// How long it waits before its first attempt.
    pub delay_ms: u64,
    /// The first home.
    pub home: NodeId,
    /// A random number.
    pub token: u64,
    /// The span that enqueues it, if that is sampled.
    pub trace: Option<Trace>,
}

impl NewJob {
    fn check(&self) -> Result<(), String> {
        let payload = self.payload.len();
        let delay = self.delay_ms;
        match self.key.as_ref().map(String::len) {
            _ if payload > MAX_PAYLOAD_BYTES => Err(format!(
                "the payload has {payload} bytes, and the limit is {MAX_PAYLOAD_BYTES}; store the data in a value or a file, and enqueue its key"
            )),
            _ if delay > MAX_DELAY_MS => Err(format!(
                "the delay is {delay} ms; use a duration of at most {MAX_DELAY_MS} ms (366 days)"
            )),
            Some(0) => Err("the job's key is empty; leave it out, or name what the job is for".to_owned()),
            Some(key) if key > MAX_KEY_BYTES => Err(format!(
                "the job's key has {key} bytes, and the limit is {MAX_KEY_BYTES}; use a shorter key, or its hash"
            )),
            _ => Ok(()),
        }
    }
}

/// Adds a job. Returns false, and adds nothing, if a job with its key is stored or has finished recently.
///
/// # Errors
/// See [`DraftError`], as for every function here. A payload, delay or key beyond its limit is [`DraftError::Invalid`].
pub fn enqueue(draft: &mut Draft, new: &NewJob, now_ms: u64) -> Result<bool, DraftError> {
    new.check().map_err(DraftError::Invalid)?;
    let job = Job {
        token: new.token,
        home: new.home,
        enqueued_ms: now_ms,
        due_ms: now_ms.saturating_add(new.delay_ms),
        payload: new.payload.clone(),
        key: new.key.clone(),
        replaces: None,
        trace: new.trace,
        is_occurrence: false,
        needs_majority: false,
        public_id: None,
    };
    draft.as_system(|draft| add(draft, &new.name, job, now_ms))
}

pub(crate) fn add(draft: &mut Draft, name: &JobName, mut job: Job, now_ms: u64) -> Result<bool, DraftError> {
    let key = name.key()?;
    if job.key.is_none() {
        return draft.map_set(&key, JOB_FIELD, job.encode()).map(|()| true);
    }
    // The committed writes are read first. If the turn then sees none, it has cancelled them, or their job has just finished.
    let committed = draft.map_writes(&key, JOB_FIELD)?;
    if draft.map_contains(&key, JOB_FIELD)? || rows::finished(draft, name, now_ms)?.is_some() {
        return Ok(false);
    }
    job.replaces =
        committed.into_iter().next().and_then(|write| Job::decode(write.value).ok()).map(|old| old.token);
    job.public_id = Scope::read(draft)?.map(|scope| scope.public_id(name));
    // A default is dropped at the commit if the key has been stored meanwhile.
    draft.map_set_default(&key, JOB_FIELD, job.encode()).map(|()| true)
}

/// Removes a job, and frees its key. Returns whether it was stored. A running attempt continues.
///
/// # Errors
/// See [`enqueue`].
pub fn cancel(draft: &mut Draft, name: &JobName) -> Result<bool, DraftError> {
    draft.as_system(|draft| {
        let rows = Rows::read(draft, name)?;
        if !draft.map_contains(&rows.key, JOB_FIELD)? {
            return Ok(false);
        }
        rows.remove(draft)?;
        // The job may exist only in this turn.
        draft.map_remove(&rows.key, JOB_FIELD).map(|()| true)
    })
}

/// Makes a waiting or failed job due now, with `node` as its home. A failed job gets all its attempts again.
/// Returns the state that the job had, or `None` if it is not stored. A running job stays as it is.
///
/// # Errors
/// See [`enqueue`].
pub fn retry(
    draft: &mut Draft,
    name: &JobName,
    node: NodeId,
    now_ms: u64,
) -> Result<Option<State>, DraftError> {
    draft.as_system(|draft| {
        let rows = Rows::read(draft, name)?;
        let Some(Stored { progress: old, .. }) = rows.stored() else { return Ok(None) };
        let state = old.state;
        if state != State::Running {
            let attempt = if state == State::Failed { 0 } else { old.attempt };
            let round = old.round.saturating_add(1);
            rows.write(
                draft,
                node,
                &Progress { round, attempt, state: State::Waiting, time_ms: now_ms, ..old },
            )?;
        }
        Ok(Some(state))
    })
}

/// Pauses or resumes a queue on all nodes. Running attempts continue, and guests can still enqueue.
///
/// # Errors
/// See [`enqueue`].
pub fn set_paused(draft: &mut Draft, queue: &QueueName, is_paused: bool) -> Result<(), DraftError> {
    let key = queue.pause_key()?;
    draft.as_system(|draft| match is_paused {
        // The value is the number of the format.
        true => draft.register_set(&key, Bytes::from_static(&[1])),
        false => draft.register_clear(&key),
    })
}

/// Whether the operator has paused a queue.
///
/// # Errors
/// See [`enqueue`].
pub fn is_paused(draft: &mut Draft, queue: &QueueName) -> Result<bool, DraftError> {
    let key = queue.pause_key()?;
    draft.as_system(|draft| Ok(draft.register_get(&key)?.is_some()))
}

/// Whether any job is stored, or any queue is paused.
///
/// # Errors
/// See [`enqueue`].
pub fn has_rows(draft: &mut Draft) -> Result<bool, DraftError> {
    let mut has =
        |kind, prefix| draft.keys_with_reserved(kind, &below(prefix), 1).map(|page| !page.items.is_empty());
    Ok(has(Kind::Map, JOBS)? || has(Kind::Register, PAUSED)?)
}
