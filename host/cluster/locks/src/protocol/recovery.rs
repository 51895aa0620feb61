//! Frees the locks of a retired node, or of this node's earlier lineage.
//!
//! Any member may have the holder's last batch, and the release must depend on it. So the node asks every member for its batches, in
//! two passes. The first pass shows that all members know of the retirement, and records their processes. From then on, no member gets
//! a batch from the holder. The second pass collects their batches.
//!
//! A member could pass a batch to one that has already answered, and then lose it in a restart, or be retired. So the round starts
//! again if a member's process differs between the passes, or if the members change.

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::{Key, NodeId, Origin, VersionVector};

use super::Locks;
use crate::config::Planted;
use crate::event::{Effect, Report};
use crate::message::Body;
use crate::owner::Owner;
use crate::store::Found;

/// The time between two repeats of a question or a release, in milliseconds.
const REPEAT_MS: u64 = 250;

/// The pause between the passes, in which the members apply the batches that they have already received.
const PAUSE_MS: u64 = 500;

/// After how long a round starts again. A member may have lost the batches that it has reported.
const ROUND_MS: u64 = 5_000;

/// The most questions that wait for the datastore. Further ones are dropped, and their askers repeat them.
const MAX_QUESTIONS: usize = 1_024;

/// A lock's key and its owner.
type Claim = (Key, String);

#[derive(Debug, Default)]
pub(super) struct Recovery {
    /// The claims to be freed.
    abandoned: BTreeSet<Claim>,
    round: Option<Round>,
    /// The questions of other nodes and of this one, by the number of their [`Effect::Settle`].
    questions: BTreeMap<u64, Question>,
    /// The members that the last report named.
    reported: BTreeSet<NodeId>,
}

impl Recovery {
    pub(super) fn wake(&self) -> u64 {
        self.round.as_ref().map_or(u64::MAX, |round| round.act_at)
    }
}

#[derive(Debug)]
struct Question {
    asker: NodeId,
    round: u64,
    retired: Vec<NodeId>,
}

#[derive(Debug)]
struct Round {
    /// The claims that were known to be abandoned when it began.
    claims: BTreeSet<Claim>,
    pass: Pass,
    /// The number of the present pass.
    number: u64,
    began: u64,
    act_at: u64,
    /// The members, each with its process once it has answered the first pass.
    processes: BTreeMap<NodeId, Option<u64>>,
    /// The members that have answered the present pass.
    answered: BTreeSet<NodeId>,
    batches: VersionVector,
    /// The numbers of its open releases.
    releases: BTreeSet<u64>,
}

