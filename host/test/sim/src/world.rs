//! The loop: takes what happens next and lets it happen.

use crate::holders::Holders;
use crate::ledger::{Ledger, Messages};
use crate::net::Net;
use crate::node::{Asker, Life, Node, is_held_back};
use crate::oracle::{Oracle, Survives};
use crate::outcome::{Outcome, Stats};
use crate::owners::Owners;
use crate::plan::{Crash, Plan};
use crate::schedule::Schedule;
use crate::trace::Trace;
use crate::what::What;
use crate::workers::Workers;
use bytes::Bytes;
use numax_cluster::Event;
use numax_crdt::{PageRequest, Read, VersionVector};
use numax_replica::{CoreConfig, Durability, Health, Request};
use rand::RngExt;

/// How long after the last fault nodes may take to agree, in simulated milliseconds. Hello timeouts, pulls that were
/// given up and back-off all have to end; some ten rounds should do.
const QUIET_MS: u64 = 120_000;

/// The time for acknowledgements to arrive once they do.
const ACKS_MS: u64 = 20_000;

/// How often all write once more where dots were doubled, before it counts.
const ROUNDS: u64 = 3;

/// How often the first packet of a handshake is sent again: after one second and after three, within its five.
const DIAL_AGAIN: u32 = 2;

/// A run in progress.
pub(crate) struct World<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) config: CoreConfig,
    pub(crate) protocol: numax_cluster::Config,
    pub(crate) now: u64,
    pub(crate) schedule: Schedule<What>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) net: Net,
    pub(crate) oracle: Oracle,
    pub(crate) copies: Ledger,
    pub(crate) messages: Messages,
    pub(crate) owners: Owners,
    pub(crate) holders: Holders,
    pub(crate) workers: Workers,
    pub(crate) trace: Trace,
    pub(crate) stats: Stats,
    /// Faults are over.
    pub(crate) quiet: bool,
    pub(crate) turns: u64,
    /// Those of the network's bytes that told who is there.
    pub(crate) claim_bytes: u64,
    /// Bytes of the most batches that one message brought.
    pub(crate) largest_ingest: usize,
    /// Jobs of datastores now and then take up to a second, so that much happens meanwhile.
    pub(crate) slow_jobs: bool,
    /// A bug: the right to go on under an origin is given away more than once.
    pub(crate) continued_twice: bool,
    /// How often all were asked to write once more, in a run in which dots are doubled.
    rounds: u64,
    done: bool,
    /// Since when all have the same, while acknowledgements are still to come.
    agreed: Option<u64>,
}

impl<'a> World<'a> {
    pub(crate) fn new(plan: &'a Plan, config: CoreConfig, protocol: numax_cluster::Config) -> Self {
        let node = |(index, node)| Node::new(index, node, plan.seed);
        let mut world = Self {
            plan,
            config,
            protocol,
            now: 0,
            schedule: Schedule::default(),
            nodes: plan.nodes.iter().enumerate().map(node).collect(),
            net: Net::new(plan.net.clone(), plan.seed),
            oracle: Oracle::new(plan.nodes.len(), plan.twins),
            copies: Ledger::default(),
            messages: Messages::default(),
            owners: Owners::default(),
            holders: Holders::default(),
            workers: Workers::default(),
            trace: Trace::default(),
            stats: Stats::default(),
            quiet: false,
            turns: 0,
            claim_bytes: 0,
            largest_ingest: 0,
            continued_twice: false,
            slow_jobs: true,
            rounds: 0,
            done: false,
            agreed: None,
        };
        for (node, start) in
            plan.nodes.iter().enumerate().filter_map(|(index, node)| Some((index, node.start?)))
        {
            world.schedule.put(start, What::Start { node });
        }
        for (index, entry) in plan.entries.iter().enumerate() {
            world.schedule.put(entry.at, What::Step(index));
        }
        world.schedule.put(plan.active_ms, What::Quiet);
        world
    }

    /// Lets time pass, unless all agree in the end. Nothing more happens once something is broken.
    pub(crate) fn run_until(&mut self, last: u64) {
        while self.oracle.violations.is_empty()
            && let Some((at, what)) = self.schedule.pop_until(last)
        {
            (self.now, self.oracle.now) = (at, at);
            self.happen(what);
            if self.done {
                return;
            }
        }
        self.now = last;
    }

    /// Runs the whole plan.
    pub(crate) fn run(mut self) -> Outcome {
        self.run_until(self.plan.active_ms);
        self.finish()
    }

