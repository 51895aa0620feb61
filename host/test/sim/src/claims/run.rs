//! A cluster with voters, the faults that a story can bring about, and the checks at its end.

use crate::plan::{Crash, Step};
use crate::world::World;
use numax_claims::{Outcome, VoterList, VoterState, rows};
use numax_crdt::Key;
use numax_store::FaultPlan;

/// How long nodes may take to reconnect and to catch up, in simulated milliseconds.
const SETTLE_MS: u64 = 120_000;

pub(super) fn key(number: u64) -> Key {
    Key::new(format!("key {number}")).unwrap_or(Key::EMPTY)
}

pub(crate) fn name(node: usize) -> String {
    format!("n{node}")
}

impl World<'_> {
    pub(crate) fn wait(&mut self, ms: u64) {
        self.run_until(self.now + ms);
    }

    /// Lets time pass in steps until `is_done`, and returns whether that came.
    pub(crate) fn wait_until(&mut self, step_ms: u64, mut is_done: impl FnMut(&mut Self) -> bool) -> bool {
        let end = self.now + SETTLE_MS;
        while self.now < end && self.oracle.violations.is_empty() {
            if is_done(self) {
                return true;
            }
            self.wait(step_ms);
        }
        false
    }

    /// Lets nothing pass between `side` and the other nodes, and everything else.
    pub(crate) fn split(&mut self, side: &[usize]) {
        let others = (0..self.nodes.len()).filter(|node| !side.contains(node));
        let ways =
            others.flat_map(|other| side.iter().flat_map(move |node| [(*node, other), (other, *node)]));
        self.block_only(ways.collect());
    }

    pub(crate) fn restart(&mut self, node: usize, down: u64) {
        self.take(&Step::Crash { node, how: Crash::Process, after: 0, down });
    }

    /// Restarts a node with another voter list.
    pub(crate) fn set_voters(&mut self, node: usize, voters: &VoterList) {
        if let Some(machine) = self.owners.machines.get_mut(node).filter(|machine| machine.voters != *voters)
        {
            machine.voters = voters.clone();
            self.restart(node, 100);
        }
    }

    /// Restarts a node under another name.
    pub(crate) fn rename(&mut self, node: usize, name: String) {
        self.owners.machines.get_mut(node).into_iter().for_each(|machine| machine.name.clone_from(&name));
        self.restart(node, 100);
    }

    /// Whether a node runs, hears that all voters vote, and does not catch up itself.
    pub(crate) fn is_settled(&mut self, node: usize) -> bool {
        let now = self.now;
        self.process(node).map(|process| process.protocol.claims().status(now)).is_some_and(|status| {
            !status.is_catching_up && status.voters.iter().all(|(_, state)| *state == VoterState::Voting)
        })
    }

    pub(crate) fn are_all_settled(&mut self) -> bool {
        self.members().into_iter().all(|node| self.is_settled(node))
    }

    pub(crate) fn wait_for_voters(&mut self) {
        if !self.wait_until(200, Self::are_all_settled) {
            self.oracle.violation("progress", "the voters of a new cluster never vote".to_owned());
        }
    }

    /// Claims until there is a result, as an application would.
    fn claim_to_the_end(&mut self, node: usize, key: &Key, owner: &str) -> Option<Outcome> {
        let mut call = self.claim(node, key, owner);
        self.wait_until(50, |world| match world.owners.results.get(&call) {
            Some(Outcome::Unavailable(_)) => {
                call = world.claim(node, key, owner);
                false
            }
            result => result.is_some(),
        });
        self.owners.results.get(&call).cloned()
    }

    /// Ends the faults, and waits until all members run with this list.
    pub(crate) fn end_faults(&mut self, voters: &VoterList) {
        self.net.faults = crate::net::NetFaults::default();
        self.heal();
        for machine in &mut self.nodes {
            machine.storage.faults.set_plan(FaultPlan::default());
            machine.doom = None;
        }
        (0..self.nodes.len()).for_each(|node| self.set_voters(node, voters));
        self.wait_until(200, |world| world.lives().count() == world.members().len());
    }

    /// Ends the faults, and checks that claims work again on every node, also for the `keys` that were contested.
    pub(super) fn check_recovery(&mut self, voters: &VoterList, keys: u64) {
        self.end_faults(voters);
        for node in 0..self.nodes.len() {
            let result = self.claim_to_the_end(node, &key(keys + node as u64), "late");
            if !matches!(result, Some(Outcome::Won(_))) {
                self.oracle.violation(
                    "progress",
                    format!("node {node} cannot claim a new key after the faults: {result:?}"),
                );
            }
        }
        for (number, node) in (0..keys).zip((0..self.nodes.len()).cycle()) {
            let result = self.claim_to_the_end(node, &key(number), "late");
            if !matches!(result, Some(Outcome::Won(_) | Outcome::Taken)) {
                self.oracle
                    .violation("progress", format!("key {number} stays blocked on node {node}: {result:?}"));
            }
        }
        self.wait_until(200, |world| world.agree());
        for (key, owner) in self.owners.promised() {
            for node in 0..self.nodes.len() {
                let entries = self.entries(node, &key).unwrap_or_default();
                if rows::won(&entries).is_none_or(|claim| claim.owner != owner) {
                    self.oracle.violation(
                        "claims",
                        format!("{owner} has won {key:?}, but node {node} holds {entries:?}"),
                    );
                }
            }
        }
    }
}
