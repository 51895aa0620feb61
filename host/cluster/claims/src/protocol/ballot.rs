//! One question to all voters, and the count of their votes.

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::{Key, VersionVector};

use super::Claims;
use crate::config::Planted;
use crate::message::{Answer, Phase, Question};
use crate::rows::AttemptId;

/// After how many milliseconds a question is repeated, in case it or its answer was lost.
const REPEAT_MS: u64 = 250;

#[derive(Debug)]
pub(super) struct Ballot {
    question: Question,
    /// Whether it goes to the voters that vote, including this node. Otherwise it goes to all other nodes that send beacons.
    is_vote: bool,
    pub(super) began: u64,
    pub(super) repeat_at: u64,
    votes: Vec<Vote>,
}

/// A voter's yes.
#[derive(Debug, PartialEq, Eq)]
struct Vote {
    name: String,
    bindings: u64,
    /// What this node must apply before the vote counts.
    heads: VersionVector,
}

impl Ballot {
    pub(super) fn number(&self) -> u64 {
        self.question.ballot
    }

    pub(super) fn has_votes(&self) -> bool {
        !self.votes.is_empty()
    }

    /// Records a yes, which counts once this node has applied `heads`.
    pub(super) fn add(&mut self, answer: &Answer, heads: VersionVector) {
        let vote = Vote { name: answer.profile.name.clone(), bindings: answer.bindings, heads };
        if !self.votes.contains(&vote) {
            self.votes.push(vote);
        }
    }
}

impl Claims {
    /// Asks all voters.
    pub(super) fn open_ballot(&mut self, after: VersionVector, subject: Option<(Key, AttemptId)>) -> Ballot {
        let ballot = self.next_number();
        self.ask(Question { ballot, after, subject })
    }

    pub(super) fn ask(&mut self, question: Question) -> Ballot {
        let is_vote = question.subject.is_some();
        self.ask_as(question, is_vote)
    }

    pub(super) fn ask_as(&mut self, question: Question, is_vote: bool) -> Ballot {
        let mut ballot = Ballot { question, is_vote, began: self.now, repeat_at: 0, votes: Vec::new() };
        self.repeat_if_due(&mut ballot);
        ballot
    }

    pub(super) fn repeat_if_due(&mut self, ballot: &mut Ballot) {
        if self.now < ballot.repeat_at {
            return;
        }
        ballot.repeat_at = self.now + REPEAT_MS;
        let is_vote = ballot.is_vote;
        let others =
            self.routes.reachable(self.now).filter(|(_, profile)| !is_vote || profile.phase == Phase::Voting);
        let own = (is_vote && self.seat.phase == Phase::Voting).then_some(self.config.node);
        for node in Vec::from_iter(others.map(|(node, _)| node).chain(own)) {
            self.route_question(node, Vec::new(), ballot.question.clone());
        }
    }

    /// Whether an answer comes from a voter that votes, and that has the same list as this node.
    pub(super) fn is_vote(&self, answer: &Answer) -> bool {
        let profile = &answer.profile;
        profile.phase == Phase::Voting
            && profile.list == self.list
            && self.config.voters.contains(&profile.name)
    }

    pub(super) fn votes_needed(&self) -> usize {
        self.config.voters.majority() - usize::from(self.config.has_bug(Planted::HalfIsEnough))
    }

    /// The merged heads of a majority, if the ballot has one.
    ///
    /// Votes count together only if their voters hold the same bindings. A voter that loses its disk, or is replaced, gets a new
    /// token at a majority of the others before it votes again. So no majority combines one of its earlier votes with a later vote.
    pub(super) fn majority(&self, ballot: &Ballot) -> Option<VersionVector> {
        let mut groups = BTreeMap::<u64, (BTreeSet<&str>, VersionVector)>::new();
        for vote in ballot.votes.iter().filter(|vote| self.applied.covers_vector(&vote.heads)) {
            let bindings = if self.config.has_bug(Planted::ForgottenVotesCount) { 0 } else { vote.bindings };
            let (names, heads) = groups.entry(bindings).or_default();
            if names.insert(&vote.name) {
                heads.merge(&vote.heads);
            }
        }
        groups.into_values().find(|(names, _)| names.len() >= self.votes_needed()).map(|(_, heads)| heads)
    }
}
