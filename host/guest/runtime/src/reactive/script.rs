//! Runs the event handlers and jobs of a deterministic run.
//!
//! A normal node gives each module a task, and the machine decides which runs first. Here the caller makes one call at a time, in
//! a fixed order. Before each call, every committed change is put into the modules' queues. The virtual clock jumps to the next
//! timer or job only when no queued event is left.

use super::{CHANGES_PER_CALL, Event, Feed, Reactive};
use crate::deterministic::Deterministic;
use crate::error::RunError;
use crate::jobs::JobScript;
use crate::module::Module;
use crate::runtime::Runtime;
use numax_replica::{Applied, Replica};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;

/// Rounds of calls after which queues that never empty are an error: the run would never get to its next timer or request.
/// A full queue of messages needs about 30,000 rounds.
const MAX_ROUNDS: u32 = 100_000;

/// How long after a deadline a timer still counts as due. Reading the clock moves it by microseconds, and that must not
/// cost the last of ten ticks in a second.
const TOLERANCE: Duration = Duration::from_micros(999);

/// The first and the longest pause before a failed module is restarted, as on a normal node.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

/// Why the handlers of a deterministic run cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum ScriptError {
    /// A module's first instance did not start.
    #[error("{module}: {source}")]
    Start {
        /// The module's name.
        module: String,
        /// The cause.
        source: RunError,
    },
    /// The datastore cannot be opened or written.
    #[error("the datastore is unavailable: {0}")]
    Datastore(String),
    /// Handlers keep causing events for each other.
    #[error(
        "{module}: its handlers still get new changes, messages or jobs after {MAX_ROUNDS} rounds, so the virtual clock cannot advance; \
         use a timer or a delay for work that never ends"
    )]
    Endless {
        /// The last module that was called.
        module: String,
    },
}

/// The modules of a deterministic run that have event handlers or jobs.
pub struct EventScript {
    world: Arc<Deterministic>,
    modules: Vec<Scripted>,
    /// There once a module has queues.
    jobs: Option<JobScript>,
    /// There once a module handles changes or has queues.
    notices: Option<Notices>,
}

struct Scripted {
    module: Module,
    reactive: Reactive,
    /// When it gets a new instance, while it has none.
    restart_at: Option<Instant>,
    /// The pause after its next failure.
    pause: Duration,
}

/// The replica's change notices.
struct Notices {
    replica: Replica,
    receiver: Receiver<Arc<Applied>>,
    /// The number of batches that the replica had committed when the receiver was last emptied.
    taken: u64,
}

/// Something that happens at a time.
#[derive(Clone, Copy)]
enum Alarm {
    Restart,
    Retry,
    Timer(usize),
}

impl EventScript {
    /// A script without modules.
    pub fn new(world: Arc<Deterministic>) -> EventScript {
        EventScript { world, modules: Vec::new(), jobs: None, notices: None }
    }

    /// Adds a module's queues. Call it before anything is written. The runtime's engine must use this script's world.
    ///
    /// # Errors
    /// If the datastore cannot be opened.
    pub async fn add_queues(&mut self, runtime: &Runtime, module: &Module) -> Result<(), ScriptError> {
        let replica = runtime.backend().replica().await.map_err(ScriptError::Datastore)?;
        self.notices.get_or_insert_with(|| Notices::new(replica.clone()));
        self.jobs.get_or_insert_with(|| JobScript::new(self.world.clone(), replica)).add(runtime, module);
        Ok(())
    }

    /// How many jobs wait for a later time.
    pub fn waiting_jobs(&self) -> u64 {
        self.jobs.as_ref().map_or(0, JobScript::waiting)
    }

