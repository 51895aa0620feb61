//! Chooses what this node does next for one queue.

use std::collections::BTreeMap;
use std::sync::Arc;

use numax_crdt::NodeId;

use super::index::{Index, Lane};
use crate::config::{Config, QueueConfig};
use crate::event::{Effect, Now, Report};
use crate::homes::Homes;
use crate::names::{JobId, QueueName};
use crate::status::Counters;
use crate::work::{Class, Rules, Summary, Task, Work};

/// How often a node checks that a schedule has its next occurrence.
const SCHEDULE_CHECK_MS: u64 = 60_000;

/// How far a clock may have been ahead of the home's when it chose an occurrence. Nodes whose clocks differ by less never
/// replace each other's occurrences.
const MAX_CLOCK_LEAD_MS: u64 = 3 * 3_600_000;

#[derive(Debug, Default)]
pub(super) struct Queue {
    pub index: Index,
    /// Present while a module that runs here declares the queue.
    pub config: Option<Arc<QueueConfig>>,
    pub homes: Arc<Homes>,
    pub is_paused: bool,
    /// The attempts that run, or are about to.
    pub running: u32,
    /// The limit of attempts of the last version, for attempts that outlive it.
    pub attempts: u32,
    pub counters: Counters,
    /// When the schedule is checked next, on the steady clock.
    pub check_at: u64,
    /// The homes that have jobs and do not run the queue.
    pub missing: BTreeMap<NodeId, Missing>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Missing {
    since_ms: u64,
    is_reported: bool,
}

/// One round of choices, for all queues.
pub(super) struct Plan<'a> {
    pub config: &'a Config,
    pub now: Now,
    /// Whether only fresh jobs may start.
    pub is_behind: bool,
    /// Whether the index has all jobs.
    pub is_loaded: bool,
    /// How many more tasks may write.
    pub budget: usize,
    pub work: &'a mut Work,
    pub effects: &'a mut Vec<Effect>,
    /// When there is something to do next, on the steady clock.
    pub wake: &'a mut u64,
}

impl Plan<'_> {
    /// Whether a time on the steady clock has come. If not, the scheduler wakes then.
    fn has_come(&mut self, steady_ms: u64) -> bool {
        if steady_ms > self.now.steady_ms {
            *self.wake = steady_ms.min(*self.wake);
        }
        steady_ms <= self.now.steady_ms
    }

    /// The same for a time on the wall clock.
    fn has_come_by_wall(&mut self, wall_ms: u64) -> bool {
        self.has_come(self.now.steady_ms.saturating_add(wall_ms.saturating_sub(self.now.wall_ms)))
    }
}

impl Queue {
    pub(super) fn is_unused(&self) -> bool {
        self.config.is_none() && !self.is_paused && self.index.len() == 0 && !self.index.has_busy()
    }

    pub(super) fn plan(&mut self, name: &QueueName, plan: &mut Plan<'_>) {
        let Some(config) = self.config.clone() else { return };
        let rules = Rules { config, homes: self.homes.clone() };
        while self.index.next_approach_ms().is_some_and(|at_ms| plan.has_come_by_wall(at_ms)) {
            self.index.approach(plan.now.wall_ms);
        }
        let lanes = self.own_lanes(name, plan);
        while !self.is_paused
            && self.running < rules.config.concurrency
            && plan.budget > 0
            && let Some((id, home)) = self.next_due(&lanes, plan)
        {
            if let Some(missing) = self.missing.get_mut(&home)
                && !std::mem::replace(&mut missing.is_reported, true)
            {
                plan.effects.push(Effect::Report(Report::Takeover(name.clone(), home)));
            }
            self.running += 1;
            self.add(name, id, Task::Begin(home, rules.clone()), plan);
        }
        for (lane, _) in &lanes {
            while plan.budget > 0
                && let Some((failed_ms, id)) = self.index.front(*lane, Class::Failed)
                && plan.has_come_by_wall(failed_ms.saturating_add(rules.config.keep_failed_ms))
                && let Some(job) = self.index.get(id)
            {
                self.add(name, id, Task::Remove(job), plan);
            }
        }
        if plan.is_loaded && !plan.is_behind {
            self.check_schedule(name, rules, &lanes, plan);
        }
    }

    /// For a queue that its running module does not declare. Once no node runs it, the home removes the occurrences that are not due.
    pub(super) fn plan_dropped(&mut self, name: &QueueName, plan: &mut Plan<'_>) {
        if plan.is_behind || !self.homes.is_empty() {
            return;
        }
        for id in Vec::from_iter(self.index.occurrences().keys().copied()) {
            if let Some(job) = self.index.get(id)
                && job.home == plan.config.node
                && job.time_ms > plan.now.wall_ms
                && !self.index.is_busy(id)
            {
                self.add(name, id, Task::Remove(job), plan);
            }
        }
    }

