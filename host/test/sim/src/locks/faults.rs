//! The faults that concern locks in particular, and the checks at the end of a run.

use super::turns::{NAMES, read_counters};
use crate::holders::Guest;
use crate::increments::Increment;
use crate::node::{Node, Storage};
use crate::plan::{Crash, Step};
use crate::what::What;
use crate::world::World;
use numax_claims::VoterList;
use numax_locks::Event;
use numax_replica::CoreConfig;
use std::collections::BTreeSet;

/// How long a node that stops waits for its confirmations, in milliseconds.
const CLOSE_MS: u64 = 1_000;

impl World<'_> {
    /// The nodes that have joined and are not retired.
    pub(crate) fn members(&self) -> Vec<usize> {
        let present = self.nodes.iter().enumerate().filter(|(_, machine)| !machine.gone);
        present.map(|(node, _)| node).filter(|node| !self.holders.retired.contains(node)).collect()
    }

    pub(super) fn wait_until_all_are_known(&mut self) {
        self.wait_until(100, |world| {
            let ids =
                Vec::from_iter(world.members().into_iter().filter_map(|it| Some(world.nodes.get(it)?.id)));
            let known = world.members().into_iter().filter_map(|node| world.holders.machines.get(node));
            known.zip(&ids).all(|(machine, own)| ids.iter().all(|id| id == own || machine.known.contains(id)))
        });
    }

    /// Starts a new node, and waits until all members know it. No recovery can ask a node that only the failed holder has seen.
    pub(crate) fn join(&mut self, node: usize) {
        self.nodes.get_mut(node).into_iter().for_each(|machine| machine.gone = false);
        self.learn_retirements(node, &self.holders.retired.clone());
        self.schedule.put(self.now, What::Start { node });
        self.heal();
        self.wait_until_all_are_known();
    }

    /// An operator retires `node` with a command on the node `at`. A retired node that runs goes on.
    pub(crate) fn retire(&mut self, node: usize, at: usize) {
        self.holders.counts.retired += 1;
        self.holders.retired.insert(node);
        self.learn_retirements(at, &[node].into());
    }

    /// A node refuses turns, and waits for a while until it has released its locks.
    pub(super) fn close_locks(&mut self, node: usize) {
        let deadline = self.now + CLOSE_MS;
        self.send_to_locks(node, Event::Close { reason: "the node stops".to_owned(), deadline });
        self.wait(1);
        self.wait_until(10, |world| {
            world.now > deadline + CLOSE_MS
                || world.process(node).is_none_or(|it| it.protocol.has_released_all())
        });
    }

    pub(super) fn take_snapshot(&mut self, node: usize) {
        self.take(&Step::Copy { node });
        if let Some(machine) = self.holders.machines.get_mut(node) {
            machine.known_in_snapshot = machine.known.clone();
        }
    }

    /// Restores a node's snapshot, or gives it an empty disk if it has none.
    pub(super) fn restore_snapshot(&mut self, node: usize) {
        let Some((machine, (snapshot, _))) =
            self.nodes.get(node).and_then(|it| Some((it, it.copy.as_ref()?)))
        else {
            return self.lose_disk(node);
        };
        let snapshot = self.increments_on(machine, snapshot);
        let machines = self.members().into_iter().filter_map(|member| self.nodes.get(member));
        let present = machines.flat_map(|machine| match &machine.life {
            Some(life) => read_counters(&life.store.core, &NAMES).unwrap_or_default(),
            None => self.increments_on(machine, &machine.storage),
        });
        let present = BTreeSet::from_iter(present);
        self.holders.counts.revived += self.holders.increments.restored(&snapshot, &present);
        self.take(&Step::Restore { node });
        if let Some(machine) = self.holders.machines.get_mut(node) {
            machine.known = machine.known_in_snapshot.clone();
        }
    }

    fn increments_on(&self, machine: &Node, storage: &Storage) -> BTreeSet<Increment> {
        let config = CoreConfig { node: machine.id, ..self.config.clone() };
        let core = storage.open_after_crash(Crash::Process, &config, machine.wall(self.now));
        core.and_then(|core| read_counters(&core, &NAMES).ok()).unwrap_or_default()
    }

    pub(super) fn lose_disk(&mut self, node: usize) {
        self.take(&Step::Wipe { node });
        self.holders.machines.get_mut(node).into_iter().for_each(|machine| machine.known.clear());
    }

    /// Ends the faults. Checks that every name becomes free, that a turn then succeeds on every node, and what the nodes hold.
    pub(super) fn check_locks_recover(&mut self, voters: &VoterList) {
        let members = self.members();
        let retired = self.holders.retired.clone();
        retired.iter().for_each(|&node| self.take(&Step::Leave { node }));
        // The only node that knew of a retirement may have been retired too. The operator then repeats the command.
        members.iter().take(1).for_each(|node| self.learn_retirements(*node, &retired));
        for &node in &members {
            let core = self.core(node);
            if core.is_some_and(|core| core.flush_failure().is_some()) {
                self.restart(node, 100);
            }
        }
        self.end_faults(voters);
        self.expect_all_free("after the faults");
        self.check_counters();
        // One name each: on a ring with slow lines, the votes on three names take longer than a turn may wait.
        for (&node, name) in members.iter().zip(NAMES.into_iter().cycle()) {
            let is_confirmed = self.wait_until(100, |world| {
                let turn = world.begin_turn(node, &[name], Guest::Increment, 1);
                world.wait_for_response(turn)
            });
            if !is_confirmed {
                let why = &self.holders.last_error;
                self.oracle.violation(
                    "progress",
                    format!("no turn succeeds on node {node} after the faults: {why}"),
                );
            }
        }
        self.expect_all_free("after the last turn");
        self.check_counters();
    }

    fn check_counters(&mut self) {
        for node in self.members() {
            let kept = self.with_draft(node, |core, _| read_counters(core, &NAMES));
            if let Err(detail) = kept.and_then(|kept| self.holders.increments.check_end(&kept)) {
                self.oracle.violation("locks", format!("node {node}: {detail}"));
            }
        }
    }

    /// Waits until all turns have ended, the nodes agree, and none of them has a row of a lock.
    fn expect_all_free(&mut self, when: &str) {
        let rows = |world: &Self, node| world.with_draft(node, |_, draft| numax_locks::read(draft, None));
        let is_free = self.wait_until(100, |world| {
            world.open_turns().next().is_none()
                && world.agree()
                && world
                    .members()
                    .into_iter()
                    .all(|node| rows(world, node).is_ok_and(|found| found.is_empty()))
        });
        if !is_free {
            let turns =
                Vec::from_iter(self.open_turns().map(|(number, turn)| (number, turn.node, turn.stage)));
            let left = self.members().first().map(|node| rows(self, *node));
            let nodes = self.disagreement();
            self.oracle.violation(
                "progress",
                format!("{when}, the rows {left:?} and the turns {turns:?} remain; {nodes}"),
            );
        }
    }
}