    /// Adds a module and runs its `init`. The runtime's engine must use this script's world.
    ///
    /// # Errors
    /// If the module does not start, or the datastore fails.
    pub async fn start(&mut self, runtime: &Runtime, module: &Module) -> Result<(), ScriptError> {
        // A timeout in real time would end one run but not another.
        let mut reactive = Reactive::new(runtime.clone(), Duration::MAX);
        self.queue_changes().await?;
        if module.kind().change {
            let replica = runtime.backend().replica().await.map_err(ScriptError::Datastore)?;
            self.notices.get_or_insert_with(|| Notices::new(replica.clone()));
            reactive.feed = Some(Feed { replica, task: None });
        }
        let prepared = reactive.prepare(module).await;
        let prepared =
            prepared.map_err(|source| ScriptError::Start { module: module.name().to_owned(), source })?;
        reactive.turn_to(Some(prepared)).await;
        self.modules.push(Scripted {
            module: module.clone(),
            reactive,
            restart_at: None,
            pause: FIRST_PAUSE,
        });
        Ok(())
    }

    /// Whether a running module has set a timer.
    pub fn has_timers(&self) -> bool {
        let mut running = self.modules.iter().filter_map(|scripted| scripted.reactive.current.as_ref());
        running.any(|current| !current.wanted.timers.is_empty())
    }

    /// Calls the handlers for all queued events, and for all timers and jobs that are due until `time` after the start of the run.
    /// The clock then shows at least that time.
    ///
    /// # Errors
    /// If the datastore fails, or the handlers never run out of events.
    pub async fn run_until(&mut self, time: Duration) -> Result<(), ScriptError> {
        // The clock cannot go beyond 2^64 ns.
        let deadline =
            time.max(self.world.elapsed()).saturating_add(TOLERANCE).min(Duration::from_nanos(u64::MAX));
        loop {
            self.empty_queues().await?;
            // Of alarms at one time, that of the first module comes first.
            let alarms = self.modules.iter_mut().filter_map(|scripted| {
                let (at, alarm) = scripted.next_alarm()?;
                Some((self.world.since_start(at), alarm, scripted))
            });
            let job_at = self.jobs.as_ref().and_then(JobScript::next_alarm).filter(|at| *at <= deadline);
            match (alarms.min_by_key(|(at, ..)| *at), job_at) {
                (Some((at, alarm, scripted)), _) if at <= job_at.unwrap_or(deadline) => {
                    self.world.advance_to(at);
                    scripted.ring(alarm).await;
                }
                (_, Some(at)) => self.world.advance_to(at),
                _ => break,
            }
        }
        self.world.advance_to(time);
        Ok(())
    }

    /// Runs each module's `shutdown`. What that writes or publishes is not delivered.
    pub async fn shutdown(self) {
        for mut scripted in self.modules {
            scripted.reactive.turn_to(None).await;
        }
    }

    /// Gives each module its changes and one message in turn, and then runs one job, until nothing is left.
    async fn empty_queues(&mut self) -> Result<(), ScriptError> {
        let mut last = None;
        for _ in 0..MAX_ROUNDS {
            // Lets the caller notice a signal.
            tokio::task::yield_now().await;
            last = None;
            for index in 0..self.modules.len() {
                for next in [Scripted::next_changes, Scripted::next_message] {
                    self.queue_changes().await?;
                    let scripted = &mut self.modules[index];
                    if scripted.restart_at.is_none()
                        && let Some(event) = next(scripted)
                    {
                        scripted.call(event).await;
                        last = Some(scripted.module.name().to_owned());
                    }
                }
            }
            self.queue_changes().await?;
            if let Some(jobs) = &mut self.jobs
                && let Some(module) = jobs.run_next().await.map_err(ScriptError::Datastore)?
            {
                last = Some(module.to_string());
            }
            if last.is_none() {
                return Ok(());
            }
        }
        Err(ScriptError::Endless { module: last.unwrap_or_default() })
    }

