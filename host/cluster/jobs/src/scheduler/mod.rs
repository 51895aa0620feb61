//! The scheduler of one node.
//!
//! It scans the jobs once, and then reads a job after each change. At most one piece of work runs at a time, and takes in
//! everything that came up during the previous one. So a busy node commits many attempts in one batch, and an idle one waits for nothing.

mod catch_up;
mod confirmations;
mod distant;
mod index;
mod queue;
mod results;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use numax_crdt::{NodeId, Range, mix};

use crate::announcement::Announcement;
use crate::attempt::{Attempt, Outcome};
use crate::config::{Config, Need, QueueConfig};
use crate::event::{Effect, Event, Facts, Now};
use crate::homes::Homes;
use crate::names::{JOBS, JobId, JobName, QueueName, below};
use crate::rows::State;
use crate::status::{QueueStatus, Status};
use crate::work::{Task, Work};
use catch_up::CatchUp;
use confirmations::Confirmations;
use queue::{Plan, Queue};

/// The pause after a commit, a confirmation or a catch-up has failed.
const RETRY_MS: u64 = 1000;

/// The most tasks of each kind in one piece of work. It keeps the batch within its limits, also with the largest payloads.
const MAX_TASKS: usize = 256;

/// Decides which jobs this node runs, and when.
#[derive(Debug)]
pub struct Scheduler {
    config: Config,
    now: Now,
    facts: Facts,
    queues: BTreeMap<QueueName, Queue>,
    /// The modules that run on this node.
    modules: BTreeSet<String>,
    catch_up: CatchUp,
    confirmations: Confirmations,
    /// The queues that this node announces.
    announced: Vec<QueueName>,
    announcement: Option<Announcement>,
    /// Whether the queues' homes must be worked out again.
    has_stale_homes: bool,
    /// The jobs that have changed, each with whether it is fresh.
    unread: VecDeque<(JobName, bool)>,
    unread_pauses: BTreeSet<QueueName>,
    /// The keys with leftovers.
    untidy: BTreeSet<JobName>,
    /// The attempts whose end is not stored yet.
    ended: VecDeque<(Attempt, Outcome)>,
    /// The keys that the running scan has yet to read.
    scan: Option<Range>,
    /// When the next scan may begin.
    scan_at: u64,
    /// Whether a scan has ended.
    is_loaded: bool,
    is_working: bool,
    /// When work may write again after a failed commit.
    write_at: u64,
    random: u64,
    wake: u64,
    effects: Vec<Effect>,
}

impl Scheduler {
    /// A scheduler without queues. Its first step begins the scan.
    #[must_use]
    pub fn new(config: Config, facts: Facts, now: Now) -> Self {
        let mut confirmations = Confirmations::default();
        confirmations.add(Need::DURABLE, &config.durable);
        Self {
            catch_up: CatchUp::new(now.steady_ms + config.catch_up_ms),
            random: mix(config.seed),
            config,
            now,
            facts,
            queues: BTreeMap::new(),
            modules: BTreeSet::new(),
            confirmations,
            announced: Vec::new(),
            announcement: None,
            has_stale_homes: true,
            unread: VecDeque::new(),
            unread_pauses: BTreeSet::new(),
            untidy: BTreeSet::new(),
            ended: VecDeque::new(),
            scan: None,
            scan_at: 0,
            is_loaded: false,
            is_working: false,
            write_at: 0,
            wake: 0,
            effects: Vec::new(),
        }
    }

    /// Takes an event, and returns what is to be done.
    pub fn step(&mut self, now: Now, event: Event) -> Vec<Effect> {
        self.step_all(now, [event])
    }

    /// Takes several events before it decides, so that one piece of work serves them all.
    pub fn step_all(&mut self, now: Now, events: impl IntoIterator<Item = Event>) -> Vec<Effect> {
        self.now = now;
        events.into_iter().for_each(|event| self.take(event));
        self.wake = self.catch_up.advance(&self.facts, now.steady_ms, &mut self.effects);
        self.wake = self.wake.min(self.confirmations.advance(now.steady_ms, &mut self.effects));
        self.announce();
        if !self.is_working {
            self.plan();
        }
        std::mem::take(&mut self.effects)
    }

