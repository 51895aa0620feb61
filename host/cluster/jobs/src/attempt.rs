//! One run of a job's handler, and what its end adds to the handler's last turn.

use bytes::Bytes;
use numax_crdt::NodeId;
use numax_replica::{Draft, DraftError};

use crate::limits::MAX_DELAY_MS;
use crate::names::{JobId, JobName};
use crate::rows::{self, JOB_FIELD, Job, Progress, Rows, State, Trace};

/// An attempt whose number is committed. Its functions can be repeated after [`DraftError::Miss`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The job.
    pub name: JobName,
    /// The id that the handler and the operator see.
    pub id: JobId,
    /// What the handler gets.
    pub payload: Bytes,
    /// The attempt's number, from 1.
    pub number: u32,
    /// The span that enqueued the job.
    pub trace: Option<Trace>,
    /// The node that runs it.
    pub node: NodeId,
    /// The job's [token](Job::token).
    pub token: u64,
    /// That node's [round](Progress::round).
    pub round: u32,
    /// How long the finished key refuses a new job. It is 0 for a job without a key.
    pub remember_ms: u64,
}

/// How an attempt ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The handler's last turn is committed, with [`Attempt::done`].
    Done,
    /// The handler's last turn is committed, with [`Attempt::later`].
    Later,
    /// The handler asked for a retry, trapped or timed out, or its turn could not be committed.
    Retry(String),
    /// The handler gave up.
    Fail(String),
    /// The module was stopped, or the handler never began. The attempt does not count.
    Interrupted,
}

impl Attempt {
    /// Removes the job, and remembers its key. It changes nothing if the job was cancelled, also if a new one has its key.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn done(&self, draft: &mut Draft, now_ms: u64) -> Result<(), DraftError> {
        draft.as_system(|draft| {
            let Some(rows) = self.rows(draft)? else { return Ok(()) };
            if self.remember_ms > 0 {
                match rows::mark_finished(draft, &self.name, self.token, self.remember_ms, now_ms) {
                    // A module at its storage quota must still be able to drain its queues.
                    Ok(()) | Err(DraftError::Full) => {}
                    Err(error) => return Err(error),
                }
            }
            rows.remove(draft)
        })
    }

    /// Makes the job due again after a delay, and takes this attempt back.
    ///
    /// # Errors
    /// See [`DraftError`]. A delay beyond the limit is [`DraftError::Invalid`].
    pub fn later(&self, draft: &mut Draft, delay_ms: u64, now_ms: u64) -> Result<(), DraftError> {
        if delay_ms > MAX_DELAY_MS {
            return Err(DraftError::Invalid(format!(
                "the delay of `later` is {delay_ms} ms; use a duration of at most {MAX_DELAY_MS} ms (366 days)"
            )));
        }
        let progress = Progress {
            token: self.token,
            round: self.round,
            attempt: self.number.saturating_sub(1),
            state: State::Waiting,
            time_ms: now_ms.saturating_add(delay_ms),
            error: String::new(),
        };
        draft.as_system(|draft| {
            self.rows(draft)?.map_or(Ok(()), |rows| rows.write(draft, self.node, &progress))
        })
    }

    /// Whether this attempt repeats one that has ended the job after all. That happens if the earlier one's last turn held a cluster
    /// lock, and was published only by a takeover.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn is_superseded(&self, draft: &mut Draft) -> Result<bool, DraftError> {
        Ok(self.number > 1 && !draft.as_system(|draft| Rows::read(draft, &self.name))?.has(self.token))
    }

    /// The job's rows, unless it was removed, in the open turn or before.
    pub(crate) fn rows(&self, draft: &mut Draft) -> Result<Option<Rows>, DraftError> {
        let rows = Rows::read(draft, &self.name)?;
        let seen = draft.map_get(&rows.key, JOB_FIELD)?.and_then(|value| Job::decode(value).ok());
        Ok((rows.has(self.token) && seen.is_some_and(|job| rows.has(job.token))).then_some(rows))
    }
}
