//! The jobs of a schedule. An occurrence's payload is its time in decimal Unix milliseconds, which is valid JSON.
//! Its key is that time, a space, and the schedule's text, so all nodes give it the same id.

use numax_crdt::{NodeId, mix};
use numax_replica::{Draft, DraftError};

use super::Rules;
use crate::calls;
use crate::names::{JobId, JobName, QueueName};
use crate::rows::Job;

/// How long a finished occurrence is remembered at least. A node whose clock is behind by less does not enqueue it again.
pub(super) const MIN_REMEMBER_MS: u64 = 24 * 3_600_000;

/// The text of the schedule that a job is an occurrence of.
pub(super) fn schedule_of(job: &Job) -> Option<&str> {
    Some(job.key.as_ref().filter(|_| job.is_occurrence)?.split_once(' ')?.1)
}

/// Enqueues the queue's first occurrence after `after_ms`, unless it is stored or remembered. Returns it if it is new.
pub(super) fn add_next(
    draft: &mut Draft,
    (queue, rules): (&QueueName, &Rules),
    (node, random): (NodeId, u64),
    after_ms: u64,
    now_ms: u64,
) -> Result<Option<JobName>, DraftError> {
    let Some(schedule) = &rules.config.schedule else { return Ok(None) };
    let Some(due_ms) = schedule.after(after_ms) else { return Ok(None) };
    let key = format!("{due_ms} {}", schedule.text());
    let name = queue.job(JobId::hashed(b's', &queue.queue, &key));
    let job = Job {
        token: mix(random ^ due_ms),
        home: rules.homes.first(name.id).unwrap_or(node),
        enqueued_ms: now_ms,
        due_ms,
        payload: due_ms.to_string().into(),
        key: Some(key),
        replaces: None,
        trace: None,
        is_occurrence: true,
        needs_majority: false,
        public_id: None,
    };
    Ok(calls::add(draft, &name, job, now_ms)?.then_some(name))
}
