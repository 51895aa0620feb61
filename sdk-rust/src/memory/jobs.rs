//! `jobs` on a node in memory. A queue is a key, and each job is an entry that is named by its id.
//!
//! The entry holds an index of [`World::jobs`], which has every state that any job of the test has had.

use super::expiring::number;
use super::limits::{DOT, OPERATION, fit, require};
use super::node::{Stored, World, here, next_number};
use super::queues::Settings;
use super::values::Of;
use super::{Error, Result, scheduler};
use crate::bindings::export_job::exports::numax::runtime::job_handler::Outcome;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::{Arc, PoisonError};
use std::time::{Duration, SystemTime};

const FAMILY: &str = "jobs";
const MAX_PAYLOAD: usize = 64 << 10;
const MAX_KEY: usize = 1024;
const MAX_DELAY_MS: u64 = 366 * 24 * 3_600_000;
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(6 * 3600);

/// The settings of a queue, if the policy declares it. Without a policy, every name is a queue.
pub(crate) fn settings(queue: &str) -> Option<Settings> {
    let world = World::current();
    let queues = world.queues.lock().unwrap_or_else(PoisonError::into_inner);
    queues.as_ref().map_or(Some(Settings::default()), |queues| queues.get(queue).cloned())
}

fn now() -> SystemTime {
    here(|node| node.time())
}

fn find(queue: &str, id: &str) -> Option<Arc<Stored>> {
    let index = here(|node| node.view(&(FAMILY, queue.into()), id).map(number))?;
    let job = World::current().jobs.lock().unwrap_or_else(PoisonError::into_inner)[index as usize].clone();
    job.kept_until.is_none_or(|end| now() < end).then_some(job)
}

/// Whether a job is still stored in this state.
pub(crate) fn is_stored(job: &Arc<Stored>) -> bool {
    find(&job.queue, &job.id).is_some_and(|found| Arc::ptr_eq(&found, job))
}

/// The waiting and failed jobs, by due time.
pub(crate) fn all() -> Vec<Arc<Stored>> {
    let names: Vec<_> = here(|node| {
        let rows = node.rows.iter().filter(|(row, _)| row.0 == FAMILY);
        rows.flat_map(|(row, entries)| entries.keys().map(|id| (row.1.clone(), id.clone()))).collect()
    });
    let found = names.iter().filter_map(|(queue, id)| find(queue, id));
    let mut jobs = Vec::from_iter(found.filter(|job| !job.is_finished));
    jobs.sort_by_key(|job| (job.due, job.number));
    jobs
}

/// It does not count towards the guest's turn.
fn store(job: Stored) {
    let world = World::current();
    let row = (FAMILY, job.queue.clone());
    let id = job.id.clone();
    let mut states = world.jobs.lock().unwrap_or_else(PoisonError::into_inner);
    let index = states.len() as u64;
    states.push(Arc::new(job));
    drop(states);
    here(|node| node.write(row, &id, Some(index.to_be_bytes().into()), false));
}

fn id_of_key(queue: &str, key: &str) -> String {
    let mut hasher = DefaultHasher::new();
    (queue, key).hash(&mut hasher);
    format!("{0:016x}{0:016x}", hasher.finish())
}

fn new_job(queue: &str, payload: &[u8], due: SystemTime, key: Option<&str>) -> Stored {
    let number = next_number();
    Stored {
        queue: queue.into(),
        id: key.map_or(format!("{number:032x}"), |key| id_of_key(queue, key)),
        key: key.map(String::from),
        payload: payload.into(),
        due,
        number,
        attempts: 0,
        error: None,
        is_finished: false,
        kept_until: None,
    }
}

/// Stores each schedule's first occurrence after a time. An overdue one stays, and so runs once.
#[cfg(feature = "test-policy")]
pub(crate) fn store_occurrences(after: SystemTime) -> std::result::Result<(), String> {
    use std::time::UNIX_EPOCH;
    let after = after.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() as i64;
    let queues = World::current().queues.lock().unwrap_or_else(PoisonError::into_inner).clone();
    for (name, settings) in queues.into_iter().flatten() {
        let Some((schedule, zone)) = settings.schedule else { continue };
        let seconds = super::schedule::next_occurrence(&schedule, &zone, after).map_err(|why| {
            let remedy = "Pass a policy without it, and enqueue the time yourself";
            format!("a test node cannot run the schedule {schedule:?}: {why}. {remedy}")
        })?;
        let due = UNIX_EPOCH + Duration::from_secs(seconds as u64);
        let payload = (seconds * 1000).to_string();
        let job = new_job(&name, payload.as_bytes(), due, Some(&format!("{payload} {schedule} {zone}")));
        if find(&name, &job.id).is_none() {
            store(job);
        }
    }
    Ok(())
}

