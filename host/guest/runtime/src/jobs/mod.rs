//! Runs attempts of jobs. The scheduler decides which attempt runs when; see docs/guides/jobs.md.
//!
//! Each attempt has an instance of its own, from the same pools as requests. So a slow job holds up no timer and no other job.

mod instance;
mod pool;
mod script;

pub(crate) use script::JobScript;

use crate::api::bindings::job::Returned;
use crate::error::{Restart, RunError};
use crate::module::Module;
use crate::opaque::Opaque;
use crate::runtime::Runtime;
use crate::session::Session;
use instance::Failure;
use numax_crdt::CopyCount;
use numax_jobs::{Attempt, Outcome, QueueConfig};
use numax_policy::Policy;
use numax_traces::{Span, SpanRef, TraceId};
use pool::Pool;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Bytes of an attempt's error. It is stored with the job, and replicated.
const MAX_ERROR: usize = 1024;

/// How often an attempt that waits for the module's write rates looks at them.
const RATE_INTERVAL: Duration = Duration::from_millis(20);

/// Runs the jobs of one version of a module. It has no task and no timer while no job runs.
pub struct JobRunner {
    module: Module,
    pool: Opaque<Arc<Pool>>,
    /// The nodes that must store a job before it starts.
    copies: CopyCount,
}

impl JobRunner {
    /// A runner for a module whose [kind](Module::kind) has `job`.
    pub fn new(runtime: &Runtime, module: &Module) -> Arc<JobRunner> {
        // If the module needs copies, this starts to probe the peers before its first job.
        let copies = runtime.backend().bus().copies().wanted(module.grant().policy());
        Arc::new(JobRunner { module: module.clone(), pool: Opaque::new(Pool::new(runtime, module)), copies })
    }

    /// The module's queues by their names, as the scheduler takes them.
    pub fn queues(&self) -> BTreeMap<String, QueueConfig> {
        queue_configs(self.module.grant().policy(), self.copies)
    }

    /// Runs one attempt under its queue's timeout. While the module is full it first waits for an instance, without a limit.
    ///
    /// After `done` and `later` it returns when the last turn is visible, which may be before it is durable. Dropping the
    /// future stops the guest and rolls its open turn back. A batch that is already at the committer is still applied.
    pub async fn run(&self, attempt: &Attempt) -> Outcome {
        let grant = self.module.grant();
        let name = &*attempt.name.queue.queue;
        let Some(queue) = grant.policy().queue(name) else { return Outcome::Interrupted };
        let cause = attempt.trace.map(|it| SpanRef { trace: TraceId(it.trace_id), id: it.span_id });
        let mut span = Span::job(grant.name(), name, cause);
        span.set("numax.job.attempt", attempt.number);
        let run = async {
            self.wait_for_write_rates(queue.timeout).await;
            let mut restart = None;
            for _ in 0..=Restart::LIMIT {
                let mut instance = self.pool.admit().await?;
                match instance.run(&self.module, attempt, queue.timeout, restart.take()).await {
                    Ok(outcome) => {
                        self.pool.keep(instance);
                        return Ok(outcome);
                    }
                    Err(Failure::Conflict(next)) => restart = Some(next),
                    Err(failure) => return Err(failure),
                }
            }
            Err(RunError::Conflict(None).into())
        };
        let result: Result<Outcome, Failure> = span.wrap(pin!(run)).await;
        // A handler that gives a job up works as intended, like one that responds with 4xx.
        grant.count_job_attempt(name, matches!(result, Err(Failure::Retry(_))));
        let failure = match result {
            Ok(outcome) => return outcome,
            Err(failure) => failure,
        };
        let is_final = matches!(failure, Failure::Final(_));
        let error = storable(&failure.to_string());
        span.fail(if is_final { "fail" } else { "retry" });
        if grant.may_log(&[&error]) {
            let what = match is_final || attempt.number >= queue.attempts {
                true => "a job failed and will not run again; see `numax jobs`",
                false => "an attempt of a job failed; the job will run again",
            };
            let module = grant.name();
            let id = attempt.id;
            span.scope()
                .run(|| tracing::warn!(module, queue = name, %id, attempt = attempt.number, error, "{what}"));
        }
        if is_final { Outcome::Fail(error) } else { Outcome::Retry(error) }
    }

    /// Keeps a backlog from using up the module's write rates, which would fail its own attempts. Requests can keep the rates used up,
    /// so the wait has a limit.
    async fn wait_for_write_rates(&self, limit: Duration) {
        let grant = self.module.grant();
        let began = Instant::now();
        while grant.is_short_of_writes() && began.elapsed() < limit {
            tokio::time::sleep(RATE_INTERVAL).await;
        }
    }
}

impl std::fmt::Debug for JobRunner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("JobRunner").field(&self.module.name()).finish()
    }
}

/// The queues of a policy by their names. `copies` is the number of nodes that must store a job before it starts.
pub fn queue_configs(policy: &Policy, copies: CopyCount) -> BTreeMap<String, QueueConfig> {
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    BTreeMap::from_iter(policy.queues().iter().map(|queue| {
        let config = QueueConfig {
            attempts: queue.attempts,
            concurrency: queue.concurrency,
            remember_ms: ms(queue.remember),
            keep_failed_ms: ms(queue.keep_failed),
            copies,
            schedule: queue.schedule.clone(),
        };
        (queue.name.clone(), config)
    }))
}

/// Ends the last turn of an attempt whose handler has run natively.
pub async fn end_attempt(session: &mut Session, attempt: &Attempt, returned: Returned) -> Outcome {
    match instance::end_turn(session, attempt, returned).await {
        Ok(outcome) => outcome,
        Err(Failure::Retry(error)) => Outcome::Retry(storable(&error)),
        Err(conflict @ Failure::Conflict(_)) => Outcome::Retry(conflict.to_string()),
        Err(Failure::Final(error)) => Outcome::Fail(storable(&error)),
    }
}

/// A guest's text in one line of at most [`MAX_ERROR`] bytes. It keeps both ends, because Python puts its message last.
fn storable(error: &str) -> String {
    const GAP: &str = " … ";
    let error = error.trim();
    let half = (MAX_ERROR - GAP.len()) / 2;
    let short = match error.len() {
        0 => "the handler gave no reason".to_owned(),
        1..=MAX_ERROR => error.to_owned(),
        length => {
            let start = error.floor_char_boundary(half);
            let end = error.ceil_char_boundary(length - half);
            [&error[..start], GAP, &error[end..]].concat()
        }
    };
    short.replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_short_and_has_no_control_characters() {
        assert_eq!(storable("no\n\u{1b}[2Jtea\n"), "no  [2Jtea");
        assert_eq!(storable(" "), "the handler gave no reason");
        let long = storable(&format!("first {} last", "€".repeat(5000)));
        assert!(long.len() <= MAX_ERROR && long.starts_with("first €") && long.ends_with("€ last"), "{long}");
    }
}