    /// When [`Event::Timer`] is wanted, on the steady clock; `u64::MAX` for never. It may change with every step.
    #[must_use]
    pub fn wake(&self) -> u64 {
        self.wake
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::Timer => {}
            Event::Facts(facts) => {
                let loses_majority = facts.majority == Some(false) && self.facts.majority != Some(false);
                if (loses_majority && !self.is_behind()) || (facts.cannot_write && !self.facts.cannot_write) {
                    self.queues.values_mut().for_each(|queue| queue.index.age());
                    self.unread.iter_mut().for_each(|(_, is_fresh)| *is_fresh = false);
                }
                self.catch_up.note(&facts);
                self.has_stale_homes |= self.facts.peers != facts.peers;
                self.facts = facts;
            }
            Event::Module(module, queues) => {
                self.declare(&module, queues);
                self.modules.insert(module);
            }
            Event::Stopped(module) => {
                self.declare(&module, BTreeMap::new());
                self.modules.remove(&module);
            }
            Event::Changed(changes) => {
                let is_behind = self.is_behind();
                self.unread.extend(
                    changes.jobs.into_iter().map(|(name, is_new_here)| (name, is_new_here && is_behind)),
                );
                self.unread_pauses.extend(changes.pauses);
                self.confirmations.add(Need::DURABLE, &changes.durable);
                if changes.needs_scan {
                    self.scan_at = 0;
                }
            }
            Event::Worked(findings, committed) => self.worked(findings, committed),
            Event::Confirmed(need, has_succeeded) => {
                self.confirmations.ended(need, has_succeeded, self.now.steady_ms);
                let has_need = |queue: &&mut Queue| {
                    queue.config.as_ref().is_some_and(|config| config.copies == need.copies)
                };
                let queues = self.queues.values_mut().filter(has_need).filter(|_| has_succeeded);
                queues.for_each(|queue| queue.index.unpark(need.majority));
            }
            Event::CaughtUp(has_succeeded) => self.catch_up.ended(has_succeeded, self.now.steady_ms),
            Event::CaughtUpWithPeers => self.catch_up.ended_with_peers(),
            Event::Ended(attempt, outcome) => {
                let Queue { running, attempts, counters, .. } = self.queue(&attempt.name.queue);
                *running = running.saturating_sub(1);
                match outcome {
                    Outcome::Done => counters.done += 1,
                    Outcome::Later => counters.later += 1,
                    Outcome::Retry(_) if attempt.number < *attempts => counters.retried += 1,
                    Outcome::Retry(_) | Outcome::Fail(_) => counters.gave_up += 1,
                    Outcome::Interrupted => {}
                }
                self.ended.push_back((attempt, outcome));
            }
        }
    }

    fn queue(&mut self, name: &QueueName) -> &mut Queue {
        self.queues.entry(name.clone()).or_insert_with(|| {
            self.has_stale_homes = true;
            Queue::default()
        })
    }

    fn declare(&mut self, module: &str, queues: BTreeMap<String, QueueConfig>) {
        for (_, queue) in self.queues.iter_mut().filter(|(name, _)| *name.module == *module) {
            queue.config = None;
            queue.missing.clear();
            // The new version may need fewer copies.
            [false, true].into_iter().for_each(|majority| queue.index.unpark(majority));
        }
        for (name, config) in queues {
            let queue = self.queue(&QueueName::new(module, &name));
            (queue.attempts, queue.check_at) = (config.attempts, 0);
            queue.config = Some(Arc::new(config));
        }
        self.queues.retain(|_, queue| !queue.is_unused());
    }

    fn is_behind(&self) -> bool {
        self.catch_up.is_behind(&self.facts)
    }

    /// Announces what has changed. A dropped queue stays announced until its attempts end, so that nobody takes them over.
    fn announce(&mut self) {
        let queues = self.queues.iter().filter(|(_, queue)| queue.config.is_some() || queue.index.has_busy());
        let queues = queues.map(|(name, _)| name);
        let flags = (self.facts.is_restored, self.facts.cannot_write, self.is_behind(), self.facts.is_new);
        let is_current =
            |own: &Announcement| (own.is_restored, own.cannot_write, own.is_behind, own.is_new) == flags;
        if !self.announcement.as_ref().is_some_and(is_current) || !queues.clone().eq(&self.announced) {
            self.announced = queues.cloned().collect();
            let mut own = Announcement::new(self.config.seed, &self.announced);
            (own.is_restored, own.cannot_write, own.is_behind, own.is_new) = flags;
            self.effects.push(Effect::Announce(own.clone()));
            (self.announcement, self.has_stale_homes) = (Some(own), true);
        }
        if let Some(own) = &self.announcement
            && std::mem::take(&mut self.has_stale_homes)
        {
            for (name, queue) in &mut self.queues {
                queue.homes = Arc::new(Homes::new(name, (&self.config.node, own), &self.facts.peers));
            }
        }
    }

    fn plan(&mut self) {
        let mut work = Work { node: self.config.node, now_ms: self.now.wall_ms, ..Work::default() };
        self.plan_reads(&mut work);
        let is_behind = self.is_behind();
        let may_run = !self.facts.is_held_by_restore() && !self.facts.cannot_write;
        if is_behind || !may_run {
            // What this node knows about the members may be out of date when it returns.
            self.queues.values_mut().for_each(|queue| queue.missing.clear());
        }
        if self.write_at > self.now.steady_ms {
            self.wake = self.wake.min(self.write_at);
        } else {
            self.plan_writes(&mut work, is_behind, may_run);
        }
        if !work.is_empty() {
            self.random = mix(self.random.wrapping_add(1));
            (work.random, work.has_voters) = (self.random, self.facts.majority.is_some());
            work.has_jitter = self.config.has_jitter;
            work.confirmed = self.confirmations.confirmed();
            self.is_working = true;
            self.effects.push(Effect::Work(work));
        }
    }

    fn plan_reads(&mut self, work: &mut Work) {
        if self.scan.is_none() && self.scan_at <= self.now.steady_ms {
            (self.scan, self.scan_at, work.lists_pauses) = (Some(below(JOBS)), u64::MAX, true);
            for (name, queue) in &mut self.queues {
                queue.index.begin_scan();
                self.unread_pauses.extend(queue.is_paused.then(|| name.clone()));
            }
        }
        if self.scan.is_none() {
            self.wake = self.wake.min(self.scan_at);
        }
        work.scan.clone_from(&self.scan);
        work.pauses.extend(std::mem::take(&mut self.unread_pauses));
        let unread = self.unread.drain(..self.unread.len().min(4 * MAX_TASKS));
        work.tasks.extend(unread.map(|(name, is_fresh)| (name, Task::Read { is_fresh })));
    }

    fn plan_writes(&mut self, work: &mut Work, is_behind: bool, may_run: bool) {
        if !self.facts.cannot_write {
            let untidy = std::iter::from_fn(|| self.untidy.pop_first()).take(MAX_TASKS);
            work.tasks.extend(untidy.map(|name| (name, Task::Tidy)));
        }
        for (attempt, outcome) in self.ended.drain(..self.ended.len().min(MAX_TASKS)) {
            let limit = self.queues.get(&attempt.name.queue).map_or(0, |queue| queue.attempts);
            work.tasks.push((attempt.name.clone(), Task::End(Box::new(attempt), outcome, limit)));
        }
        if may_run {
            let Self { config, now, is_loaded, effects, wake, .. } = self;
            let mut plan = Plan {
                config,
                now: *now,
                is_behind,
                is_loaded: *is_loaded,
                budget: MAX_TASKS,
                work,
                effects,
                wake,
            };
            for (name, queue) in &mut self.queues {
                queue.plan(name, &mut plan);
                if queue.config.is_none() && self.modules.contains(&*name.module) {
                    queue.plan_dropped(name, &mut plan);
                }
            }
        }
    }

    /// The first home of a new job with a key. A node that is behind keeps its jobs, because it may not reach the others.
    #[must_use]
    pub fn first_home(&self, name: &JobName) -> NodeId {
        let queue = self.queues.get(&name.queue).filter(|_| !self.is_behind());
        queue.and_then(|queue| queue.homes.first(name.id)).unwrap_or(self.config.node)
    }

    /// How many jobs a module has stored, on all homes.
    #[must_use]
    pub fn stored_jobs(&self, module: &str) -> u64 {
        self.queues
            .iter()
            .filter(|(name, _)| *name.module == *module)
            .map(|(_, queue)| queue.index.len())
            .sum()
    }

    /// Whether any job is stored.
    #[must_use]
    pub fn has_jobs(&self) -> bool {
        self.queues.values().any(|queue| queue.index.len() > 0)
    }

    /// The ids of a queue's jobs after a given one, in order. With a state, only the jobs in it count.
    #[must_use]
    pub fn ids(
        &self,
        queue: &QueueName,
        state: Option<State>,
        after: Option<JobId>,
        limit: usize,
    ) -> Vec<JobId> {
        self.queues.get(queue).map(|queue| queue.index.ids(state, after, limit)).unwrap_or_default()
    }

    /// Whether an attempt runs, or its end is not stored yet.
    #[must_use]
    pub fn has_attempts(&self) -> bool {
        self.queues.values().any(|queue| queue.index.has_busy())
    }

    /// Whether the index includes every change that the scheduler was told of.
    #[must_use]
    pub fn is_up_to_date(&self) -> bool {
        self.is_loaded && !self.is_working
    }

    /// Whether the first scan has ended, so that the counts are complete.
    #[must_use]
    pub fn is_loaded(&self) -> bool {
        self.is_loaded
    }

    /// The jobs of the whole cluster.
    #[must_use]
    pub fn status(&self) -> Status {
        let queues = self.queues.iter().map(|(name, queue)| QueueStatus {
            name: name.clone(),
            config: queue.config.clone(),
            has_runner: queue.config.is_some() || self.facts.peers.values().any(|peer| peer.keeps(name)),
            is_paused: queue.is_paused,
            waiting: queue.index.count(State::Waiting),
            running: queue.index.count(State::Running),
            failed: queue.index.count(State::Failed),
            oldest_due_ms: queue.index.oldest_due_ms(),
            counters: queue.counters,
        });
        Status {
            is_restored: self.facts.is_restored,
            is_behind: self.is_behind(),
            lacks_majority: self.facts.majority == Some(false),
            is_loading: !self.is_loaded,
            queues: queues.collect(),
        }
    }
}