/// Adds the outcome of an attempt to the open turn. A retry and a failure roll that turn back first.
pub(crate) fn end_attempt(stored: &Arc<Stored>, mut outcome: Outcome) {
    if let Outcome::Later(delay_ms) = outcome
        && let Err(Error::Invalid(why)) = check_delay(delay_ms)
    {
        outcome = Outcome::Retry(why);
    }
    if let Outcome::Retry(reason) | Outcome::Fail(reason) = &outcome {
        eprintln!("attempt {} of a job of the queue {} failed: {reason}", stored.attempts + 1, stored.queue);
        scheduler::rollback();
    }
    // The handler may have cancelled its job, and enqueued a new one with the same key.
    if !is_stored(stored) {
        return;
    }
    let job = Stored::clone(stored);
    let now = now();
    let settings = settings(&job.queue).unwrap_or_default();
    let attempts = job.attempts + 1;
    store(match outcome {
        Outcome::Done => Stored { is_finished: true, kept_until: Some(now + settings.remember), ..job },
        Outcome::Later(delay_ms) => Stored { due: now + Duration::from_millis(delay_ms), error: None, ..job },
        Outcome::Retry(reason) if attempts < settings.attempts => {
            let pause = LONGEST_PAUSE.min(FIRST_PAUSE * (1 << job.attempts.min(20)));
            Stored { attempts, error: Some(reason), due: now + pause, ..job }
        }
        Outcome::Retry(reason) | Outcome::Fail(reason) => Stored {
            attempts,
            error: Some(reason),
            due: now,
            kept_until: Some(now + settings.keep_failed),
            ..job
        },
    });
}

fn need_queue(queue: &str) -> Result {
    let is_granted = settings(queue).is_some() && !here(|node| node.denied.contains(FAMILY));
    if is_granted { Ok(()) } else { Err(Error::Denied(format!("[queues.{queue}]"))) }
}

fn check_delay(delay_ms: u64) -> Result {
    require(delay_ms <= MAX_DELAY_MS, format_args!("the delay is {delay_ms} ms; it can be at most 366 days"))
}

fn check_key(key: &str) -> Result {
    require((1..=MAX_KEY).contains(&key.len()), format_args!("the key of a job has 1 to {MAX_KEY} bytes"))
}

pub fn enqueue(queue: &str, payload: &[u8], delay_ms: u64, key: Option<&str>) -> Result<Option<String>> {
    need_queue(queue)?;
    fit("the payload of a job", payload.len(), MAX_PAYLOAD)?;
    check_delay(delay_ms)?;
    key.map_or(Ok(()), check_key)?;
    let job = new_job(queue, payload, now() + Duration::from_millis(delay_ms), key);
    let id = job.id.clone();
    if find(queue, &id).is_some() {
        return Ok(None);
    }
    let bytes = OPERATION + DOT + queue.len() + id.len() + payload.len();
    here(|node| node.task.turn.charge((FAMILY, queue.into(), id.clone()), bytes, None))?;
    store(job);
    Ok(Some(id))
}

pub fn cancel(queue: &str, id: &str) -> Result<bool> {
    need_queue(queue)?;
    let is_id = id.len() == 32 && id.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
    require(is_id, format_args!("{id:?} is not the id of a job, which has 32 hexadecimal digits"))?;
    if find(queue, id).is_none_or(|job| job.is_finished) {
        return Ok(false);
    }
    Of(FAMILY, queue).remove(id).map(|()| true)
}

pub fn cancel_key(queue: &str, key: &str) -> Result<bool> {
    need_queue(queue)?;
    check_key(key)?;
    cancel(queue, &id_of_key(queue, key))
}