    /// Faults are over: runs until all agree, something is broken, or they had their time.
    pub(crate) fn finish(mut self) -> Outcome {
        // Along a ring, each node's transfer has to end before the next one's begins.
        let quiet = QUIET_MS * self.plan.slower * if self.plan.has_oversized_batches() { 2 } else { 1 };
        self.run_until(self.now + quiet);
        if !self.done && self.oracle.violations.is_empty() {
            let state = self.disagreement();
            self.oracle.violation("convergence", format!("after {quiet} ms without faults: {state}"));
        }
        if self.oracle.violations.is_empty() {
            self.inspect_all();
        }
        self.stats.simulated_ms = self.oracle.now;
        self.stats.net_faults = self.net.hurt;
        self.trace.note((self.stats.turns, self.stats.frames, self.oracle.violations.len()));
        Outcome {
            seed: self.plan.seed,
            trace: self.trace.hash(),
            events: self.trace.events(),
            stats: self.stats,
            violations: self.oracle.violations,
        }
    }

    pub(crate) fn happen(&mut self, what: What) {
        let turn =
            |index: &usize| self.plan.entries.get(*index).filter(|entry| entry.step.is_turn())?.step.node();
        let node = match &what {
            What::Frame { node, .. } => Some(*node),
            What::Step(index) => turn(index),
            other => match other.process() {
                Some((node, life)) if !self.alive(node, life) => return,
                process => process.map(|(node, _)| node),
            },
        };
        if let Some(waiting) = node.and_then(|node| self.nodes.get_mut(node)?.paused.as_mut()) {
            return waiting.push(what);
        }
        match what {
            What::Dial { node, life, to, expected, tries } => {
                if !self.dial((node, to), expected) && tries < DIAL_AGAIN {
                    let again = What::Dial { node, life, to, expected, tries: tries + 1 };
                    self.schedule.put(self.now + (1_000 << tries), again);
                }
            }
            What::LinkUp { node, life, link, peer, dialed } => {
                // A connection that broke during its handshake never was a link.
                if self.net.other_end(link, node).is_none() {
                    return;
                }
                let Some(peer) = self.nodes.get(peer).map(|peer| peer.id) else { return };
                // The transport ends what is left of the link before, when the peer is back.
                let before = self.life(node, life).map(|life| life.cluster.peers()).unwrap_or_default();
                for old in before.into_iter().filter(|old| old.node == peer) {
                    if self.net.other_end(old.link, node).is_none() {
                        self.step(node, Event::LinkDown { link: old.link });
                    }
                }
                self.step(node, Event::LinkUp { link, peer, dialed });
            }
            What::LinkDown { node, link, .. } => self.step(node, Event::LinkDown { link }),
            What::Backlog { node, life } => self.backlog(node, life),
            What::Frame { node, link, frame } => self.frame(node, link, frame),
            What::Timer { node, life } => {
                let now = self.now;
                if let Some(life) = self.life(node, life).filter(|life| life.timer <= now) {
                    life.timer = u64::MAX;
                    self.step(node, Event::Timer);
                }
            }
            What::Submit { node, turn, batch, .. } => {
                self.enqueue(node, Asker::Turn(turn), Request::Commit(batch));
            }
            What::Again { node, calls, trap, .. } if !self.quiet => self.turn(node, &calls, trap),
            What::Again { .. } => {}
            What::Commit { node, life } => self.commit(node, life),
            What::Task { node, life, task } => self.task(node, life, task),
            What::Job { node, life, id } => self.job(node, life, id),
            What::Start { node } => self.start(node),
            What::Resume { node, life } => self.resume(node, life),
            What::Silent { node, life } => {
                if self.alive(node, life) && self.nodes.get(node).is_some_and(|node| node.paused.is_some()) {
                    self.cut_all(node, None);
                }
            }
            What::Look { node, life } => self.look(node, life),
            What::Claims { node, work, .. } => self.claim_work(node, *work),
            What::Locks { node, work, .. } => self.lock_work(node, *work),
            What::Jobs { node, work, .. } => self.job_work(node, *work),
            What::Step(index) => {
                let plan = self.plan;
                if let Some(entry) = plan.entries.get(index).filter(|_| !self.quiet) {
                    self.take(&entry.step);
                }
            }
            What::Quiet => self.calm_down(),
            What::Check => self.check(),
        }
    }

    /// The process of a node, if it is still this one.
    pub(crate) fn life(&mut self, node: usize, number: u64) -> Option<&mut Life> {
        self.nodes.get_mut(node)?.life.as_mut().filter(|life| life.number == number)
    }

