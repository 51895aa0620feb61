//! A name that this node holds: it grants the lock to one turn after another, confirms their batches, and releases it.
//!
//! The next turn starts when the previous one has committed, and does not wait for its confirmation. One ballot runs at a time. The
//! turns that end meanwhile share the next one.

use numax_claims::{AttemptId, Event as VoteEvent, Outcome};
use numax_crdt::{Dot, Key, VersionVector};

use super::{Locks, Name, Stage};
use crate::config::{HOLD_MS, Planted};
use crate::event::Effect;
use crate::owner::Owner;

const FORCED: &str = "the lock was released by an operator or a recovery while this node held it";

#[derive(Debug)]
pub(super) struct Hold {
    pub(super) owner: Owner,
    attempt: AttemptId,
    /// Covers the mark, and every batch that was written under the hold.
    batches: VersionVector,
    /// From when on it is granted to no further turn.
    closes_at: u64,
    running: Option<u64>,
    /// The turns that wait for the open ballot. Empty if there is none.
    confirming: Vec<u64>,
    /// The turns that have ended since that ballot began.
    ended: Vec<u64>,
}

impl Hold {
    pub(super) fn new(owner: Owner, attempt: AttemptId, mark: Dot, now: u64) -> Self {
        Self {
            owner,
            attempt,
            batches: VersionVector::from_iter([(mark.origin, mark.seq)]),
            closes_at: now + HOLD_MS,
            running: None,
            confirming: Vec::new(),
            ended: Vec::new(),
        }
    }
}

impl Locks {
    /// `batches` is none for a turn that wants no confirmation.
    pub(super) fn end_turn(&mut self, turn: u64, batches: Option<&VersionVector>) {
        let Some(key) = self.turns.remove(&turn) else { return };
        self.with_name(&key, |this, _, name| match (&mut name.stage, batches) {
            (Stage::Holding(hold), _) if hold.running == Some(turn) => {
                hold.running = None;
                match batches {
                    Some(batches)
                        if batches.is_empty() && this.config.has_bug(Planted::ReadsSkipConfirmation) =>
                    {
                        this.fx.push(Effect::Confirmed(turn, Ok(())));
                    }
                    Some(batches) => {
                        hold.batches.merge(batches);
                        hold.ended.push(turn);
                    }
                    None => {}
                }
            }
            _ => name.waiting.retain(|waiting| waiting.id != turn),
        });
    }

    /// Grants the lock, opens a ballot or releases the name, as far as each is possible.
    pub(super) fn advance_hold(&mut self, key: &Key, name: &mut Name) {
        let Stage::Holding(hold) = &mut name.stage else { return };
        if hold.running.is_none()
            && self.now < hold.closes_at
            && let Some(turn) = name.waiting.pop_front()
        {
            hold.running = Some(turn.id);
            self.counters.granted += 1;
            self.fx.push(Effect::Granted(turn.id));
            if name.waiting.is_empty() && self.config.has_bug(Planted::ReleaseBeforeBatch) {
                hold.closes_at = self.now;
                self.release(key, hold.owner.to_string(), VersionVector::new());
            }
        }
        if let Some((reason, _)) = self.closed.clone().filter(|(_, deadline)| *deadline <= self.now) {
            self.fail(hold, &reason);
            self.calls.retain(|_, called| called != key);
        }
        if hold.confirming.is_empty() && !hold.ended.is_empty() {
            hold.confirming = std::mem::take(&mut hold.ended);
            self.counters.ballots += 1;
            self.call(Some(key), |call| {
                VoteEvent::Confirm(call, key.clone(), hold.attempt, hold.batches.clone())
            });
        }
        if hold.running.is_none() && hold.confirming.is_empty() {
            if !name.waiting.is_empty() {
                name.line.join(self.node);
            }
            self.send_line(key, &name.line);
            name.stage = Stage::Releasing(self.release(key, hold.owner.to_string(), VersionVector::new()));
        }
    }

    pub(super) fn ballot_done(&mut self, name: &mut Name, outcome: Outcome) {
        let Stage::Holding(hold) = &mut name.stage else { return };
        match outcome {
            Outcome::Confirmed => {
                self.fx.extend(hold.confirming.drain(..).map(|turn| Effect::Confirmed(turn, Ok(()))))
            }
            Outcome::Unavailable(why) => self.fail(hold, &why),
            _ => self.fail(hold, FORCED),
        }
    }

    /// Ends the hold's confirmations with an error, and grants it to no further turn.
    fn fail(&mut self, hold: &mut Hold, why: &str) {
        hold.closes_at = self.now;
        for turn in hold.confirming.drain(..).chain(hold.ended.drain(..)) {
            self.counters.unconfirmed += 1;
            self.fx.push(Effect::Confirmed(turn, Err(why.to_owned())));
        }
    }
}
