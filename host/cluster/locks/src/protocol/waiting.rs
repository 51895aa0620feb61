//! A name that local turns want, and that this node does not hold.
//!
//! The node claims the key when it is free and no other node is ahead in its [line](super::line). Otherwise it reads the key after
//! each change. It tells each owner that it sees that it waits.

use std::collections::VecDeque;

use numax_claims::{Entry, Event as VoteEvent, Outcome};
use numax_crdt::Key;

use super::holding::Hold;
use super::line::Line;
use super::{HolderState, Locks, Name, Purpose, Stage, Turn};
use crate::event::{Effect, Refusal, Request};
use crate::message::Body;
use crate::owner::Owner;
use crate::store::Query;

/// After how many milliseconds a taken key is read again, in case a change or a message was lost.
const POLL_MS: u64 = 250;

/// How long a free key is left to the node that is first in line. It must cover a round trip between regions. A node that fails while
/// it waits delays the others by this much, once.
const YIELD_MS: u64 = 200;

/// The pause before the next claim, if the voters have reported a rival that has yet to reach this node.
const RETRY_MS: u64 = 10;

/// How long an unmarked attempt may block a lock before it is evicted. That is safe for a live attempt, but makes it start again.
const EVICT_AFTER_MS: u64 = 1_500;

#[derive(Debug)]
pub(super) struct Wait {
    seen: Seen,
    /// The number of the open read.
    reading: Option<u64>,
    /// When the key is to be read again.
    read_at: u64,
    /// The earliest time for the next claim.
    claim_at: u64,
}

/// What the node last knew of the key.
#[derive(Debug)]
enum Seen {
    Unknown,
    /// With the time since which the first node in line could have claimed it.
    Free(u64),
    Taken {
        entry: Entry,
        evict_at: u64,
        tell_at: u64,
    },
}

impl Wait {
    /// The node takes the key to be free. If it is not, the claim's own read shows that.
    pub(super) fn free(now: u64) -> Self {
        Self { seen: Seen::Free(now), reading: None, read_at: now + POLL_MS, claim_at: now }
    }

    pub(super) fn unknown(now: u64) -> Self {
        Self { seen: Seen::Unknown, reading: None, read_at: now, claim_at: now + RETRY_MS }
    }
}

impl Locks {
    pub(super) fn begin_turn(
        &mut self,
        id: u64,
        Request { key, unix_ms, deadline, awaits_takeover }: Request,
    ) {
        let closed = self.closed.as_ref().map(|(reason, _)| reason.clone());
        if let Some(why) = closed.or_else(|| self.claims.why_locks_fail(self.now)) {
            return self.refuse(id, Refusal::Unavailable(why));
        }
        self.turns.insert(id, key.clone());
        let stage = Stage::Waiting(Wait::free(self.now));
        self.names.entry(key.clone()).or_insert(Name {
            waiting: VecDeque::new(),
            line: Line::default(),
            stage,
        });
        self.with_name(&key, |_, _, name| {
            name.waiting.push_back(Turn { id, unix_ms, deadline, awaits_takeover, has_claimed: false })
        });
    }

    fn refuse(&mut self, turn: u64, refusal: Refusal) {
        self.turns.remove(&turn);
        self.counters.refused += u64::from(refusal != Refusal::HolderDown);
        self.fx.push(Effect::Refused(turn, refusal));
    }

    pub(super) fn refuse_if(&mut self, name: &mut Name, why: &str, is_refused: impl Fn(&Turn) -> bool) {
        self.turn_away(name, &Refusal::Unavailable(why.to_owned()), is_refused);
    }

    fn turn_away(&mut self, name: &mut Name, refusal: &Refusal, is_refused: impl Fn(&Turn) -> bool) {
        let refused = Vec::from_iter(name.waiting.iter().filter(|turn| is_refused(turn)).map(|turn| turn.id));
        name.waiting.retain(|turn| !is_refused(turn));
        refused.into_iter().for_each(|turn| self.refuse(turn, refusal.clone()));
    }

    pub(super) fn refuse_late_turns(&mut self, _: &Key, name: &mut Name) {
        let now = self.now;
        if let Some((reason, _)) = self.closed.clone() {
            self.refuse_if(name, &reason, |_| true);
        } else if name.waiting.iter().any(|turn| turn.deadline <= now) {
            let why = self.claims.why_no_lock_majority().unwrap_or_else(|| self.why_late(name));
            self.refuse_if(name, &why, |turn| turn.deadline <= now);
        } else if let Stage::Waiting(Wait { seen: Seen::Taken { entry, .. }, .. }) = &name.stage
            && self.holder_state(entry) != HolderState::Running
        {
            self.turn_away(name, &Refusal::HolderDown, |turn| !turn.awaits_takeover);
        }
    }

