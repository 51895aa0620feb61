//! The node on which `claim` is called: it reads the key, commits an attempt, gets votes, marks the attempt, gets votes again,
//! and confirms the mark.
//!
//! An unconfirmed mark of another owner may or may not have won. A claim that it blocks repeats the vote for that owner.
//!
//! A claim of a lock's key ends as soon as it meets a rival, because the rules for locks decide who waits and who evicts.
//!
//! A node runs one claim at a time for each key. The other calls queue, and most of them then end at their local read.

use std::collections::{BTreeMap, VecDeque};

use numax_crdt::{Dot, Key, VersionVector, mix};

use super::ballot::Ballot;
use super::{Claims, vector_of};
use crate::config::Planted;
use crate::event::{Effect, Outcome, Request};
use crate::message::{Answer, Rival, Standing};
use crate::rows::{AttemptId, Entry, is_hold};
use crate::store::Edit;

/// The shortest pause before a blocked claim tries again, in milliseconds.
const PAUSE_MS: u64 = 10;

/// The same without a majority. Thousands of claims can wait then, and each try reads the datastore.
const NO_MAJORITY_PAUSE_MS: u64 = 100;

/// The same after a voter has reported a mark that has yet to reach this node.
const LAG_PAUSE_MS: u64 = 20;

/// How long an attempt waits for a younger rival to give way. After that it gives way itself, since the rival's node may be down.
const PATIENCE_MS: u64 = 500;

/// How long another node's attempt may block a claim before it is evicted, or its vote is repeated. Both are safe for a live
/// attempt, but make it start again.
const EVICT_AFTER_MS: u64 = 1_500;

#[derive(Debug, Default)]
pub(super) struct Claimant {
    running: BTreeMap<u64, (Claim, Stage)>,
    /// An entry for each key with a running claim, with the calls that wait for it.
    queues: BTreeMap<Key, VecDeque<Call>>,
    /// The writes of attempts whose calls have timed out.
    abandoned: BTreeMap<u64, (Key, AttemptId)>,
    /// When this node last reached a majority, or else when it started.
    last_majority: Option<u64>,
}

impl Claimant {
    pub(super) fn is_busy(&self) -> bool {
        !self.running.is_empty()
    }
}

#[derive(Debug)]
struct Call {
    id: u64,
    request: Request,
    /// Orders the call among this node's attempts.
    number: u64,
    deadline: u64,
}

#[derive(Debug)]
struct Claim {
    call: Call,
    /// The unconfirmed attempts of other owners at the last read, each with the time until which the claim waits for it.
    blockers: BTreeMap<AttemptId, u64>,
    /// The marked attempts at the last read, which the new attempt replaces. They have its owner.
    earlier: Vec<AttemptId>,
    /// The unconfirmed attempt of another owner whose vote the new attempt repeats.
    repeats: Option<AttemptId>,
}

impl Claim {
    fn new(call: Call, blockers: BTreeMap<AttemptId, u64>) -> Self {
        Self { call, blockers, earlier: Vec::new(), repeats: None }
    }

    fn is_hold(&self) -> bool {
        is_hold(&self.call.request.key)
    }
}

#[derive(Debug)]
enum Stage {
    Reading,
    Pausing {
        until: u64,
    },
    Attempting(Entry),
    Voting(Entry, Ballot),
    Marking(Entry),
    /// It waits until a majority stores the mark.
    StoringMark(Entry, Ballot),
    Confirming(Entry),
    /// It has won, and waits until a majority stores the confirmation in this batch.
    StoringConfirmation(AttemptId, Dot, Ballot),
}

impl Claims {
    pub(super) fn begin_claim(&mut self, id: u64, request: Request) {
        if self.config.voters.is_empty() {
            return self.fx.push(Effect::Done(id, Outcome::Unavailable(self.why_no_majority())));
        }
        let call =
            Call { id, request, number: self.next_number(), deadline: self.now + self.config.timeout_ms };
        match self.claimant.queues.get_mut(&call.request.key) {
            Some(queue) => queue.push_back(call),
            None => {
                self.claimant.queues.insert(call.request.key.clone(), VecDeque::new());
                self.read(Claim::new(call, BTreeMap::new()));
            }
        }
    }

    pub(super) fn note_majority(&mut self) {
        if self.claimant.last_majority.is_none() || self.has_majority() {
            self.claimant.last_majority = Some(self.now);
        }
        self.note_lock_majority();
    }

    fn keep(&mut self, number: u64, claim: Claim, stage: Stage) {
        self.claimant.running.insert(number, (claim, stage));
    }

