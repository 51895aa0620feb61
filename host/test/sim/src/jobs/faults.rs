//! The faults that concern jobs in particular, and the checks at the end of a run.

use super::guests::work_queue;
use super::stories::SCHEDULED;
use crate::families::all_pages;
use crate::oracle::TURNS;
use crate::plan::Step;
use crate::workers::Commit;
use crate::world::World;
use numax_claims::VoterList;
use numax_crdt::{Key, Kind};
use numax_jobs::{JobName, State, Stored, is_job_key};
use std::collections::BTreeSet;

/// The skew of all clocks after the faults, in milliseconds. It is ahead of any skew before, so every job becomes due in time.
const LAST_SKEW_MS: i64 = 5 * 3_600_000;

impl World<'_> {
    /// Notes if running nodes may not hear of each other's batches now. One node that is down is no outage.
    pub(super) fn note_outages(&mut self) {
        let hosts = || self.nodes.iter().enumerate().filter(|(_, host)| !host.gone);
        let is_troubled = hosts().any(|(node, host)| {
            host.paused.is_some()
                || host.bad_disk
                || host.sync_delay(self.now) > 0
                || self.holders.retired.contains(&node)
                || (0..node).any(|other| self.net.is_cut((node, other)))
        });
        if is_troubled || hosts().filter(|(_, host)| host.life.is_none()).count() > 1 {
            self.workers.history.note_outage(self.now);
        }
    }

    /// Restores a node's snapshot, or gives it an empty disk.
    pub(super) fn replace_job_disk(&mut self, node: usize, from_snapshot: bool) {
        let from_snapshot = from_snapshot && self.nodes.get(node).is_some_and(|host| host.copy.is_some());
        self.take(&if from_snapshot { Step::Restore { node } } else { Step::Wipe { node } });
        self.workers
            .machines
            .get_mut(node)
            .into_iter()
            .for_each(|machine| machine.is_restored = from_snapshot);
    }

    pub(super) fn pause_queue(&mut self, node: usize, is_paused: bool) {
        self.system_turn(node, Commit::Request, |draft| {
            numax_jobs::set_paused(draft, &work_queue(), is_paused)
        });
    }

    /// Ends the faults. Checks that all jobs end, that none is lost, that the schedule goes on, and that no row remains.
    pub(super) fn check_jobs_recover(&mut self, voters: &VoterList) {
        let members = self.members();
        self.holders.retired.clone().into_iter().for_each(|node| self.take(&Step::Leave { node }));
        for &node in &members {
            if self.core(node).is_some_and(|core| core.flush_failure().is_some()) {
                self.restart(node, 100);
            }
            self.take(&Step::Room { node });
        }
        self.end_faults(voters);
        self.wait_until(200, |world| world.agree());
        self.nodes.iter_mut().for_each(|host| host.skew = LAST_SKEW_MS);
        self.workers.is_calm = false;
        let Some(&operator) = members.first() else { return };
        if members.iter().all(|node| self.workers.machines.get(*node).is_some_and(|it| it.is_restored)) {
            self.workers
                .machines
                .get_mut(operator)
                .into_iter()
                .for_each(|machine| machine.is_restored = false);
        }
        self.pause_queue(operator, false);
        self.drain("after the faults", operator, |name| name.queue == work_queue());
        self.check_none_lost(operator);
        self.check_schedule_goes_on();
        self.workers.queues.values_mut().for_each(|queue| queue.schedule = None);
        members.iter().for_each(|node| self.load_module(*node));
        self.drain("without the schedule", operator, |_| true);
        for node in members {
            if self.with_draft(node, |_, draft| numax_jobs::has_rows(draft)) != Ok(false) {
                self.oracle.violation("progress", format!("node {node} keeps a row of a job or a pause"));
            }
        }
    }

    /// The keys of jobs on a node, including those that have only leftovers.
    pub(super) fn stored_jobs(&self, node: usize) -> Vec<(JobName, Option<Stored>)> {
        let jobs = self.with_draft(node, |_, draft| {
            let keys = draft
                .as_system(|it| all_pages(it, |it, range| it.keys_with_reserved(Kind::Map, range, 256)))?;
            let keys = keys.iter().filter(|key| is_job_key(key));
            let names = keys.filter_map(|key| JobName::stored_in(Kind::Map, key));
            names.map(|name| Ok((name.clone(), Stored::read(draft, &name)?))).collect()
        });
        jobs.unwrap_or_default()
    }

    /// Waits until the nodes agree and have no key of these jobs. The operator retries those that have failed.
    fn drain(&mut self, when: &str, operator: usize, is_meant: impl Fn(&JobName) -> bool) {
        let left = |world: &Self| {
            Vec::from_iter(world.stored_jobs(operator).into_iter().filter(|it| is_meant(&it.0)))
        };
        let mut is_drained = |world: &mut Self| {
            let jobs = left(world);
            let id = world.nodes.get(operator).map(|it| it.id);
            let now_ms = world.clocks(operator).wall_ms;
            for (name, stored) in &jobs {
                if stored.as_ref().is_some_and(|stored| stored.progress.state == State::Failed) {
                    world.system_turn(operator, Commit::Request, |draft| {
                        numax_jobs::retry(draft, name, id.unwrap_or_default(), now_ms).map(drop)
                    });
                }
            }
            let is_idle = |node: usize| {
                world
                    .workers
                    .machines
                    .get(node)
                    .and_then(|it| it.worker.as_ref())
                    .is_some_and(|it| it.runs.is_empty())
            };
            jobs.is_empty() && world.agree() && world.members().into_iter().all(is_idle)
        };
        if !self.wait_until(500, &mut is_drained) && self.oracle.violations.is_empty() {
            let jobs = left(self);
            let nodes = self.disagreement();
            let facts =
                Vec::from_iter(self.workers.machines.iter().flat_map(|it| &it.worker).map(|worker| {
                    let status = worker.scheduler.status();
                    (status.is_behind, status.is_restored, worker.facts.majority, worker.facts.peers.len())
                }));
            let detail = format!(
                "{when}, {} jobs remain, such as {:?}; behind, restored, majority, peers: {facts:?}; {nodes}",
                jobs.len(),
                jobs.first()
            );
            self.oracle.violation("progress", detail);
        }
    }

    fn check_none_lost(&mut self, node: usize) {
        let key = Key::new(TURNS).unwrap_or(Key::EMPTY);
        let turns =
            self.with_draft(node, |_, it| all_pages(it, |it, range| it.set_elements(&key, range, 1_000)));
        let number = |turn: &bytes::Bytes| std::str::from_utf8(turn).ok()?.parse().ok();
        let kept = turns.map(|turns| BTreeSet::from_iter(turns.iter().filter_map(number)));
        if let Err(detail) = kept.and_then(|kept| self.workers.history.check_none_lost(&kept)) {
            self.oracle.violation("jobs", detail);
        }
    }

    fn check_schedule_goes_on(&mut self) {
        let now_ms = self.clocks(0).wall_ms;
        let has_run = |world: &mut Self| world.workers.occurrences.iter().any(|time| *time > now_ms);
        if self.workers.queues.contains_key(SCHEDULED) && !self.wait_until(500, has_run) {
            self.oracle.violation("progress", "the schedule has stopped after the faults".to_owned());
        }
    }
}
