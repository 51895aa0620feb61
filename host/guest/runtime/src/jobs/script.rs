//! Runs the jobs of a deterministic run.
//!
//! It drives the same scheduler as a node, on the virtual clock. Each effect is carried out to its end before the next one begins.

use super::JobRunner;
use crate::deterministic::Deterministic;
use crate::module::Module;
use crate::runtime::Runtime;
use numax_jobs::{
    Attempt, Changes, Config, Effect, Event, Facts, Now, Outcome, Report, Scheduler, WRITER, Work,
};
use numax_replica::{Applied, Draft, Replica};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// The queues of all modules of a deterministic run.
pub(crate) struct JobScript {
    world: Arc<Deterministic>,
    replica: Replica,
    scheduler: Scheduler,
    /// By the name of their module.
    runners: BTreeMap<String, Arc<JobRunner>>,
    /// What the scheduler has not been told yet.
    events: Vec<Event>,
    changes: Changes,
    /// The attempts that have begun, and wait for their call.
    begun: VecDeque<Attempt>,
}

impl JobScript {
    /// The caller must pass the notice of every later batch to [`JobScript::note`].
    pub(crate) fn new(world: Arc<Deterministic>, replica: Replica) -> JobScript {
        let config = Config::new(replica.node(), world.job_number() as u64, replica.vector());
        JobScript {
            scheduler: Scheduler::new(config, Facts::default(), now(&world, &replica)),
            world,
            replica,
            runners: BTreeMap::new(),
            events: Vec::new(),
            changes: Changes::default(),
            begun: VecDeque::new(),
        }
    }

    pub(crate) fn add(&mut self, runtime: &Runtime, module: &Module) {
        let runner = JobRunner::new(runtime, module);
        self.events.push(Event::Module(module.name().to_owned(), runner.queues()));
        self.runners.insert(module.name().to_owned(), runner);
    }

    /// Takes the notice of a batch, or `None` if notices were lost.
    pub(crate) fn note(&mut self, notice: Option<&Applied>) {
        match notice {
            Some(applied) => self.changes.note(applied),
            None => self.changes.note_gap(),
        }
    }

    /// Brings the scheduler up to date, and then runs one attempt if one is due. Returns the name of that attempt's module.
    ///
    /// # Errors
    /// Why the datastore cannot be read or written.
    pub(crate) async fn run_next(&mut self) -> Result<Option<Arc<str>>, String> {
        self.events.push(Event::Changed(std::mem::take(&mut self.changes)));
        while !self.events.is_empty() {
            let now = now(&self.world, &self.replica);
            for effect in self.scheduler.step_all(now, std::mem::take(&mut self.events)) {
                match effect {
                    Effect::Work(work) => self.events.push(carry_out(work, &self.replica).await?),
                    Effect::Start(attempt) => self.begun.push_back(attempt),
                    // The run has no other node, and it has waited for every batch.
                    Effect::Confirm(need, _) => self.events.push(Event::Confirmed(need, true)),
                    Effect::Report(Report::Storage(error)) => return Err(error),
                    Effect::CatchUp | Effect::CatchUpWithPeers | Effect::Announce(_) | Effect::Report(_) => {}
                }
            }
        }
        let Some(attempt) = self.begun.pop_front() else { return Ok(None) };
        let module = attempt.name.queue.module.clone();
        let outcome = match self.runners.get(&*module) {
            Some(runner) => Box::pin(runner.run(&attempt)).await,
            None => Outcome::Interrupted,
        };
        self.events.push(Event::Ended(attempt, outcome));
        Ok(Some(module))
    }

    /// The time since the start of the run at which [`JobScript::run_next`] has something to do.
    pub(crate) fn next_alarm(&self) -> Option<Duration> {
        Some(self.scheduler.wake()).filter(|ms| *ms != u64::MAX).map(Duration::from_millis)
    }

    /// How many jobs of the run's queues wait.
    pub(crate) fn waiting(&self) -> u64 {
        self.scheduler
            .status()
            .queues
            .iter()
            .filter(|queue| queue.config.is_some())
            .map(|queue| queue.waiting)
            .sum()
    }
}

fn now(world: &Deterministic, replica: &Replica) -> Now {
    Now {
        steady_ms: u64::try_from(world.elapsed().as_millis()).unwrap_or(u64::MAX),
        wall_ms: replica.now_ms(),
    }
}

/// Does the scheduler's reads and writes, and returns the event that reports them.
async fn carry_out(work: Work, replica: &Replica) -> Result<Event, String> {
    let mut draft = Draft::new(replica.reader(), WRITER);
    draft.load_inline(true);
    let worked = numax_tasks::spawn_blocking(move || (work.run(&mut draft), draft.take())).await;
    let (findings, batch) = worked.map_err(|error| error.to_string())?;
    replica.commit(batch).await.map_err(|error| error.to_string())?;
    Ok(Event::Worked(findings, Ok(())))
}