    fn read(&mut self, claim: Claim) {
        let number = self.next_number();
        self.fx.push(Effect::Read(number, claim.call.request.key.clone()));
        self.keep(number, claim, Stage::Reading);
    }

    /// Reads the key again after `least_ms` to three times that.
    fn pause(&mut self, claim: Claim, least_ms: u64) {
        let number = self.next_number();
        self.keep(
            number,
            claim,
            Stage::Pausing { until: self.now + least_ms + mix(number) % (2 * least_ms) },
        );
    }

    /// Removes the attempt, and starts again after a pause.
    fn give_way(&mut self, claim: Claim, attempt: &Entry) {
        self.write(Edit::Discard(claim.call.request.key.clone(), attempt.id));
        self.try_again(claim, PAUSE_MS);
    }

    fn try_again(&mut self, claim: Claim, least_ms: u64) {
        if claim.is_hold() { self.finish(claim, Outcome::Taken) } else { self.pause(claim, least_ms) }
    }

    pub(super) fn claim_read(&mut self, number: u64, entries: Result<Vec<Entry>, String>) {
        let Some((mut claim, _)) = self.claimant.running.remove(&number) else { return };
        let entries = match entries {
            Ok(entries) => entries,
            Err(why) => return self.finish(claim, Outcome::Unavailable(why)),
        };
        let is_rival = |entry: &&Entry| entry.owner != claim.call.request.owner;
        if entries.iter().filter(is_rival).any(|rival| rival.won || claim.is_hold()) {
            return self.finish(claim, Outcome::Taken);
        }
        if claim.is_hold() && !self.has_lock_majority() {
            return match self.why_locks_fail(self.now) {
                Some(why) => self.finish(claim, Outcome::Unavailable(why)),
                None => self.pause(claim, NO_MAJORITY_PAUSE_MS),
            };
        }
        let unconfirmed = entries.iter().filter(is_rival).find(|rival| rival.marked).cloned();
        // An attempt that cannot win would only block the key for others.
        if !self.has_majority() {
            // Each waiting call holds an instance of its module, so a long outage would starve the other requests.
            return match self.now
                >= *self.claimant.last_majority.get_or_insert(self.now) + self.config.timeout_ms
            {
                true => self.finish(claim, Outcome::Unavailable(self.why_no_majority())),
                false => self.pause(claim, NO_MAJORITY_PAUSE_MS),
            };
        }
        let Request { key, owner, ttl_ms, unix_ms } = claim.call.request.clone();
        let (owner, time_ms, expires_ms) = match &unconfirmed {
            Some(rival) => (rival.owner.clone(), rival.time_ms, rival.expires_ms),
            None => (owner, unix_ms, ttl_ms.map(|ttl| unix_ms.saturating_add(ttl))),
        };
        claim.repeats = unconfirmed.map(|rival| rival.id);
        claim.earlier = entries.iter().filter(|it| it.marked && it.owner == owner).map(|it| it.id).collect();
        if self.is_blocked(&mut claim, &owner, entries) {
            return self.pause(claim, PAUSE_MS);
        }
        let id = AttemptId { run: self.run, number: self.next_number() };
        let node = self.config.node;
        let attempt =
            Entry { id, owner, node, time_ms, expires_ms, marked: false, won: false, vetoed: false };
        let number = self.write(Edit::Attempt(key, attempt.clone()));
        self.keep(number, claim, Stage::Attempting(attempt));
    }

    /// Whether an attempt for `owner` must wait. It evicts the attempts of other owners that have had their time.
    fn is_blocked(&mut self, claim: &mut Claim, owner: &str, entries: Vec<Entry>) -> bool {
        let known = std::mem::take(&mut claim.blockers);
        let repeats = claim.repeats;
        let mut is_blocked = false;
        for blocker in entries.into_iter().filter(|entry| entry.owner != owner || Some(entry.id) == repeats) {
            let is_of_earlier_run = blocker.node == self.config.node && blocker.id.run != self.run;
            let wait = if is_of_earlier_run { 0 } else { EVICT_AFTER_MS };
            let due = known.get(&blocker.id).copied().unwrap_or(self.now + wait);
            let is_due = due <= self.now;
            let is_repeated = Some(blocker.id) == repeats;
            is_blocked |= !(is_due && is_repeated);
            let evicts = is_due && !is_repeated;
            claim.blockers.insert(blocker.id, if evicts { self.now + EVICT_AFTER_MS } else { due });
            if evicts {
                self.evict(None, claim.call.request.key.clone(), blocker);
            }
        }
        is_blocked
    }

