//! A name that this node holds: it grants the lock to one turn after another, and releases it when their proposals are published.
//!
//! The next turn starts when the previous one has made its proposal, and does not wait for the decision.

use numax_crdt::Key;

use super::{Locks, Name, Purpose, Stage};
use crate::config::Planted;
use crate::event::{Effect, Ending};
use crate::message::Body;
use crate::owner::Owner;
use crate::store::Edit;

/// A hold is granted to further turns for this many times as long as its claim took, within these limits in milliseconds. A shorter
/// time lowers the rate of turns, because each hand-over costs a claim. A longer one makes the other nodes wait.
const HOLD_FACTOR: u64 = 10;
const MIN_HOLD_MS: u64 = 50;
const MAX_HOLD_MS: u64 = 500;

/// How often a holder tells the other nodes that a long turn is still running.
const BUSY_INTERVAL_MS: u64 = 4_000;

#[derive(Debug)]
pub(super) struct Hold {
    pub(super) owner: Owner,
    /// The last proposal that was made under it.
    wrote: u64,
    /// From when on it is granted to no further turn.
    closes_at: u64,
    running: Option<u64>,
    /// When a turn that is running by then is reported.
    busy_at: u64,
}

impl Hold {
    pub(super) fn new(owner: Owner, claimed_at: u64, now: u64) -> Self {
        let closes_at = now + ((now - claimed_at) * HOLD_FACTOR).clamp(MIN_HOLD_MS, MAX_HOLD_MS);
        Self { owner, wrote: 0, closes_at, running: None, busy_at: now + BUSY_INTERVAL_MS }
    }

    pub(super) fn is_running(&self) -> bool {
        self.running.is_some()
    }
}

impl Locks {
    /// `ending` is none for a turn that wants no confirmation.
    pub(super) fn end_turn(&mut self, turn: u64, ending: Option<Ending>) {
        let Some(key) = self.turns.remove(&turn) else { return };
        if let Some(ending) = ending {
            self.decide(turn, key.clone(), ending);
        }
        self.with_name(&key, |_, _, name| match &mut name.stage {
            Stage::Holding(hold) if hold.running == Some(turn) => {
                hold.running = None;
                hold.wrote = ending.and_then(|ending| ending.wrote).unwrap_or(hold.wrote);
            }
            _ => name.waiting.retain(|waiting| waiting.id != turn),
        });
    }

    /// Grants the lock or releases the name, as far as each is possible.
    pub(super) fn advance_hold(&mut self, key: &Key, name: &mut Name) {
        let Stage::Holding(hold) = &mut name.stage else { return };
        let session = hold.owner.session;
        let Some(published) = self.own.get(session).map(|own| own.published) else { return };
        if hold.running.is_none()
            && self.now < hold.closes_at
            && let Some(turn) = name.waiting.pop_front()
        {
            hold.running = Some(turn.id);
            self.counters.granted += 1;
            self.fx.push(Effect::Granted(turn.id, session));
        }
        if hold.running.is_some() && hold.busy_at <= self.now {
            hold.busy_at = self.now + BUSY_INTERVAL_MS;
            self.send(None, Body::Busy(key.clone()));
        }
        let is_published = hold.wrote <= published || self.config.has_bug(Planted::ReleasesAtTimeout);
        let is_decided = is_published && !self.is_deciding(key, session);
        if hold.running.is_none() && (is_decided || self.config.has_bug(Planted::ReleasesAfterProposing)) {
            if !name.waiting.is_empty() {
                name.line.join(self.node);
            }
            self.send_line(key, &name.line);
            name.stage = Stage::Releasing(self.release(key, hold.owner.to_string()));
        }
    }

    pub(super) fn release(&mut self, key: &Key, owner: String) -> u64 {
        self.write(Purpose::Release(key.clone(), owner.clone()), Edit::Release(key.clone(), owner))
    }
}
