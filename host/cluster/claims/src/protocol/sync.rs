//! An exchange of batches with a majority, which is about no key. The takeover of locks and jobs need it.
//!
//! It asks the question of a voter that catches up.

use numax_crdt::VersionVector;

use super::Claims;
use crate::event::{Effect, Outcome};
use crate::message::{Answer, Question};

impl Claims {
    pub(super) fn begin_sync(&mut self, call: u64, after: VersionVector) {
        let question = Question { ballot: self.next_number(), after, subject: None };
        let ballot = self.ask_as(question, true);
        self.syncs.insert(ballot.number(), (call, ballot));
    }

    pub(super) fn sync_answered(&mut self, answer: &Answer) {
        if self.is_vote(answer)
            && let Some((_, ballot)) = self.syncs.get_mut(&answer.ballot)
        {
            ballot.add(answer, answer.heads.clone());
            self.finish_syncs();
        }
    }

    pub(super) fn finish_syncs(&mut self) {
        for (number, (call, ballot)) in std::mem::take(&mut self.syncs) {
            match self.majority(&ballot) {
                Some(heads) => self.fx.push(Effect::Done(call, Outcome::Synced(heads))),
                None => drop(self.syncs.insert(number, (call, ballot))),
            }
        }
    }

    pub(super) fn tick_syncs(&mut self) {
        for (number, (call, mut ballot)) in std::mem::take(&mut self.syncs) {
            if ballot.began + self.config.timeout_ms <= self.now {
                self.fx.push(Effect::Done(
                    call,
                    Outcome::Unavailable("too few voters have answered".to_owned()),
                ));
            } else {
                self.repeat_if_due(&mut ballot);
                self.syncs.insert(number, (call, ballot));
            }
        }
    }
}