    pub(super) fn claim_written(&mut self, number: u64, batch: &Result<Dot, String>) {
        if let Some((key, id)) = self.claimant.abandoned.remove(&number) {
            self.write(Edit::Discard(key, id));
        }
        let Some((claim, stage)) = self.claimant.running.remove(&number) else { return };
        let key = claim.call.request.key.clone();
        match (stage, batch) {
            (Stage::Attempting(attempt), Ok(batch)) => {
                let ballot = self.open_ballot(vector_of(*batch), Some((key, attempt.id)));
                self.keep(ballot.number(), claim, Stage::Voting(attempt, ballot));
            }
            (Stage::Marking(attempt), Ok(batch)) => {
                if self.config.has_bug(Planted::MarkCountsAtOnce) {
                    self.write(Edit::Confirm(key.clone(), attempt.clone()));
                }
                let ballot = self.open_ballot(vector_of(*batch), Some((key, attempt.id)));
                self.keep(ballot.number(), claim, Stage::StoringMark(attempt, ballot));
            }
            // A mark that a majority stores cannot be evicted, so a hold needs no third round.
            (Stage::Confirming(attempt), Ok(batch)) if claim.is_hold() => {
                self.finish(claim, Outcome::Held(attempt.id, *batch));
            }
            (Stage::Confirming(attempt), Ok(batch)) => {
                let ballot = self.open_ballot(vector_of(*batch), Some((key, attempt.id)));
                self.keep(ballot.number(), claim, Stage::StoringConfirmation(attempt.id, *batch, ballot));
            }
            // The attempt was released or replaced. If the datastore has failed instead, the next write reports that.
            (Stage::Confirming(_), Err(_)) => self.try_again(claim, PAUSE_MS),
            (Stage::Marking(attempt), Err(_)) if claim.repeats.is_some() => self.give_way(claim, &attempt),
            (Stage::Attempting(attempt) | Stage::Marking(attempt), Err(why)) => {
                self.write(Edit::Discard(key, attempt.id));
                self.finish(claim, Outcome::Unavailable(why.clone()));
            }
            (stage, _) => self.keep(number, claim, stage),
        }
    }

    pub(super) fn claim_answered(&mut self, answer: &Answer) {
        if !self.is_vote(answer) {
            return;
        }
        let Some((claim, stage)) = self.claimant.running.remove(&answer.ballot) else { return };
        let Standing { is_held, is_marked, is_vetoed, rival } = answer.standing;
        match stage {
            Stage::Voting(attempt, _) | Stage::StoringMark(attempt, _) if !is_held || is_vetoed => {
                self.give_way(claim, &attempt);
            }
            Stage::Voting(attempt, mut ballot) => match rival {
                // The voter does not say whether the mark is confirmed. This node's own rows will.
                Rival::Won => {
                    self.write(Edit::Discard(claim.call.request.key.clone(), attempt.id));
                    self.try_again(claim, LAG_PAUSE_MS);
                }
                Rival::Younger if self.now < ballot.began + PATIENCE_MS => {
                    ballot.repeat_at = ballot.repeat_at.min(self.now + PAUSE_MS);
                    self.keep(ballot.number(), claim, Stage::Voting(attempt, ballot));
                }
                Rival::Younger | Rival::Older => self.give_way(claim, &attempt),
                Rival::None => {
                    // The yes may rest on a release that this node lacks. The mark waits for it, so no node sees two owners.
                    ballot.add(answer, answer.heads.clone());
                    self.mark_if_elected(claim, attempt, ballot);
                }
            },
            Stage::StoringMark(attempt, mut ballot) => {
                if is_marked {
                    ballot.add(answer, VersionVector::new());
                }
                match self.majority(&ballot) {
                    Some(_) => {
                        let number =
                            self.write(Edit::Confirm(claim.call.request.key.clone(), attempt.clone()));
                        self.keep(number, claim, Stage::Confirming(attempt));
                    }
                    None => self.keep(ballot.number(), claim, Stage::StoringMark(attempt, ballot)),
                }
            }
            Stage::StoringConfirmation(attempt, batch, mut ballot) => {
                ballot.add(answer, VersionVector::new());
                match self.majority(&ballot) {
                    Some(_) => self.win(claim, attempt, batch),
                    None => {
                        self.keep(ballot.number(), claim, Stage::StoringConfirmation(attempt, batch, ballot))
                    }
                }
            }
            stage => self.keep(answer.ballot, claim, stage),
        }
    }

