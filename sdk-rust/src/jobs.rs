//! Queues of durable jobs. A job is stored with the other writes of its turn, and runs at least once.
//!
//! ```
//! use numax::Map;
//! use numax::jobs::{self, Job, Queue};
//! use std::time::Duration;
//!
//! /// The policy has `[queues.mail]`.
//! const MAIL: Queue<String> = Queue::new("mail");
//!
//! numax::on!(job(MAIL) => send);
//!
//! fn send(address: String, job: &Job) -> jobs::Result {
//!     if !address.contains('@') {
//!         return job.fail("bad address");
//!     }
//!     Map("mailed").set(&address, &job.id)?; // an error is a retry
//!     Ok(())
//! }
//!
//! # fn main() -> numax::Result {
//! let node = numax::test::Node::new(&HANDLERS);
//! MAIL.delay(Duration::from_secs(60)).key("welcome").enqueue(&"ada@example.com".into())?;
//! assert_eq!(node.advance(Duration::from_secs(60)), 1);
//! # Ok(())
//! # }
//! ```

use crate::bindings::export_job::exports::numax::runtime::job_handler::{Job as Attempt, Outcome};
use crate::duration::millis;
use crate::{IntoValue as _, Json, host};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;
use std::marker::PhantomData;
use std::time::Duration;

/// What a handler returns. With `Ok`, the job is finished together with the open turn.
pub type Result = std::result::Result<(), Unfinished>;

/// Why an attempt did not finish its job. `?` turns any error into a retry, which rolls the open turn back.
#[derive(Debug)]
pub struct Unfinished(Outcome);

impl<E: Display> From<E> for Unfinished {
    fn from(error: E) -> Self {
        Self(Outcome::Retry(error.to_string()))
    }
}

/// One attempt of a job.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Job {
    /// The name of its queue.
    pub queue: String,
    /// The same in every attempt, so it can serve as an idempotency key. Jobs with the same key have the same id.
    pub id: String,
    /// 1 for the first attempt.
    pub attempt: u32,
}

impl Job {
    /// Gives the job up: `return job.fail("bad address")`. The open turn is rolled back.
    pub fn fail(&self, reason: impl Display) -> Result {
        Err(Unfinished(Outcome::Fail(reason.to_string())))
    }

    /// Runs the job again after a delay: `return job.later(delay)`. The open turn commits, and no attempt is used.
    /// A delay above 366 days is a failed attempt.
    pub fn later(&self, delay: Duration) -> Result {
        Err(Unfinished(Outcome::Later(millis(delay))))
    }
}

/// A queue that the policy declares as `[queues.NAME]`. Its payloads are values of `T`, stored as JSON.
///
/// The payload of a schedule is a `u64`: the time of its occurrence, in milliseconds since 1970.
#[derive(Debug)]
pub struct Queue<T = serde_json::Value> {
    name: &'static str,
    payload: PhantomData<fn(T) -> T>,
}

impl<T> Clone for Queue<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Queue<T> {}

impl<T> Queue<T> {
    /// Names a queue. [`on!`](crate::on) registers its handler: `job(MAIL) => send`.
    pub const fn new(name: &'static str) -> Self {
        Self { name, payload: PhantomData }
    }

    /// Its name in the policy.
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// Adds a job that is due now, and returns its id. The errors are those of [`NewJob::enqueue`].
    pub fn enqueue(self, payload: &T) -> crate::Result<String>
    where
        T: Serialize,
    {
        // Only a key can refuse a job.
        Ok(self.delay(Duration::ZERO).enqueue(payload)?.unwrap_or_default())
    }

    /// Prepares a job that is due after a delay.
    pub fn delay(self, delay: Duration) -> NewJob<T> {
        NewJob { queue: self, delay, key: None }
    }

    /// Prepares a job with a [key](NewJob::key).
    pub fn key(self, key: impl Into<String>) -> NewJob<T> {
        self.delay(Duration::ZERO).key(key)
    }

    /// Removes a job in the open turn, and returns whether it was stored. Its key is free again. A running attempt continues.
    pub fn cancel(self, id: impl AsRef<str>) -> crate::Result<bool> {
        Ok(host::jobs::cancel(self.name, id.as_ref())?)
    }

    /// Like [`cancel`](Self::cancel), for the job that was enqueued with this key.
    pub fn cancel_key(self, key: impl AsRef<str>) -> crate::Result<bool> {
        Ok(host::jobs::cancel_key(self.name, key.as_ref())?)
    }
}

/// The options of a job that is not enqueued yet.
#[derive(Debug)]
#[must_use = "nothing is stored until `enqueue` is called"]
pub struct NewJob<T> {
    queue: Queue<T>,
    delay: Duration,
    key: Option<String>,
}

impl<T> NewJob<T> {
    /// Makes the job due after a delay of at most 366 days.
    pub fn delay(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    /// Refuses the job if one with this key is stored, or has finished within the queue's `remember`.
    /// Turns on two nodes can each get the id, though one job is kept. Use `turn::lock` or `turn::once` for a decision.
    pub fn key(self, key: impl Into<String>) -> Self {
        Self { key: Some(key.into()), ..self }
    }

    /// Adds the job in the open turn, and returns its id. Returns `None`, and adds nothing, if its key refuses it.
    ///
    /// # Errors
    /// `Denied` for an undeclared queue. `Invalid` for a payload above 64 KiB, a longer delay, or a key that does not have
    /// 1 to 1,024 bytes. `Quota` if the module has 1,000,000 stored jobs.
    pub fn enqueue(self, payload: &T) -> crate::Result<Option<String>>
    where
        T: Serialize,
    {
        let payload = Json(payload).into_value()?;
        Ok(host::jobs::enqueue(self.queue.name, &payload, millis(self.delay), self.key.as_deref())?)
    }
}

/// A payload that is not the JSON of a `T` is a retry, because another version may run the next attempt.
pub(crate) fn run_attempt<T: DeserializeOwned>(
    attempt: &Attempt,
    f: impl FnOnce(T, &Job) -> Result,
) -> Outcome {
    let job = Job { queue: attempt.queue.clone(), id: attempt.id.clone(), attempt: attempt.attempt };
    match serde_json::from_slice(&attempt.payload) {
        Ok(payload) => f(payload, &job).map_or_else(|unfinished| unfinished.0, |()| Outcome::Done),
        Err(error) => Outcome::Retry(format!("cannot decode the job's payload: {error}")),
    }
}