    /// The processes that run.
    pub(crate) fn lives(&self) -> impl Iterator<Item = &Life> {
        self.nodes.iter().filter_map(|node| node.life.as_ref())
    }

    pub(crate) fn alive(&mut self, node: usize, number: u64) -> bool {
        self.life(node, number).is_some()
    }

    /// The number of a node's process, if one runs.
    pub(crate) fn life_number(&self, node: usize) -> Option<u64> {
        self.nodes.get(node)?.life.as_ref().map(|life| life.number)
    }

    /// A time some milliseconds from now, as a node chooses.
    pub(crate) fn soon(&mut self, node: usize, least: u64, most: u64) -> u64 {
        self.now + self.nodes.get_mut(node).map_or(most, |node| node.rng.random_range(least..=most))
    }

    fn start(&mut self, node: usize) {
        let now = self.now;
        let continued_twice = self.continued_twice;
        let Some(machine) = self.nodes.get_mut(node) else { return };
        if machine.life.is_some() || machine.gone {
            return;
        }
        if machine.must_repair {
            machine.storage.make_rows_anew();
        }
        let right = if continued_twice { machine.right } else { machine.right.take() };
        let config = CoreConfig { node: machine.id, ..self.config.clone() };
        match machine.start(config, self.protocol.clone(), now, right) {
            Ok(()) => {}
            Err(_) if machine.storage.faults.power_lost() => return self.crashed(node),
            // A disk that fails may fail now, too; it is not broken for good.
            Err(_) if std::mem::take(&mut machine.bad_disk) => {
                machine.storage.faults.set_plan(numax_store::FaultPlan::default());
                return self.schedule.put(now + 500, What::Start { node });
            }
            Err(error) if machine.storage.damaged => return self.mend(node, &error),
            Err(error) => {
                return self
                    .oracle
                    .violation("reopen", format!("node {node} cannot open its datastore: {error}"));
            }
        }
        let Some(life) = &mut machine.life else { return };
        let transfer = life.store.core.transfer_state();
        let number = life.number;
        let vector = life.store.core.rows_vector().clone();
        let told = life.store.core.vector();
        self.stats.starts += 1;
        self.trace.note((self.now, "start", node, number, vector.digest()));
        self.inspect_start(node, &vector);
        self.start_claims(node);
        self.start_locks(node);
        self.step(node, Event::Start { vector: told, transfer, has_peers: true });
        self.start_jobs(node);
        self.step(node, Event::Contacts(self.plan.contacts(node).map(|other| other.to_string()).collect()));
        let look = self.soon(node, 1, 3_000);
        self.schedule.put(look, What::Look { node, life: number });
    }

    /// Ends a node's process now, or notes that its storage just did.
    pub(crate) fn crash(&mut self, node: usize, how: Crash, down: u64) {
        let Some(machine) = self.nodes.get_mut(node) else { return };
        let ran = machine.life.is_some();
        self.stats.crashes += 1;
        self.trace.note((self.now, "crash", node, matches!(how, Crash::Process)));
        machine.crash(how);
        let survives = match how {
            Crash::Power(_) => Survives::Synced,
            Crash::Process if !ran => Survives::AsBefore,
            Crash::Process if self.config.durability == Durability::None => Survives::Synced,
            Crash::Process => Survives::Applied,
        };
        self.oracle.ended(node, survives);
        self.copies.crashed(node, how);
        self.workers.crashed(node, self.now);
        self.cut_all(node, Some(node));
        let at = if self.quiet { self.now + 1 } else { self.now + down };
        self.schedule.put(at, What::Start { node });
    }

    /// The storage of a node has reached its planned end.
    pub(crate) fn crashed(&mut self, node: usize) {
        let doom = self.nodes.get_mut(node).and_then(|machine| machine.doom.take());
        let (how, down) = doom.unwrap_or((Crash::Process, 100));
        self.crash(node, how, down);
    }

    /// Whether a node's storage has just ended; if so, so does its process.
    pub(crate) fn died(&mut self, node: usize) -> bool {
        let dead =
            self.nodes.get(node).is_some_and(|node| node.life.is_some() && node.storage.faults.power_lost());
        if dead {
            self.crashed(node);
        }
        dead
    }