    fn mark_if_elected(&mut self, claim: Claim, attempt: Entry, ballot: Ballot) {
        match self.majority(&ballot) {
            Some(after) => {
                let key = claim.call.request.key.clone();
                let repeats = claim.repeats;
                let number = self.write(Edit::Mark { key, attempt: attempt.clone(), after, repeats });
                self.keep(number, claim, Stage::Marking(attempt));
            }
            None => self.keep(ballot.number(), claim, Stage::Voting(attempt, ballot)),
        }
    }

    /// Marks the attempts whose votes waited for batches that have now arrived.
    pub(super) fn mark_elected(&mut self) {
        let is_elected = |stage: &Stage| matches!(stage, Stage::Voting(_, ballot) if ballot.has_votes() && self.majority(ballot).is_some());
        let elected = self.claimant.running.iter().filter(|(_, (_, stage))| is_elected(stage));
        for number in Vec::from_iter(elected.map(|(number, _)| *number)) {
            if let Some((claim, Stage::Voting(attempt, ballot))) = self.claimant.running.remove(&number) {
                self.mark_if_elected(claim, attempt, ballot);
            }
        }
    }

    fn win(&mut self, claim: Claim, attempt: AttemptId, batch: Dot) {
        let request = &claim.call.request;
        if !claim.earlier.is_empty() {
            self.write(Edit::Replace(request.key.clone(), claim.earlier.clone()));
        }
        if claim.repeats.is_some() {
            return self.finish(claim, Outcome::Taken);
        }
        // Equal calls that were already waiting when the attempt was made share its result.
        let is_equal = |call: &Call| {
            call.number < attempt.number
                && (&call.request.owner, call.request.ttl_ms) == (&request.owner, request.ttl_ms)
        };
        if let Some(queue) = self.claimant.queues.get_mut(&request.key) {
            self.fx.extend(
                queue
                    .iter()
                    .filter(|call| is_equal(call))
                    .map(|call| Effect::Done(call.id, Outcome::Won(batch))),
            );
            queue.retain(|call| !is_equal(call));
        }
        self.finish(claim, Outcome::Won(batch));
    }

    /// Answers the call, and starts the next one for its key.
    fn finish(&mut self, claim: Claim, outcome: Outcome) {
        self.fx.push(Effect::Done(claim.call.id, outcome));
        let key = claim.call.request.key;
        match self.claimant.queues.get_mut(&key).and_then(VecDeque::pop_front) {
            Some(call) => self.read(Claim::new(call, claim.blockers)),
            None => drop(self.claimant.queues.remove(&key)),
        }
    }

    pub(super) fn tick_claims(&mut self) {
        // Calls that time out together would otherwise leave their queue one in each tick.
        let now = self.now;
        let mut late = Vec::new();
        for queue in self.claimant.queues.values_mut() {
            late.extend(std::iter::from_fn(|| queue.pop_front_if(|call| call.deadline <= now)));
        }
        for call in late {
            let why = self.why_timed_out("other calls for the key have used up the time");
            self.fx.push(Effect::Done(call.id, Outcome::Unavailable(why)));
        }
        for (number, (claim, mut stage)) in std::mem::take(&mut self.claimant.running) {
            match &mut stage {
                _ if claim.call.deadline <= now => self.time_out(number, claim, stage),
                Stage::Pausing { until } if *until <= now => self.read(claim),
                Stage::Voting(_, ballot)
                | Stage::StoringMark(_, ballot)
                | Stage::StoringConfirmation(_, _, ballot) => {
                    self.repeat_if_due(ballot);
                    self.keep(number, claim, stage);
                }
                _ => self.keep(number, claim, stage),
            }
        }
    }

    fn time_out(&mut self, number: u64, claim: Claim, stage: Stage) {
        let key = claim.call.request.key.clone();
        let cause = match stage {
            Stage::Reading | Stage::Pausing { .. } if !claim.blockers.is_empty() => {
                "an attempt of another owner blocks the key"
            }
            Stage::Reading | Stage::Pausing { .. } => "the vote could not be completed",
            Stage::Attempting(attempt) => {
                self.claimant.abandoned.insert(number, (key, attempt.id));
                "this node's datastore is too slow"
            }
            Stage::Voting(attempt, _) => {
                self.write(Edit::Discard(key, attempt.id));
                "too few voters have answered"
            }
            Stage::Marking(_) | Stage::StoringMark(..) => "too few voters have confirmed the claim",
            Stage::Confirming(_) => "this node's datastore is too slow",
            Stage::StoringConfirmation(attempt, batch, _) => return self.win(claim, attempt, batch),
        };
        let why = if claim.is_hold() { self.why_lock_timed_out(cause) } else { self.why_timed_out(cause) };
        self.finish(claim, Outcome::Unavailable(why));
    }
}