    fn why_late(&self, name: &Name) -> String {
        let entry = match &name.stage {
            Stage::Waiting(Wait { seen: Seen::Taken { entry, .. }, .. }) => entry,
            Stage::Holding(hold) if hold.is_running() => {
                return "other turns on this node have held the lock for too long".to_owned();
            }
            Stage::Holding(_) => return self.why_undecided(),
            _ => return "the vote on the lock has not ended in time".to_owned(),
        };
        let node = self.name_of(entry.node);
        match self.holder_state(entry) {
            HolderState::Running => format!("node {node} still holds the lock"),
            HolderState::Down | HolderState::TakingOver => {
                format!(
                    "node {node} failed while it held the lock, and the takeover has not ended yet; try again"
                )
            }
            HolderState::Abandoned => format!(
                "node {node} took the lock with an older release of numax, and has not released it; see `numax locks release`"
            ),
        }
    }

    pub(super) fn changed(&mut self, _: &Key, name: &mut Name) {
        if let Stage::Waiting(wait) = &mut name.stage {
            wait.read_at = self.now;
        }
    }

    /// Claims or reads the key if that is due. Returns whether the name still needs its state.
    pub(super) fn advance_wait(&mut self, key: &Key, name: &mut Name) -> bool {
        let Stage::Waiting(wait) = &mut name.stage else { return true };
        if let Seen::Free(since) = &mut wait.seen
            && *since + YIELD_MS <= self.now
            && name.line.first().is_some_and(|first| first != self.node)
        {
            name.line.skip_first();
            *since = self.now;
        }
        let Some(turn) = name.waiting.front() else {
            self.leave_line(key, &mut name.line);
            // A node that has just released remembers the line, so that its next turn does not overtake the others.
            return matches!(wait.seen, Seen::Free(_)) && name.line.first().is_some();
        };
        name.line.join(self.node);
        let is_first = name.line.first() == Some(self.node);
        if is_first && matches!(wait.seen, Seen::Free(_)) && wait.claim_at <= self.now {
            let Some(session) = self.session_for_claim() else { return true };
            let owner = Owner { session, number: self.next_number() };
            let request = numax_claims::Request {
                key: key.clone(),
                owner: owner.to_string(),
                ttl_ms: None,
                unix_ms: turn.unix_ms,
            };
            self.call(Purpose::Name(key.clone()), |call| VoteEvent::Claim(call, request));
            name.waiting.iter_mut().for_each(|turn| turn.has_claimed = true);
            name.stage = Stage::Claiming(owner, self.now);
        } else if wait.reading.is_none() && wait.read_at <= self.now {
            wait.reading = Some(self.read(Purpose::Name(key.clone()), Query::Lock(key.clone())));
            wait.read_at = self.now + POLL_MS;
        }
        true
    }

    pub(super) fn wait_read(
        &mut self,
        key: &Key,
        name: &mut Name,
        number: u64,
        entries: Result<Vec<Entry>, String>,
    ) {
        let Stage::Waiting(wait) = &mut name.stage else { return };
        if wait.reading.take_if(|reading| *reading == number).is_none() {
            return;
        }
        let entries = match entries {
            Ok(entries) => entries,
            Err(why) => return self.refuse_if(name, &why, |_| true),
        };
        let Some(entry) = entries.into_iter().max_by_key(|entry| entry.marked) else {
            if !matches!(wait.seen, Seen::Free(_)) {
                wait.seen = Seen::Free(self.now);
            }
            return;
        };
        let (mut evict_at, mut tell_at) = match &wait.seen {
            Seen::Taken { entry: known, evict_at, tell_at } if known.id == entry.id => (*evict_at, *tell_at),
            _ => (self.now + EVICT_AFTER_MS, self.now),
        };
        if entry.node != self.node {
            wait.claim_at = self.now;
            if name.line.first() == Some(entry.node) {
                name.line.skip_first();
            }
            if tell_at <= self.now {
                tell_at = self.now + POLL_MS;
                self.send(Some(entry.node), Body::Wait(key.clone()));
            }
        }
        if !entry.marked && evict_at <= self.now {
            evict_at = self.now + EVICT_AFTER_MS;
            self.call(Purpose::Eviction, |call| VoteEvent::Evict(call, key.clone(), entry.clone()));
        }
        wait.seen = Seen::Taken { entry, evict_at, tell_at };
    }

    pub(super) fn claim_done(&mut self, name: &mut Name, outcome: Outcome) {
        let Stage::Claiming(owner, claimed_at) = name.stage else { return };
        name.stage = Stage::Waiting(Wait::unknown(self.now));
        match outcome {
            Outcome::Held(..) if self.own.get(owner.session).is_none() => self.take_over(owner.session),
            Outcome::Held(..) => {
                self.counters.holds += 1;
                name.line.remove(self.node);
                name.stage = Stage::Holding(Hold::new(owner, claimed_at, self.now));
            }
            Outcome::Unavailable(why) => {
                self.refuse_if(name, &why, |turn| turn.has_claimed);
                // The vote may have left a mark.
                self.survey_soon();
            }
            _ => {}
        }
    }

    pub(super) fn release_done(&mut self, number: u64, key: &Key, is_written: bool) {
        if !is_written {
            // The survey finds the claim again, and so retries the release.
            self.survey_soon();
        }
        self.with_name(key, |this, key, name| match name.stage {
            Stage::Releasing(own) if own == number => name.stage = Stage::Waiting(Wait::free(this.now)),
            _ if is_written => this.changed(key, name),
            _ => {}
        });
    }
}