    pub(crate) fn calm_down(&mut self) {
        self.quiet = true;
        self.net.faults = crate::net::NetFaults::default();
        self.heal();
        for node in 0..self.nodes.len() {
            let Some(machine) = self.nodes.get_mut(node) else { continue };
            machine.storage.faults.set_plan(numax_store::FaultPlan::default());
            machine.doom = None;
            machine.slow_sync = (0, 0);
            let runs = machine.life.is_some();
            // An engine whose sync failed takes nothing more until its node is started anew, and says so.
            let sick = |life: &Life| {
                life.store.core.health() != Health::Ok || life.store.core.flush_failure().is_some()
            };
            let sick = machine.life.as_ref().is_some_and(sick);
            let repaired = self.suspect(node);
            if !runs {
                self.schedule.put(self.now + 1, What::Start { node });
            } else if sick && !repaired {
                // A disk that failed is replaced by starting anew.
                self.crash(node, Crash::Process, 1);
            }
        }
        self.count_what_is_there();
        self.look_for_lost_rows();
        self.schedule.put(self.now + 500, What::Check);
    }

    /// Who has lost rows finds out when somebody asks it for state. It gets them from others; if no other node has all that it
    /// had, its operator lets it begin anew.
    fn look_for_lost_rows(&mut self) {
        for node in 0..self.nodes.len() {
            if self.is_hopeless(node) {
                self.begin_anew(node);
                continue;
            }
            let Some(machine) = self.nodes.get(node).filter(|machine| machine.storage.rotten) else {
                continue;
            };
            let Some(life) = machine.life.as_ref().map(|life| life.number) else { continue };
            let from = Bytes::new();
            let vector = VersionVector::default();
            let page =
                PageRequest { from, knows: vector.clone(), needs: vector, abridged: false, max_bytes: 1 };
            // The protocol did not ask, and takes no notice of the answer.
            self.read(node, life, u64::MAX, Read::State(page));
        }
    }

    fn is_hopeless(&self, node: usize) -> bool {
        let good = |machine: &&Node| machine.life.is_some() && !machine.storage.rotten;
        let has = |needs: &VersionVector| {
            let lives = self.nodes.iter().filter(good).filter_map(|machine| machine.life.as_ref());
            lives.into_iter().any(|life| life.store.core.rows_vector().covers_vector(needs))
        };
        let rotten = self.nodes.get(node).filter(|machine| machine.storage.rotten);
        let state = rotten.and_then(|machine| machine.life.as_ref()?.store.core.transfer_state());
        state.is_some_and(|state| !has(&state.needs))
            && self.nodes.iter().all(|machine| machine.life.is_some() || machine.gone)
    }

    /// Notes what all must have in the end.
    pub(crate) fn count_what_is_there(&mut self) {
        let runs: Vec<bool> = self.nodes.iter().map(|node| node.life.is_some()).collect();
        self.oracle.count_what_is_there(&runs);
    }

    fn check(&mut self) {
        self.look_for_lost_rows();
        // What the copies wrote under one name has to be healed before the last round, which must need no healing.
        let is_healing = self.plan.twins && self.rounds == ROUNDS - 1;
        self.done = self.agree() && (!is_healing || self.have_equal_rows());
        if self.done && self.plan.twins && self.rounds < ROUNDS {
            // Whoever finds its origin elsewhere takes another one when it writes. Once all have, nothing is doubled any more.
            self.done = false;
            self.rounds += 1;
            if self.rounds == ROUNDS {
                self.oracle.look_from_now_on();
            }
            // Not equally much: two that write one batch each at the same time might never hear of each other.
            for node in 0..self.nodes.len() {
                (0..=node).for_each(|_| self.turn(node, &[], false));
            }
        }
        self.done = self.done && self.all_is_acknowledged();
        if !self.done {
            self.schedule.put(self.now + 500, What::Check);
        }
    }

    /// Once all have everything, no writer may be held back for long: the protocol's own time-outs would hide nodes that wait for each other.
    /// Copies and messages must work again within the same time.
    fn all_is_acknowledged(&mut self) -> bool {
        let waits = |life: &Life| {
            life.cluster.slowest_peer().is_some_and(|peer| !peer.allowances.is_empty())
                || (self.plan.flow && is_held_back(life))
        };
        let held_back = self.nodes.iter().position(|node| node.life.as_ref().is_some_and(waits));
        let (kind, detail) = if let Some(node) = held_back {
            ("flow", format!("node {node} waits for peers that have all its batches"))
        } else if let Some(node) = self.node_without_copies() {
            ("copies", format!("node {node} gets too few receipts from healthy peers"))
        } else if let Some(node) = self.node_without_listeners() {
            ("messages", format!("the messages of node {node} do not reach all nodes"))
        } else {
            return true;
        };
        if *self.agreed.get_or_insert(self.now) + ACKS_MS * self.plan.slower < self.now {
            self.oracle.violation(kind, detail);
        }
        false
    }
}