    fn add(&mut self, name: &QueueName, id: JobId, task: Task, plan: &mut Plan<'_>) {
        self.index.set_busy(id, true);
        plan.budget = plan.budget.saturating_sub(1);
        plan.work.tasks.push((name.job(id), task));
    }

    /// The lanes whose jobs this node may run now, each with its home.
    fn own_lanes(&mut self, name: &QueueName, plan: &mut Plan<'_>) -> Vec<(Lane, NodeId)> {
        let node = plan.config.node;
        let mut lanes = vec![(Lane::Fresh, node)];
        if plan.is_behind {
            return lanes;
        }
        let before = std::mem::take(&mut self.missing);
        for (lane, home) in self.index.homes() {
            if home == node {
                lanes.push((lane, home));
            } else if !self.homes.contains(home) {
                let missing = before
                    .get(&home)
                    .copied()
                    .unwrap_or(Missing { since_ms: plan.now.steady_ms, is_reported: false });
                self.missing.insert(home, missing);
                if plan.has_come(missing.since_ms + plan.config.takeover_delay_ms)
                    && self.homes.heir(name, home) == Some(node)
                {
                    lanes.push((lane, home));
                }
            }
        }
        lanes
    }

    /// The job that has been due for longest, and its home. Jobs whose attempt was lost come first.
    fn next_due(&self, lanes: &[(Lane, NodeId)], plan: &mut Plan<'_>) -> Option<(JobId, NodeId)> {
        let classes = [Class::Running, Class::Ready, Class::Delayed];
        let fronts = lanes.iter().flat_map(|lane| classes.map(|class| (*lane, class)));
        let due = fronts.filter_map(|((lane, home), class)| {
            let (time_ms, id) = self.index.front(lane, class)?;
            let is_due = class != Class::Delayed || plan.has_come_by_wall(time_ms);
            is_due.then_some((class != Class::Running, time_ms, id, home))
        });
        due.min().map(|(_, _, id, home)| (id, home))
    }

    /// Drops the occurrences that are not due, if they are of an earlier schedule or were chosen by a clock that was far ahead.
    /// Adds the next one of the present schedule if none waits, or if only later ones wait and this node is the home of one.
    fn check_schedule(
        &mut self,
        name: &QueueName,
        rules: Rules,
        lanes: &[(Lane, NodeId)],
        plan: &mut Plan<'_>,
    ) {
        let schedule = rules.config.schedule.as_ref();
        if (schedule.is_none() && self.index.occurrences().is_empty()) || !plan.has_come(self.check_at) {
            return;
        }
        self.check_at = plan.now.steady_ms + SCHEDULE_CHECK_MS;
        plan.has_come(self.check_at);
        let text = schedule.map(|schedule| schedule.text());
        let latest_ms = schedule.and_then(|it| it.after(plan.now.wall_ms.saturating_add(MAX_CLOCK_LEAD_MS)));
        let next_ms = schedule.and_then(|it| it.after(plan.now.wall_ms));
        let ids = self.index.occurrences().keys();
        let jobs = Vec::from_iter(ids.filter_map(|id| Some((*id, self.index.get(*id)?))));
        let is_current = |job: &Summary| job.schedule == text;
        let is_own = |job: &Summary| lanes.iter().any(|(_, home)| *home == job.home);
        let current = || jobs.iter().map(|(_, job)| job).filter(|job| is_current(job));
        // An overdue occurrence counts too. Otherwise occurrences would pile up in a paused queue.
        let has_next = current().any(|job| next_ms.is_none_or(|next_ms| job.time_ms <= next_ms));
        // Without the next one, all occurrences were chosen by a clock that was ahead. Each of their homes adds the next one.
        // The other nodes do not, because their own clocks may be behind.
        let adds_next = !has_next && (current().next().is_none() || current().any(is_own));
        for (id, job) in jobs {
            // It stays until the next one waits. A node whose clock is still ahead would otherwise add it again.
            let is_too_late = has_next && latest_ms.is_some_and(|latest_ms| job.time_ms > latest_ms);
            if (!is_current(&job) || is_too_late)
                && job.time_ms > plan.now.wall_ms
                && is_own(&job)
                && !self.index.is_busy(id)
            {
                self.add(name, id, Task::Remove(job), plan);
            }
        }
        if text.is_some() && adds_next {
            plan.work.schedules.push((name.clone(), rules));
        }
    }
}
