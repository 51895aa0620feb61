//! The task that owns the scheduler's loop. It never waits for a disk, a peer or a guest: those run beside it and return as events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{FuturesUnordered, StreamExt};
use numax_crdt::VersionVector;
use numax_jobs::{
    Attempt, Changes, Config, Effect, Event, Facts, LOST_ATTEMPT, Now, Outcome, Report, Scheduler,
};
use numax_replica::{Applied, Replica, Seldom};
use parking_lot::Mutex;
use tokio::sync::broadcast::Receiver as Feed;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tokio::sync::{mpsc, oneshot};

use crate::host::Host;
use crate::shared::{Active, Call, Shared};
use crate::{effects, restore, scope};

/// How often the facts and the wall clock are read. No job waits for this: a new job wakes the task by its batch.
const FACTS_INTERVAL: Duration = Duration::from_millis(500);

/// The same while the node catches up.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(50);

/// The most notices in one step. `enqueue` waits for the scheduler's lock meanwhile.
const NOTICES_AT_ONCE: usize = 1024;

struct Task {
    shared: Arc<Shared>,
    host: Arc<dyn Host>,
    replica: Replica,
    started: Instant,
    feed: Feed<Arc<Applied>>,
    running: FuturesUnordered<BoxFuture<'static, Option<Event>>>,
    /// What the next step gets.
    events: Vec<Event>,
    changes: Changes,
    facts: Facts,
    refresh_at: Instant,
    wake_at: Instant,
    /// See [`Moment::replacements`](numax_replica::Moment::replacements).
    replacements: u64,
    /// How many pieces of work have ended.
    works: u64,
    /// Each reply with the number of pieces after which it is due on a node that is never idle.
    loading: Vec<(u64, oneshot::Sender<()>)>,
    settling: Vec<oneshot::Sender<()>>,
    storage_warnings: Seldom,
}

/// Starts the scheduler, unless it runs or the datastore is closed.
pub(crate) fn start(shared: &Arc<Shared>) {
    let _announcing = shared.announcing.lock();
    let Some(host) = shared.host.get() else { return };
    let Some(replica) = host.replica() else { return };
    shared.active.get_or_init(|| {
        let started = Instant::now();
        let facts = shared.facts(&**host, &replica);
        let task = Task {
            shared: shared.clone(),
            host: host.clone(),
            started,
            feed: replica.applied(),
            running: FuturesUnordered::new(),
            events: vec![Event::Timer],
            changes: Changes::default(),
            facts: facts.clone(),
            refresh_at: started,
            wake_at: started,
            replacements: replica.reader().moment().replacements,
            works: 0,
            loading: Vec::new(),
            settling: Vec::new(),
            storage_warnings: Seldom::default(),
            replica,
        };
        let config = Config::new(task.replica.node(), rand::random(), task.replica.vector());
        let scheduler = Mutex::new(Scheduler::new(config, facts, task.now()));
        let (calls, incoming) = mpsc::unbounded_channel();
        shared.spawn(task.run(incoming));
        Active { scheduler, calls }
    });
}

impl Task {
    async fn run(mut self, mut calls: mpsc::UnboundedReceiver<Call>) {
        let shared = self.shared.clone();
        // `start` is about to set it.
        let scheduler = &shared.active.wait().scheduler;
        // These modules may have started before the scheduler.
        let without_jobs = shared.without_jobs.lock().clone();
        self.events.extend(without_jobs.into_iter().map(|name| Event::Module(name, BTreeMap::new())));
        let mut timer = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
        while !self.replica.is_closed() {
            while let Ok(call) = calls.try_recv() {
                self.take(call);
            }
            self.read_feed();
            self.read_clock();
            self.step(scheduler);
            let wake = self.wake_at.min(self.refresh_at).into();
            if timer.deadline() != wake {
                timer.as_mut().reset(wake);
            }
            tokio::select! {
                biased;
                Some(event) = self.running.next() => match event {
                    Some(event) => self.take(Call::Event(event)),
                    None => return self.give_up(),
                },
                Some(call) = calls.recv() => self.take(call),
                notice = self.feed.recv() => match notice {
                    Ok(notice) => self.changes.note(&notice),
                    Err(RecvError::Lagged(_)) => self.changes.note_gap(),
                    Err(RecvError::Closed) => return,
                },
                () = &mut timer => {}
            }
        }
    }

    /// Withdraws the node's queues, so that its peers take its jobs over.
    fn give_up(&self) {
        tracing::error!(
            "the scheduler of jobs has failed, which is a bug in numax; this node runs no jobs until you restart it"
        );
        self.shared.bus.extend_facts(Default::default());
    }

    fn now(&self) -> Now {
        let steady_ms = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        Now { steady_ms, wall_ms: self.replica.now_ms() }
    }

    fn take(&mut self, call: Call) {
        let event = match call {
            Call::Event(event) => event,
            Call::Refresh => return self.refresh_at = self.started,
            Call::Load(reply) => {
                // The piece that runs may have begun before the caller's change.
                self.loading.push((self.works + 2, reply));
                Event::Timer
            }
            Call::Settle(reply) => {
                self.settling.push(reply);
                Event::Timer
            }
        };
        self.works += u64::from(matches!(event, Event::Worked(..)));
        self.events.push(event);
    }

