//! Gives the scheduler of each simulated node its facts, and carries out its effects, as a node's driver does.

use super::guests::MODULE;
use crate::node::Asker;
use crate::what::What;
use crate::workers::{Commit, JobWork, Planted, Wait, Worker};
use crate::world::World;
use numax_cluster::CopyRequest;
use numax_crdt::{Dot, VersionVector};
use numax_jobs::{Announcement, Changes, Config, Effect, Event, Facts, Need, Now, Report, Scheduler, WRITER};
use numax_replica::{Applied, Draft, Health, LocalBatch, Request};
use rand::Rng;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The waits of jobs have the numbers above this, which the other waits for copies and voters never reach.
const FIRST_WAIT: u64 = 1 << 48;

const COPIES_TIMEOUT_MS: u64 = 5_000;
const PEERS_TIMEOUT_MS: u64 = 60_000;

/// How often a node reads its facts and the wall clock, usually and while it catches up. In milliseconds.
const TICK_MS: u64 = 500;
const CATCH_UP_TICK_MS: u64 = 50;

/// How long a node that has joined waits for its peers' announcements, in milliseconds.
const ANNOUNCEMENT_MS: u64 = 2_000;

impl World<'_> {
    pub(crate) fn start_jobs(&mut self, node: usize) {
        let Some(core) = self.core(node).filter(|_| !self.workers.machines.is_empty()) else { return };
        let durable = core.vector();
        let now = self.clocks(node);
        let replacements = core.reader().moment().replacements;
        let is_joining = durable.is_empty();
        self.workers.history.note_change(self.now);
        if !is_joining {
            self.step(node, numax_cluster::Event::TrackCatchUp);
        }
        let facts = self.read_facts(node, is_joining);
        let (Some(host), Some(machine)) = (self.nodes.get_mut(node), self.workers.machines.get_mut(node))
        else {
            return;
        };
        let mut config = Config::new(host.id, host.rng.next_u64(), durable);
        if self.workers.planted == Some(Planted::StartBeforeCatchUp) {
            config.catch_up_ms = 0;
        }
        machine.worker = Some(Worker {
            scheduler: Scheduler::new(config, facts.clone(), now),
            facts,
            timer: u64::MAX,
            runs: BTreeMap::new(),
            commits: BTreeMap::new(),
            waits: BTreeMap::new(),
            is_joining,
            joined_at: None,
            witnessed: None,
            refresh_at: 0,
            replacements,
        });
        self.load_module(node);
        self.note_outages();
    }

    pub(super) fn load_module(&mut self, node: usize) {
        self.send_to_jobs(node, Event::Module(MODULE.to_owned(), self.workers.queues.clone()));
    }

    pub(super) fn worker(&mut self, node: usize) -> Option<&mut Worker> {
        self.life_number(node)?;
        self.workers.machines.get_mut(node)?.worker.as_mut()
    }

    pub(super) fn clocks(&self, node: usize) -> Now {
        Now { steady_ms: self.now, wall_ms: self.nodes.get(node).map_or(0, |host| host.wall(self.now)) }
    }

    /// Lets the present process of a node do something in `least_ms` to `most_ms`.
    pub(super) fn job_later(&mut self, node: usize, least_ms: u64, most_ms: u64, work: JobWork) {
        if let Some(life) = self.life_number(node) {
            let at = self.soon(node, least_ms, most_ms);
            self.schedule.put(at, What::Jobs { node, life, work: Box::new(work) });
        }
    }

    /// Events keep their order, as in the driver's channel.
    pub(super) fn send_to_jobs(&mut self, node: usize, event: Event) {
        self.job_later(node, 0, 0, JobWork::Event(event));
    }

    /// Passes on the notices of batches that are durable.
    pub(crate) fn tell_jobs(&mut self, node: usize, notices: &[Arc<Applied>]) {
        if self.worker(node).is_some() {
            let mut changes = Changes::default();
            notices.iter().for_each(|notice| changes.note(notice));
            if !changes.is_empty() {
                self.send_to_jobs(node, Event::Changed(changes));
            }
            self.inspect_jobs(node, notices);
        }
    }

    pub(crate) fn job_work(&mut self, node: usize, work: JobWork) {
        let now = self.now;
        match work {
            JobWork::Event(event) => self.step_jobs(node, event),
            JobWork::Wake => {
                if let Some(worker) = self.worker(node).filter(|worker| worker.timer <= now) {
                    worker.timer = u64::MAX;
                    self.note_outages();
                    self.step_jobs(node, Event::Timer);
                }
            }
            JobWork::Work(work) => self.run_work(node, work),
            JobWork::Confirm(need, batches) => self.confirm(node, need, batches),
            JobWork::AwaitPeers(batches, until) => self.await_peers(node, batches, until),
            JobWork::Return(run) => self.end_handler(node, run),
            JobWork::Finish(run, attempt) => self.finish_separately(node, run, attempt),
        }
        // A read may have been the storage operation at which the process was to end.
        self.died(node);
    }

    fn read_facts(&mut self, node: usize, is_joining: bool) -> Facts {
        let now = self.now;
        let majority = self.process(node).and_then(|process| process.protocol.claims().reaches_majority(now));
        let Some(life) = self.nodes.get(node).and_then(|host| host.life.as_ref()) else {
            return Facts::default();
        };
        let living = life.cluster.membership().members().filter(|(_, member)| member.state().lives());
        let peers =
            living.filter_map(|(id, member)| Some((id, Announcement::decode(member.profile().facts())?)));
        let is_full = life.store.core.flush_failure().is_some();
        Facts {
            peers: peers.collect(),
            is_behind: is_joining || life.cluster.is_catching_up(),
            majority,
            cannot_write: is_joining || is_full || life.store.core.health() != Health::Ok,
            is_restored: self.workers.machines.get(node).is_some_and(|machine| machine.is_restored),
            is_new: false,
        }
    }

    /// A node that began empty has fetched the data of its first peer, or has found none.
    pub(crate) fn joined(&mut self, node: usize) {
        let now = self.now;
        self.worker(node).into_iter().for_each(|worker| worker.joined_at = Some(now));
    }

    /// Pauses a node that has joined restored nodes, and ends a pause once the node has what a witness had.
    fn follow_peers(&mut self, node: usize, facts: &Facts) {
        let Some(life) = self.nodes.get(node).and_then(|host| host.life.as_ref()) else { return };
        let own = life.store.core.rows_vector().clone();
        let has_heard_all = (1..=facts.peers.len()).contains(&life.cluster.membership().count_living());
        let is_witness = |peer: &usize| {
            let id = self.nodes.get(*peer).map(|host| host.id);
            !self.net.is_cut((node, *peer)) && facts.witnesses(true).any(|witness| Some(witness) == id)
        };
        let mut linked = self.net.links_of(node).into_iter().filter_map(|it| self.net.other_end(it, node));
        let witnessed = linked.find(is_witness).and_then(|peer| Some(self.core(peer)?.vector()));
        let Some(machine) = self.workers.machines.get_mut(node) else { return };
        let Some(worker) = &mut machine.worker else { return };
        let has_waited = |since: u64| own.is_empty() || has_heard_all || since + ANNOUNCEMENT_MS <= self.now;
        if worker.is_joining && worker.joined_at.is_some_and(has_waited) {
            machine.is_restored |= facts.has_only_restored_peers();
            worker.is_joining = false;
        }
        if worker.witnessed.take_if(|target| own.covers_vector(target)).is_some() {
            machine.is_restored = false;
        }
        let is_waiting = machine.is_restored && !worker.is_joining;
        worker.witnessed = witnessed.filter(|_| is_waiting).map(|it| worker.witnessed.take().unwrap_or(it));
    }

    /// The events that tell the scheduler of new facts, and of rows that have changed without a notice.
    fn refresh(&mut self, node: usize) -> Vec<Event> {
        let now = self.now;
        let Some(was_joining) = self.worker(node).filter(|it| it.refresh_at <= now).map(|it| it.is_joining)
        else {
            return Vec::new();
        };
        let facts = self.read_facts(node, was_joining);
        self.follow_peers(node, &facts);
        let is_joining = self.worker(node).is_some_and(|worker| worker.is_joining);
        let facts = self.read_facts(node, is_joining);
        let replacements = self.core(node).map_or(0, |core| core.reader().moment().replacements);
        let Some(worker) = self.worker(node) else { return Vec::new() };
        worker.refresh_at = now + if facts.is_behind { CATCH_UP_TICK_MS } else { TICK_MS };
        let mut events = Vec::from_iter((worker.facts != facts).then(|| Event::Facts(facts.clone())));
        worker.facts = facts;
        if std::mem::replace(&mut worker.replacements, replacements) != replacements {
            let mut changes = Changes::default();
            changes.note_gap();
            events.push(Event::Changed(changes));
        }
        events
    }

    fn step_jobs(&mut self, node: usize, event: Event) {
        let refreshed = self.refresh(node);
        let (now, Some(worker)) = (self.clocks(node), self.worker(node)) else { return };
        let effects = worker.scheduler.step_all(now, refreshed.into_iter().chain([event]));
        let wake = worker.scheduler.wake().min(worker.refresh_at).max(now.steady_ms);
        if wake < worker.timer {
            worker.timer = wake;
            self.job_later(node, wake - now.steady_ms, wake - now.steady_ms, JobWork::Wake);
        }
        for effect in effects {
            match effect {
                Effect::Work(work) => self.job_later(node, 0, 3, JobWork::Work(work)),
                Effect::Start(attempt) => self.start_handler(node, attempt),
                Effect::Confirm(need, batches) => self.job_later(node, 0, 3, JobWork::Confirm(need, batches)),
                Effect::CatchUp => self.ask_voters(node, Wait::CatchUp, VersionVector::new()),
                Effect::CatchUpWithPeers => self.catch_up_with_peers(node),
                Effect::Announce(own) => self.step(node, numax_cluster::Event::Facts(own.encode())),
                Effect::Report(Report::Failed { .. }) => self.workers.counts.failed += 1,
                Effect::Report(Report::Takeover(..)) => self.workers.counts.takeovers += 1,
                Effect::Report(Report::Storage(_)) => {}
            }
        }
    }

    fn catch_up_with_peers(&mut self, node: usize) {
        let mut batches = VersionVector::new();
        for peer in (0..self.nodes.len()).filter(|peer| !self.net.is_cut((node, *peer))) {
            self.core(peer).into_iter().for_each(|core| batches.merge(&core.vector()));
        }
        self.await_peers(node, batches, self.now + PEERS_TIMEOUT_MS);
    }

    fn await_peers(&mut self, node: usize, batches: VersionVector, until: u64) {
        if until <= self.now || self.core(node).is_some_and(|core| core.rows_vector().covers_vector(&batches))
        {
            self.send_to_jobs(node, Event::CaughtUpWithPeers);
        } else {
            self.job_later(node, CATCH_UP_TICK_MS, CATCH_UP_TICK_MS, JobWork::AwaitPeers(batches, until));
        }
    }

    fn run_work(&mut self, node: usize, work: numax_jobs::Work) {
        let Some(core) = self.core(node) else { return };
        let mut draft = Draft::new(core.reader(), WRITER);
        draft.load_inline(true);
        let findings = work.run(&mut draft);
        if draft.is_empty() {
            self.job_later(node, 0, 3, JobWork::Event(Event::Worked(findings, Ok(()))));
        } else {
            let number = self.next_turn();
            self.submit(node, number, draft.take(), Commit::Work(findings));
        }
    }

    pub(super) fn next_turn(&mut self) -> u64 {
        self.turns += 1;
        self.turns
    }

    pub(super) fn submit(&mut self, node: usize, number: u64, batch: LocalBatch, commit: Commit) {
        if let Some(worker) = self.worker(node) {
            worker.commits.insert(number, commit);
        }
        self.enqueue(node, Asker::Jobs(number), Request::Commit(batch));
    }

    pub(crate) fn job_turn_committed(
        &mut self,
        node: usize,
        number: u64,
        result: Result<Option<Dot>, String>,
    ) {
        self.workers.history.committed(number, result.clone().unwrap_or_default());
        match self.worker(node).and_then(|worker| worker.commits.remove(&number)) {
            Some(Commit::Work(findings)) => {
                self.send_to_jobs(node, Event::Worked(findings, result.map(drop)))
            }
            Some(Commit::LastTurn(run, attempt, outcome)) => {
                self.last_turn_committed(node, (run, attempt), result.map(|_| outcome), number);
            }
            // The response waits until the batch is durable, as that of any turn does.
            Some(Commit::Request) => {
                if let (Ok(batch), Some(life)) =
                    (result, self.nodes.get_mut(node).and_then(|it| it.life.as_mut()))
                {
                    life.waiting.push_back((life.store.core.position(), batch));
                }
            }
            None => {}
        }
    }

    /// Waits for durability, then for the copies, and then for the majority.
    fn confirm(&mut self, node: usize, need: Need, batches: VersionVector) {
        if self.core(node).is_some_and(|core| core.committed() < core.position()) {
            self.job_later(node, 5, 5, JobWork::Confirm(need, batches));
        } else if need.copies.enough() > 1 {
            let id = self.add_wait(node, Wait::Copies(need, batches.clone()));
            let request = CopyRequest { id, batches, copies: need.copies, timeout_ms: COPIES_TIMEOUT_MS };
            self.step(node, numax_cluster::Event::AwaitCopies(vec![request]));
        } else {
            self.confirm_majority(node, need, batches);
        }
    }

    fn confirm_majority(&mut self, node: usize, need: Need, batches: VersionVector) {
        if need.majority {
            self.ask_voters(node, Wait::Majority(need), batches);
        } else {
            self.send_to_jobs(node, Event::Confirmed(need, true));
        }
    }

    fn ask_voters(&mut self, node: usize, wait: Wait, batches: VersionVector) {
        let call = self.add_wait(node, wait);
        self.step_locks(node, numax_locks::Event::Vote(numax_claims::Event::Sync(call, batches)));
    }

    fn add_wait(&mut self, node: usize, wait: Wait) -> u64 {
        let number = FIRST_WAIT + self.next_turn();
        if let Some(worker) = self.worker(node) {
            worker.waits.insert(number, wait);
        }
        number
    }

    /// A wait has ended with so many copies, or with or without the voters' answer. Returns false if it is not one of jobs.
    pub(crate) fn job_wait_ended(
        &mut self,
        node: usize,
        number: u64,
        copies: usize,
        is_synced: bool,
    ) -> bool {
        match self.worker(node).and_then(|worker| worker.waits.remove(&number)) {
            Some(Wait::Copies(need, batches)) if copies >= need.copies.enough() => {
                self.confirm_majority(node, need, batches)
            }
            Some(Wait::Copies(need, _) | Wait::Majority(need)) => {
                self.send_to_jobs(node, Event::Confirmed(need, is_synced));
            }
            Some(Wait::CatchUp) => self.send_to_jobs(node, Event::CaughtUp(is_synced)),
            None => return false,
        }
        true
    }
}
