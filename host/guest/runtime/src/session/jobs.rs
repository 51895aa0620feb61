//! Jobs in a turn: enqueuing, cancelling, and the end of the job that the instance runs. `numax_jobs` defines their rows.

use super::{Cost, Session, SessionError, fits};
use crate::grant::deadlocks::Exclusive;
use bytes::Bytes;
use numax_jobs::{
    JobId, JobName, MAX_KEY_BYTES, MAX_PAYLOAD_BYTES, MAX_STORED_JOBS, NewJob, QueueName, Trace,
};
use numax_policy::Capability;
use numax_replica::{Draft, DraftError};
use std::collections::BTreeMap;

/// What the open turn has done to jobs.
#[derive(Default)]
pub(super) struct TurnJobs {
    /// How many it has enqueued. The node's count does not include them yet.
    enqueued: u64,
    /// The ids of the rows of those that it enqueued with a key, by their public ids. A search finds only committed jobs.
    keyed: BTreeMap<JobId, JobId>,
    /// Set once the end of a job has joined the turn.
    pub(super) handler_writes: Option<HandlerWrites>,
}

/// What the storage quota applies to in the last turn of a job. The job's end is exempt, so that a full module can drain its queues.
pub(super) struct HandlerWrites {
    /// See [`Draft::stored_at_last_addition`].
    pub(super) added_at: Option<usize>,
}

impl Session {
    /// See `jobs.enqueue`.
    pub(crate) async fn enqueue_job(
        &mut self,
        queue: &str,
        payload: Bytes,
        delay_ms: u64,
        key: Option<String>,
    ) -> Result<Option<JobId>, SessionError> {
        let bytes = payload.len() + key.as_ref().map_or(0, String::len);
        // What is too large is refused below, and must not use up the module's rate.
        let cost = if bytes > MAX_PAYLOAD_BYTES + MAX_KEY_BYTES { Cost::Free } else { Cost::Write(bytes) };
        let queue = self.own_queue(queue, cost)?;
        let _held = self.hold_bytes(bytes)?;
        let stored = self.backend.stored_jobs(self.grant.name()).await;
        if stored.saturating_add(self.jobs.enqueued) >= MAX_STORED_JOBS {
            return Err(SessionError::Quota(format!(
                "the module has {MAX_STORED_JOBS} stored jobs, which is the limit; wait until some have finished, or \
                 remove some with `numax jobs cancel`"
            )));
        }
        let replica = &self.open().await?.replica;
        let now_ms = replica.now_ms();
        let this_node = replica.node();
        let name = queue.job(match &key {
            Some(key) => JobId::of_key(&queue.queue, key),
            None => JobId::generate(now_ms, self.grant.random()),
        });
        let job = NewJob {
            home: key.as_ref().and_then(|_| self.backend.job_home(&name)).unwrap_or(this_node),
            token: self.grant.random() as u64,
            trace: numax_traces::current_span()
                .map(|span| Trace { trace_id: span.trace.0, span_id: span.id }),
            name,
            key,
            payload,
            delay_ms,
        };
        let enqueue = |draft: &mut Draft| numax_jobs::enqueue(draft, &job, now_ms);
        let is_added = match &job.key {
            Some(key) => {
                self.backend.clone().prepare_job_scope().await;
                self.change_job(&job.name, key, enqueue).await?
            }
            None => self.step(enqueue).await?,
        };
        if !is_added {
            return Ok(None);
        }
        let mut id = job.name.id;
        if job.key.is_some() {
            id = self.step(|draft| numax_jobs::id_of(draft, &job.name)).await?;
            self.jobs.keyed.insert(id, job.name.id);
        }
        self.jobs.enqueued += 1;
        Ok(Some(id))
    }

    /// See `jobs.cancel`.
    pub(crate) async fn cancel_job(&mut self, queue: &str, id: &str) -> Result<bool, SessionError> {
        let queue = self.own_queue(queue, Cost::Write(size_of::<JobId>()))?;
        let id = JobId::parse(id).ok_or_else(|| {
            let shown = format!("{id:.64}");
            SessionError::Invalid(format!(
                "{shown:?} is not the id of a job; pass what `enqueue` returned, or cancel the job by its key"
            ))
        })?;
        let name = match self.jobs.keyed.get(&id).copied() {
            Some(rows) => queue.job(rows),
            None => self.step(|draft| numax_jobs::find(draft, &queue, id)).await?,
        };
        self.change_job(&name, &id.to_string(), |draft| numax_jobs::cancel(draft, &name)).await
    }

    /// See `jobs.cancel-key`.
    pub(crate) async fn cancel_keyed_job(&mut self, queue: &str, key: &str) -> Result<bool, SessionError> {
        let queue = self.own_queue(queue, Cost::Write(size_of::<JobId>()))?;
        if key.is_empty() {
            return Err(SessionError::Invalid(
                "the job's key is empty; pass the key that it was enqueued with".to_owned(),
            ));
        }
        fits("key of a job", key.len(), MAX_KEY_BYTES)?;
        let name = queue.job(JobId::of_key(&queue.queue, key));
        self.change_job(&name, key, |draft| numax_jobs::cancel(draft, &name)).await
    }

    /// Runs a step that returns whether it has changed a job. It first waits for any other turn of this node that has changed the job,
    /// so the commit cannot drop the change. Errors call the job `label`.
    async fn change_job(
        &mut self,
        name: &JobName,
        label: &str,
        step: impl FnMut(&mut Draft) -> Result<bool, DraftError>,
    ) -> Result<bool, SessionError> {
        let lock = Exclusive::job(name);
        if self.locks.contains_key(&lock) {
            return self.step(step).await;
        }
        self.take(lock, label).await?;
        let changed = self.step(step).await;
        // The limit on a turn's writes thus also bounds these locks.
        if !matches!(changed, Ok(true)) {
            self.locks.remove(&lock);
            self.update_holds_lock();
        }
        changed
    }

    /// Forgets what a turn that rolls back has done to jobs, and lets other turns change them.
    pub(super) fn roll_back_jobs(&mut self) {
        self.jobs = TurnJobs::default();
        let held = self.locks.len();
        self.locks.retain(|lock, _| !matches!(lock, Exclusive::Job(_)));
        if self.locks.len() < held {
            self.update_holds_lock();
        }
    }

    /// A queue that the policy declares. The name includes the module's, so no guest can name another module's jobs.
    fn own_queue(&self, queue: &str, cost: Cost) -> Result<QueueName, SessionError> {
        self.authorise(Capability::Queue, queue, cost)?;
        Ok(QueueName::new(self.grant.name(), queue))
    }

    /// Adds the end of the running job to the open turn. `end` gets the time in Unix milliseconds. The turn must be committed next.
    pub(crate) async fn end_job(
        &mut self,
        end: impl Fn(&mut Draft, u64) -> Result<(), DraftError>,
    ) -> Result<(), SessionError> {
        let open = self.open().await?;
        let now_ms = open.replica.now_ms();
        let added_at = open.draft.stored_at_last_addition();
        self.jobs.handler_writes = Some(HandlerWrites { added_at });
        self.step(|draft| {
            draft.set_full(false);
            end(draft, now_ms)
        })
        .await
    }
}
