//! What cluster locks need beside the vote: a confirmation that the holder can repeat, and a record of when the voters last had a majority.

use std::collections::BTreeMap;

use numax_crdt::{Key, VersionVector};

use super::ballot::Ballot;
use super::{Claims, VoterState};
use crate::config::Planted;
use crate::event::{Effect, Outcome};
use crate::message::{Answer, Question};
use crate::rows::AttemptId;

/// The bit of a ballot's number by which [`Planted::UnsyncedConfirmation`] tells a confirmation from a vote.
pub(super) const UNSYNCED: u64 = 1 << 63;

#[derive(Debug, Default)]
pub(super) struct Confirmations {
    /// Each ballot with its call.
    open: BTreeMap<u64, (u64, Ballot)>,
    /// When this node last reached a majority, or else when it started.
    last_majority: Option<u64>,
}

impl Confirmations {
    pub(super) fn is_busy(&self) -> bool {
        !self.open.is_empty()
    }
}

impl Claims {
    pub(super) fn begin_confirmation(&mut self, call: u64, subject: (Key, AttemptId), after: VersionVector) {
        let flag = if self.config.has_bug(Planted::UnsyncedConfirmation) { UNSYNCED } else { 0 };
        let ballot = self.next_number() | flag;
        let ballot = self.ask(Question { ballot, after, subject: Some(subject) });
        self.confirmations.open.insert(ballot.number(), (call, ballot));
    }

    pub(super) fn confirmation_answered(&mut self, answer: &Answer) {
        if !self.is_vote(answer) {
            return;
        }
        let Some((call, mut ballot)) = self.confirmations.open.remove(&answer.ballot) else { return };
        // The voter has applied the batch that wrote the mark, so a missing mark was removed.
        if !answer.standing.is_marked {
            return self.fx.push(Effect::Done(call, Outcome::Taken));
        }
        ballot.add(answer, VersionVector::new());
        match self.majority(&ballot) {
            Some(_) => self.fx.push(Effect::Done(call, Outcome::Confirmed)),
            None => drop(self.confirmations.open.insert(answer.ballot, (call, ballot))),
        }
    }

    pub(super) fn tick_confirmations(&mut self) {
        for (number, (call, mut ballot)) in std::mem::take(&mut self.confirmations.open) {
            if ballot.began + self.config.timeout_ms <= self.now {
                let why = self.why_lock_timed_out("too few voters have confirmed the writes");
                self.fx.push(Effect::Done(call, Outcome::Unavailable(why)));
            } else {
                self.repeat_if_due(&mut ballot);
                self.confirmations.open.insert(number, (call, ballot));
            }
        }
    }

    pub(super) fn has_lock_majority(&self) -> bool {
        let voting = self.states().filter(|(_, state)| *state == VoterState::Voting);
        self.config.is_alone || voting.count() >= self.votes_needed()
    }

    pub(super) fn note_lock_majority(&mut self) {
        if self.confirmations.last_majority.is_none() || self.has_lock_majority() {
            self.confirmations.last_majority = Some(self.now);
        }
    }

    /// Why a lock must fail without waiting: there are no voters, or there has been no majority for the length of the timeout.
    /// `now` is on the clock of [`step`](Self::step).
    pub fn why_locks_fail(&mut self, now: u64) -> Option<String> {
        self.now = self.now.max(now);
        let since = *self.confirmations.last_majority.get_or_insert(self.now);
        let has_waited = self.config.voters.is_empty() || self.now >= since + self.config.timeout_ms;
        has_waited.then(|| self.why_no_lock_majority()).flatten()
    }

    /// Why the voters cannot decide on a lock now. None if they can.
    #[must_use]
    pub fn why_no_lock_majority(&self) -> Option<String> {
        let voters = &self.config.voters;
        if voters.is_empty() {
            return Some(
                "locks need voters in a cluster; name them on every node with --voter NAME or `[network] voters`".to_owned(),
            );
        }
        if self.has_lock_majority() {
            return None;
        }
        let missing = self.states().filter_map(|(name, state)| match state {
            VoterState::Voting => None,
            state => Some(format!("{name} {state}")),
        });
        let missing = Vec::from_iter(missing).join(", ");
        let summary = format!("a lock needs {} of the voters ({voters}), but {missing}", voters.majority());
        Some(Vec::from_iter(std::iter::once(summary).chain(self.problems())).join("; "))
    }

    /// Why a lock's claim or confirmation has timed out. `cause` is the reason if the voters are not.
    pub(super) fn why_lock_timed_out(&self, cause: &str) -> String {
        let cause = self.seat.datastore_error.as_deref().unwrap_or(cause);
        self.why_no_lock_majority()
            .unwrap_or_else(|| format!("no result after {} s: {cause}", self.config.timeout_ms / 1000))
    }
}
