//! Removes an attempt whose claimant may be dead or alive.
//!
//! The evicting node commits a veto. A voter that holds the veto no longer confirms the attempt. If a majority holds the veto and no
//! mark, then no caller has won the attempt and none can, so it is removed.

use numax_crdt::{Dot, Key, VersionVector};

use super::ballot::Ballot;
use super::{Claims, vector_of};
use crate::config::Planted;
use crate::event::{Effect, Outcome};
use crate::message::Answer;
use crate::rows::{AttemptId, Entry, is_hold};
use crate::store::Edit;

#[derive(Debug)]
pub(super) struct Eviction {
    /// None if a blocked claim has started it.
    call: Option<u64>,
    key: Key,
    attempt: AttemptId,
    deadline: u64,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Vetoing,
    Asking(Ballot),
    Discarding,
}

impl Claims {
    pub(super) fn evict(&mut self, call: Option<u64>, key: Key, entry: Entry) {
        if call.is_none() && self.evictions.values().any(|eviction| eviction.attempt == entry.id) {
            return;
        }
        let deadline = self.now + self.config.timeout_ms;
        let eviction = Eviction { call, key, attempt: entry.id, deadline, stage: Stage::Vetoing };
        if !self.has_majority() {
            return self.end_eviction(&eviction, Outcome::Unavailable(self.why_no_majority()));
        }
        if self.config.has_bug(Planted::EvictWithoutAsking) {
            return self.discard(eviction);
        }
        let number = self.write(Edit::Veto(eviction.key.clone(), entry));
        self.evictions.insert(number, eviction);
    }

    fn discard(&mut self, eviction: Eviction) {
        let number = self.write(Edit::Discard(eviction.key.clone(), eviction.attempt));
        self.evictions.insert(number, Eviction { stage: Stage::Discarding, ..eviction });
    }

    pub(super) fn eviction_written(&mut self, number: u64, batch: &Result<Option<Dot>, String>) {
        let Some(eviction) = self.evictions.remove(&number) else { return };
        match (&eviction.stage, batch) {
            (_, Err(why)) => self.end_eviction(&eviction, Outcome::Unavailable(why.clone())),
            (Stage::Discarding, _) | (_, Ok(None)) => self.end_eviction(&eviction, Outcome::Evicted),
            (_, Ok(Some(veto))) => {
                let ballot =
                    self.open_ballot(vector_of(*veto), Some((eviction.key.clone(), eviction.attempt)));
                self.evictions.insert(ballot.number(), Eviction { stage: Stage::Asking(ballot), ..eviction });
            }
        }
    }

    pub(super) fn eviction_answered(&mut self, answer: &Answer) {
        if !self.is_vote(answer) {
            return;
        }
        let Some(mut eviction) = self.evictions.remove(&answer.ballot) else { return };
        if answer.standing.is_marked {
            return self.end_eviction(&eviction, Outcome::Taken);
        }
        // The attempt may have won and been released. A second removal would not depend on the batches that its holder wrote.
        if !answer.standing.is_held && is_hold(&eviction.key) {
            return self.end_eviction(&eviction, Outcome::Evicted);
        }
        if let Stage::Asking(ballot) = &mut eviction.stage {
            if answer.standing.is_vetoed || !answer.standing.is_held {
                ballot.add(answer, VersionVector::new());
            }
            if self.majority(ballot).is_some() {
                return self.discard(eviction);
            }
        }
        self.evictions.insert(answer.ballot, eviction);
    }

    pub(super) fn tick_evictions(&mut self) {
        for (number, mut eviction) in std::mem::take(&mut self.evictions) {
            if eviction.deadline <= self.now {
                let why = self.why_timed_out("too few voters have answered");
                self.end_eviction(&eviction, Outcome::Unavailable(why));
                continue;
            }
            if let Stage::Asking(ballot) = &mut eviction.stage {
                self.repeat_if_due(ballot);
            }
            self.evictions.insert(number, eviction);
        }
    }

    fn end_eviction(&mut self, eviction: &Eviction, outcome: Outcome) {
        self.fx.extend(eviction.call.map(|call| Effect::Done(call, outcome)));
    }
}