    fn read_feed(&mut self) {
        for _ in 0..NOTICES_AT_ONCE {
            match self.feed.try_recv() {
                Ok(notice) => self.changes.note(&notice),
                Err(TryRecvError::Lagged(_)) => self.changes.note_gap(),
                Err(TryRecvError::Empty | TryRecvError::Closed) => break,
            }
        }
    }

    /// The facts come before any other event, so a process that was suspended learns first that it has lost its majority.
    fn read_clock(&mut self) {
        let now = Instant::now();
        if now >= self.refresh_at {
            let facts = self.shared.facts(&*self.host, &self.replica);
            let is_waiting = facts.is_behind || facts.majority == Some(false);
            self.refresh_at = now + if is_waiting { CATCH_UP_INTERVAL } else { FACTS_INTERVAL };
            let is_new = std::mem::replace(&mut self.facts, facts) != self.facts;
            self.events.insert(0, if is_new { Event::Facts(self.facts.clone()) } else { Event::Timer });
            let replacements = self.replica.reader().moment().replacements;
            if std::mem::replace(&mut self.replacements, replacements) != replacements {
                self.changes.note_gap();
            }
        } else if now >= self.wake_at {
            self.events.push(Event::Timer);
        }
    }

    fn step(&mut self, scheduler: &Mutex<Scheduler>) {
        let has_enqueued = self.facts.is_new && self.changes.has_own_job();
        if !self.changes.is_empty() {
            self.events.push(Event::Changed(std::mem::take(&mut self.changes)));
        }
        if self.events.is_empty() {
            return;
        }
        let now = self.now();
        let mut scheduler = scheduler.lock();
        let effects = scheduler.step_all(now, self.events.drain(..));
        // The facts' timer comes sooner than a minute anyway.
        self.wake_at = self.started + Duration::from_millis(scheduler.wake().min(now.steady_ms + 60_000));
        let is_loaded = scheduler.is_loaded();
        let is_due =
            |(works, _): &mut (u64, _)| is_loaded && (scheduler.is_up_to_date() || *works <= self.works);
        let mut replies = Vec::from_iter(self.loading.extract_if(.., is_due).map(|(_, reply)| reply));
        if !self.settling.is_empty() && !scheduler.has_attempts() {
            replies.append(&mut self.settling);
        }
        if self.facts.is_new {
            let has_started = effects.iter().any(|effect| matches!(effect, Effect::Start(_)));
            restore::follow_as_new(
                &self.shared,
                &self.facts,
                scheduler.has_jobs(),
                has_enqueued || has_started,
            );
        }
        drop(scheduler);
        // A caller may have left.
        replies.into_iter().for_each(|reply| _ = reply.send(()));
        effects.into_iter().for_each(|effect| self.carry_out(effect));
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::Work(work) => {
                let shared = self.shared.clone();
                let replica = self.replica.clone();
                let worked = async move {
                    // The work may enqueue an occurrence.
                    scope::checked(&shared).await;
                    effects::work(replica, work).await
                };
                self.running.push(worked.boxed());
            }
            Effect::Start(attempt) => self.start_attempt(attempt),
            Effect::Confirm(need, batches) => {
                let replica = self.replica.clone();
                let bus = self.shared.bus.clone();
                self.running
                    .push(effects::confirm(replica, bus, self.host.clone(), need, batches).map(Some).boxed());
            }
            Effect::CatchUp => {
                let host = self.host.clone();
                let synced = async move { host.sync_with_majority(VersionVector::new()).await };
                self.running.push(synced.map(Event::CaughtUp).map(Some).boxed());
            }
            Effect::CatchUpWithPeers => {
                let caught_up = effects::catch_up_with_peers(self.shared.clone(), self.host.clone());
                self.running.push(caught_up.map(Some).boxed());
            }
            Effect::Announce(announcement) => self.shared.bus.extend_facts(announcement.encode()),
            Effect::Report(report) => self.report(report),
        }
    }

    fn start_attempt(&self, attempt: Attempt) {
        let shared = self.shared.clone();
        let ended = move |attempt, outcome| shared.call(Call::Event(Event::Ended(attempt, outcome)));
        // The lock is held until the attempt is tracked, so that a version that drains knows all its attempts.
        match self.shared.versions.lock().get(&*attempt.name.queue.module) {
            Some(version) => version.clone().start(attempt, ended),
            None => ended(attempt, Outcome::Interrupted),
        }
    }

    fn report(&mut self, report: Report) {
        match report {
            // The runtime logs the failures that it sees.
            Report::Failed { error, .. } if error != LOST_ATTEMPT => {}
            Report::Failed { name, id, attempts, error } => {
                let module = &*name.queue.module;
                let queue = &*name.queue.queue;
                tracing::warn!(module, queue, %id, attempt = attempts, error, "a job failed and will not run again; see `numax jobs`");
            }
            Report::Takeover(name, home) => {
                let module = &*name.module;
                let queue = &*name.queue;
                tracing::info!(module, queue, node = %home.short(), "taking over the due jobs of a node that cannot run them");
            }
            Report::Storage(error) => {
                if let Some(times) = self.storage_warnings.due(Instant::now()) {
                    tracing::warn!(
                        times,
                        error,
                        "cannot read or write the rows of jobs; the node keeps trying"
                    );
                }
            }
        }
    }
}