impl Round {
    /// The members that have yet to answer the present pass.
    fn missing(&self) -> BTreeSet<NodeId> {
        self.processes.keys().filter(|node| !self.answered.contains(node)).copied().collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pass {
    Processes,
    Batches,
    Releases,
}

impl Locks {
    /// The names of the members that the present recovery waits for.
    #[must_use]
    pub fn recovery_waits_for(&self) -> Vec<String> {
        let round = self
            .recovery
            .round
            .iter()
            .filter(|round| round.pass == Pass::Processes && !round.answered.is_empty());
        round.flat_map(Round::missing).map(|node| self.membership.name_of(node)).collect()
    }

    pub(super) fn recover(&mut self, key: &Key, owner: &str) {
        self.recovery.abandoned.insert((key.clone(), owner.to_owned()));
        if self.recovery.round.is_none() {
            self.restart_round();
        }
    }

    /// Drops the claims that a survey no longer finds.
    pub(super) fn forget_freed(&mut self, found: &Found) {
        let claims =
            found.iter().flat_map(|(key, entries)| entries.iter().map(move |it| (key, it.owner.as_str())));
        let claims = BTreeSet::from_iter(claims);
        self.recovery.abandoned.retain(|(key, owner)| claims.contains(&(key, owner.as_str())));
        if self.recovery.abandoned.is_empty() {
            self.restart_round();
        }
    }

    /// Ends the round, and begins another if there is a claim to free.
    pub(super) fn restart_round(&mut self) {
        // The set of members is empty until the first membership arrives, and lacks this node once it is retired.
        if self.recovery.abandoned.is_empty() || !self.membership.members.contains(&self.node) {
            self.recovery.reported.clear();
            self.recovery.round = None;
            return;
        }
        self.recovery.round = Some(Round {
            claims: self.recovery.abandoned.clone(),
            pass: Pass::Processes,
            number: self.next_number(),
            began: self.now,
            act_at: self.now,
            processes: self.membership.members.iter().map(|node| (*node, None)).collect(),
            answered: BTreeSet::new(),
            batches: VersionVector::new(),
            releases: BTreeSet::new(),
        });
    }

    pub(super) fn tick_recovery(&mut self) {
        let Some(mut round) = self.recovery.round.take_if(|round| round.act_at <= self.now) else { return };
        round.act_at = self.now + REPEAT_MS;
        round.claims.retain(|claim| self.recovery.abandoned.contains(claim));
        if round.claims.is_empty() {
            return self.restart_round();
        }
        if round.began + ROUND_MS <= self.now {
            self.report_missing(&round);
            return self.restart_round();
        }
        if round.pass != Pass::Releases {
            // A restored node may know no member until it has reached its cluster.
            if self.claims.why_no_lock_majority().is_none() {
                self.ask_members(&round);
            }
        } else if round.releases.is_empty() {
            for (key, owner) in &round.claims {
                round.releases.insert(self.release(key, owner.clone(), round.batches.clone()));
            }
        }
        self.recovery.round = Some(round);
    }

    fn ask_members(&mut self, round: &Round) {
        let holders =
            round.claims.iter().filter_map(|(_, owner)| Owner::parse(owner)).map(|owner| owner.node);
        let retired = Vec::from_iter(BTreeSet::from_iter(holders.filter(|node| *node != self.node)));
        let ask = Body::Ask { round: round.number, retired: retired.clone() };
        if round.answered.is_empty() {
            self.send(None, ask);
        } else {
            let own = self.node;
            round
                .missing()
                .into_iter()
                .filter(|node| *node != own)
                .for_each(|node| self.send(Some(node), ask.clone()));
        }
        if !round.answered.contains(&self.node) {
            self.asked(self.node, round.number, retired);
        }
    }

    fn report_missing(&mut self, round: &Round) {
        let missing = round.missing();
        if round.pass == Pass::Processes && !round.answered.is_empty() && missing != self.recovery.reported {
            let names = missing.iter().map(|node| self.membership.name_of(*node)).collect();
            self.fx.push(Effect::Report(Report::RecoveryWaits(names)));
            self.recovery.reported = missing;
        }
    }

    pub(super) fn asked(&mut self, asker: NodeId, round: u64, retired: Vec<NodeId>) {
        if self.recovery.questions.len() < MAX_QUESTIONS {
            let number = self.next_number();
            self.recovery.questions.insert(number, Question { asker, round, retired });
            self.fx.push(Effect::Settle(number));
        }
    }

    pub(super) fn settled(&mut self, number: u64, batches: Option<VersionVector>) {
        let Some((Question { asker, round, retired }, batches)) =
            self.recovery.questions.remove(&number).zip(batches)
        else {
            return;
        };
        let known = &self.membership.retired;
        // An open link with a retired node may still deliver its batches.
        if !retired.iter().all(|node| known.contains(node)) || !self.links.peers.is_disjoint(known) {
            return;
        }
        let members = Vec::from_iter(self.membership.members.iter().copied());
        match asker == self.node {
            true => self.answered(Origin { node: asker, start: self.run }, round, &members, &batches),
            false => self.send(Some(asker), Body::Answer { round, members, batches }),
        }
    }

    pub(super) fn answered(
        &mut self,
        from: Origin,
        number: u64,
        members: &[NodeId],
        batches: &VersionVector,
    ) {
        let next_number = self.next_number();
        let Some(round) = self.recovery.round.as_mut().filter(|round| round.number == number) else { return };
        // Its sender has yet to learn of a retirement, so it may still get a batch from a node that the round does not ask.
        if members.iter().any(|node| self.membership.retired.contains(node))
            || !round.processes.contains_key(&from.node)
        {
            return;
        }
        if round.pass == Pass::Processes {
            for member in members {
                round.processes.entry(*member).or_default();
            }
            round.processes.insert(from.node, Some(from.start));
        } else {
            let has_restarted =
                round.processes.get(&from.node).is_some_and(|run| run.is_some_and(|run| run != from.start));
            if has_restarted || members.iter().any(|node| !round.processes.contains_key(node)) {
                return self.restart_round();
            }
            round.batches.merge(batches);
        }
        round.answered.insert(from.node);
        let all = round.processes.len();
        let needed = if self.config.has_bug(Planted::RecoverWithMajority) { all / 2 + 1 } else { all };
        if round.answered.len() >= needed {
            (round.pass, round.act_at) = match round.pass {
                Pass::Processes => (Pass::Batches, self.now + PAUSE_MS),
                Pass::Batches | Pass::Releases => (Pass::Releases, self.now),
            };
            (round.number, round.began) = (next_number, self.now);
            round.answered.clear();
        }
    }

    pub(super) fn recovery_written(&mut self, number: u64, key: &Key, owner: &str, is_written: bool) {
        let is_own = self.recovery.round.as_mut().is_some_and(|round| round.releases.remove(&number));
        if is_own && is_written && self.recovery.abandoned.remove(&(key.clone(), owner.to_owned())) {
            self.counters.recovered += 1;
            self.fx.push(Effect::Report(Report::Recovered(key.clone())));
        }
    }
}
