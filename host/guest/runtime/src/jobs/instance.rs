//! An instance that runs jobs, and the call of its handler.

use crate::api::bindings::job::{Job, Returned};
use crate::deterministic::FUEL_PER_MS;
use crate::error::{Restart, RunError};
use crate::instance::Data;
use crate::module::Module;
use crate::runtime::{Runtime, Slot, begin_call, classify, with_stderr};
use crate::session::Session;
use numax_jobs::{Attempt, Outcome};
use numax_limits::metered;
use numax_traces::Span;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use wasmtime::Store;
use wasmtime::component::TypedFunc;

type OnJob = TypedFunc<(Job,), (Returned,)>;

/// Why an attempt has failed. Its open turn is rolled back.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    /// Another attempt may succeed.
    #[error("{0}")]
    Retry(String),
    /// The handler gave the job up.
    #[error("{0}")]
    Final(String),
    /// The attempt can start again at once.
    #[error("{}", RunError::Conflict(None))]
    Conflict(Restart),
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        match error {
            RunError::Conflict(Some(restart)) => Failure::Conflict(restart),
            error => Failure::Retry(error.to_string()),
        }
    }
}

pub(super) struct Instance {
    slot: Slot,
    on_job: OnJob,
    /// The attempts that it has finished.
    uses: u64,
}

impl Instance {
    /// Makes an instance, unless the module is full.
    pub(super) async fn new(runtime: &Runtime, module: &Module) -> Result<Instance, RunError> {
        let Some(export) = module.exports().job else {
            return Err(RunError::NoExport { module: module.name().to_owned(), export: "job-handler" });
        };
        let mut slot = runtime.request_slot(module)?;
        let meter = slot.store.data().cpu.clone();
        let instantiate = async {
            let instance = module.exports().component()?.instantiate_async(&mut slot.store).await?;
            // Start functions can return without having passed a CPU check.
            slot.store.data_mut().session.preempt().await?;
            instance.get_typed_func(&mut slot.store, export)
        };
        let on_job = metered(&meter, Box::pin(instantiate)).await.map_err(|error| classify(error, module))?;
        slot.store.data_mut().session.memory.started();
        Ok(Instance { slot, on_job, uses: 0 })
    }

    /// Whether it may run another attempt. A WASI 0.3 guest can have left tasks behind, which must not run in the next job's turn.
    pub(super) fn is_reusable(&self) -> bool {
        let data = self.slot.store.data();
        let gate = self.slot.store.data().session.gate();
        self.uses < data.session.grant().policy().http().reuse.max
            && data.outputs.bodies.is_empty()
            && gate.progress().is_none()
            && !gate.failed()
    }

    /// Calls the handler, and ends its last turn. After a failure the instance must be dropped: an exception can have left a
    /// variable half updated.
    pub(super) async fn run(
        &mut self,
        module: &Module,
        attempt: &Attempt,
        timeout: Duration,
        restart: Option<Restart>,
    ) -> Result<Outcome, Failure> {
        let store = &mut self.slot.store;
        begin_call(store)?;
        store.data_mut().session.begin_database_call(restart);
        store.data_mut().session.expect_writes();
        store.data().errors.take_said();
        let meter = store.data().cpu.clone();
        let on_job = self.on_job;
        let job = Job {
            queue: attempt.name.queue.queue.to_string(),
            id: attempt.id.to_string(),
            payload: attempt.payload.to_vec(),
            attempt: attempt.number,
        };
        let run = async {
            // The timeout does not cover the last commit, so an attempt that has timed out has not finished its job.
            let returned = call_within(store, on_job, job, timeout).await;
            let returned = returned.map_err(|error| match classify(error, module) {
                RunError::Trap(trap) => RunError::Trap(with_stderr(trap, &store.data().errors.take_said())),
                error => error,
            })?;
            let outcome = end_turn(&mut store.data_mut().session, attempt, returned).await;
            store.data_mut().session.end_uploads().await;
            outcome
        };
        let guest = Span::child("guest");
        let outcome = guest.wrap(metered(&meter, Box::pin(run))).await;
        guest.end(&outcome);
        self.uses += 1;
        outcome
    }
}

/// Commits the last turn together with the job's end, or rolls it back.
pub(super) async fn end_turn(
    session: &mut Session,
    attempt: &Attempt,
    returned: Returned,
) -> Result<Outcome, Failure> {
    if session.holds_cluster_lock()
        && session.step(|draft| attempt.is_superseded(draft)).await.is_ok_and(|it| it)
    {
        session.fail_turn().await?;
        return Ok(Outcome::Done);
    }
    let (added, outcome) = match returned {
        Returned::Done => (session.end_job(|draft, now_ms| attempt.done(draft, now_ms)).await, Outcome::Done),
        Returned::Later(delay_ms) => {
            (session.end_job(|draft, now_ms| attempt.later(draft, delay_ms, now_ms)).await, Outcome::Later)
        }
        Returned::Retry(reason) => return Err(session.fail_turn().await.map(|()| Failure::Retry(reason))?),
        Returned::Fail(reason) => return Err(session.fail_turn().await.map(|()| Failure::Final(reason))?),
    };
    added.map_err(|error| {
        Failure::Retry(format!("the job's end cannot be added to the handler's last turn: {error}"))
    })?;
    match session.commit().await {
        Ok(()) => Ok(outcome),
        // The job's end is published or void together with the handler's writes. Until then, the job must not start again.
        Err(RunError::LockUnconfirmed(_)) if session.is_published().await => Ok(outcome),
        Err(error) => Err(error.into()),
    }
}

/// Calls the handler, and stops it after the timeout. Its last turn is left open.
async fn call_within(
    store: &mut Store<Data>,
    on_job: OnJob,
    job: Job,
    timeout: Duration,
) -> wasmtime::Result<Returned> {
    let late = || wasmtime::Error::from(RunError::JobTimeout(timeout));
    let Some(world) = store.data().deterministic.clone() else {
        return tokio::time::timeout(timeout, call(store, on_job, job)).await.map_err(|_| late())?;
    };
    // A deterministic run has no real timer. A guest that waits moves the virtual clock, and one that computes uses fuel.
    let fuel = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX).saturating_mul(FUEL_PER_MS);
    let is_limit = fuel < store.get_fuel()?;
    if is_limit {
        store.set_fuel(fuel)?;
    }
    let deadline = world.elapsed() + timeout;
    let mut running = pin!(call(store, on_job, job));
    poll_fn(|cx| match running.as_mut().poll(cx) {
        Poll::Ready(Err(error)) if is_limit && error.downcast_ref() == Some(&wasmtime::Trap::OutOfFuel) => {
            Poll::Ready(Err(late()))
        }
        _ if world.elapsed() > deadline => Poll::Ready(Err(late())),
        polled => polled,
    })
    .await
}

async fn call(store: &mut Store<Data>, on_job: OnJob, job: Job) -> wasmtime::Result<Returned> {
    #[cfg(feature = "wasi-03")]
    if store.data().session.gate().progress().is_some() {
        let driven = crate::instance::concurrent::drive(store, move |accessor| {
            Box::pin(async move { Ok(on_job.call_concurrent(accessor, (job,)).await?.0) })
        });
        // Boxed, so that jobs of WASI 0.2 do not carry this future.
        return Box::pin(driven).await;
    }
    Ok(on_job.call_async(store, (job,)).await?.0)
}