    /// Puts the changes of all committed batches into the modules' queues.
    async fn queue_changes(&mut self) -> Result<(), ScriptError> {
        let Some(notices) = &mut self.notices else { return Ok(()) };
        notices.wait_for_all().await?;
        loop {
            let notice = match notices.receiver.try_recv() {
                Ok(notice) => Some(notice),
                Err(TryRecvError::Lagged(_)) => None,
                Err(TryRecvError::Empty | TryRecvError::Closed) => return Ok(()),
            };
            if let Some(jobs) = &mut self.jobs {
                jobs.note(notice.as_deref());
            }
            for Scripted { reactive, .. } in self.modules.iter().filter(|it| it.module.kind().change) {
                match &notice {
                    Some(notice) => reactive.watches.pass(notice, &reactive.mailbox),
                    None => reactive.mailbox.miss(),
                }
            }
        }
    }
}

impl Notices {
    fn new(replica: Replica) -> Notices {
        Notices { receiver: replica.applied(), taken: replica.meters().local.batches.get(), replica }
    }

    /// Waits until the receiver has a notice for each committed batch. A notice can follow its commit by a sync of the log.
    async fn wait_for_all(&mut self) -> Result<(), ScriptError> {
        let committed = self.replica.meters().local.batches.get();
        while self.taken + (self.receiver.len() as u64) < committed {
            if let Some(failure) = self.replica.durable().borrow().failed.clone() {
                return Err(ScriptError::Datastore(failure));
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        self.taken = committed;
        Ok(())
    }
}

impl Scripted {
    /// The next event that delivers changes, if one needs no waiting.
    fn next_changes(&mut self) -> Option<Event> {
        let now = self.reactive.now().0.into();
        let Reactive { delivery, mailbox, replay, .. } = &self.reactive;
        if delivery.is_busy() {
            return (delivery.due(now)? <= now).then_some(Event::Retry);
        }
        mailbox.try_take(CHANGES_PER_CALL).map(Event::Mail).or_else(|| replay.as_ref().map(|_| Event::Replay))
    }

    fn next_message(&mut self) -> Option<Event> {
        self.reactive.inbox.try_take().map(|(message, dropped)| Event::Message(message, dropped))
    }

    fn next_alarm(&self) -> Option<(Instant, Alarm)> {
        if let Some(at) = self.restart_at {
            return Some((at, Alarm::Restart));
        }
        let now = self.reactive.now();
        let retry = self.reactive.delivery.due(now.0.into()).map(|at| (at.into_std(), Alarm::Retry));
        let timer = self.reactive.current.as_ref()?.schedule.earliest(now, Duration::MAX);
        retry.into_iter().chain(timer.map(|(at, index)| (at, Alarm::Timer(index)))).min_by_key(|(at, _)| *at)
    }

    async fn ring(&mut self, alarm: Alarm) {
        match alarm {
            Alarm::Restart => match self.reactive.prepare(&self.module).await {
                Ok(prepared) => {
                    self.reactive.turn_to(Some(prepared)).await;
                    self.restart_at = None;
                }
                Err(error) => self.plan_restart(&error),
            },
            Alarm::Retry => {
                self.reactive.delivery.resume();
                self.call(Event::Retry).await;
            }
            Alarm::Timer(index) => self.call(Event::Timer(index)).await,
        }
    }

    async fn call(&mut self, event: Event) {
        let Some(mut current) = self.reactive.current.take() else { return };
        match self.reactive.handle(&mut current, event).await {
            Ok(()) => (self.reactive.current, self.pause) = (Some(current), FIRST_PAUSE),
            Err(error) => {
                self.reactive.discard(current);
                self.plan_restart(&error);
            }
        }
    }

    fn plan_restart(&mut self, error: &RunError) {
        let pause = if self.reactive.take_moved_on() { FIRST_PAUSE } else { self.pause };
        self.pause = (2 * pause).min(LONGEST_PAUSE);
        self.restart_at = Some(self.reactive.now().0 + pause);
        let error = error.to_string();
        if self.module.grant().may_log(&[&error]) {
            tracing::warn!(module = self.module.name(), %error, ?pause, "the module failed; restarting it");
        }
    }
}

impl std::fmt::Debug for EventScript {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.modules.iter().map(|scripted| scripted.module.name())).finish()
    }
}
