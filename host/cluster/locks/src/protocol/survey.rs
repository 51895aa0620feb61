//! Reads all locks and proposals now and then, and finds the sessions that need a takeover.
//!
//! A takeover is always safe, but it fails the running turns of its session. So a node that suspects another first exchanges its
//! batches with a majority, and then looks again. A node that is itself cut off, or was frozen, therefore seals nothing.

use std::collections::BTreeMap;

use numax_claims::{Entry, Event as VoteEvent, Outcome};
use numax_crdt::{Key, NodeId, Origin, VersionVector};

use super::{Locks, Purpose, Stage};
use crate::config::Planted;
use crate::owner::Owner;
use crate::store::{Found, Query, session_of};

/// The time between two surveys while there are no locks, in milliseconds. Such a survey reads three empty ranges.
const IDLE_MS: u64 = 2_000;

/// The same while there are locks.
const BUSY_MS: u64 = 1_000;

/// The same when there is a reason to look.
const SOON_MS: u64 = 250;

/// How long a holder must be suspect or gone before its session is taken over.
const DOWN_MS: u64 = 3_000;

/// The same for a hold whose node runs, but neither releases it nor reports a running turn. Its disk may have failed.
const OVERDUE_MS: u64 = 15_000;

/// Who will free a lock, as one node sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HolderState {
    /// The holder runs, and releases the lock when its turns are decided.
    Running,
    /// The holder is down or cut off. A takeover starts shortly, if a majority of the voters runs.
    Down,
    /// This node is taking the holder's session over, or is about to.
    TakingOver,
    /// A node of an older release took the lock, and is down or has been upgraded since. Only an operator can release it.
    Abandoned,
}

#[derive(Debug)]
pub(super) struct Survey {
    /// When the next one is due. None on a node without voters, which takes no locks.
    due: Option<u64>,
    began: u64,
    is_reading: bool,
    /// For each session of a node that is down, since when that is known.
    down: BTreeMap<Origin, u64>,
    /// For each hold of another node, since when it has shown no progress.
    holds: BTreeMap<(Key, Owner), u64>,
    probe: Probe,
}

/// The exchange with a majority that comes before a takeover of another node's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Probe {
    None,
    Running,
    Passed,
    /// The open read began after it had passed.
    Current,
}

impl Survey {
    pub(super) fn new(config: &numax_claims::Config) -> Self {
        let due = (!config.is_alone && !config.voters.is_empty()).then_some(0);
        Self {
            due,
            began: 0,
            is_reading: false,
            down: BTreeMap::new(),
            holds: BTreeMap::new(),
            probe: Probe::None,
        }
    }

    pub(super) fn wake(&self) -> u64 {
        self.due.filter(|_| !self.is_reading).unwrap_or(u64::MAX)
    }
}

impl Locks {
    /// The state of a lock's claim, by the membership that the protocol was last given.
    #[must_use]
    pub fn holder_state(&self, entry: &Entry) -> HolderState {
        let is_own = entry.node == self.node;
        match session_of(entry) {
            Some(session) if self.own.origin() == Some(session) => HolderState::Running,
            Some(session) if is_own || self.is_taking_over(session) => HolderState::TakingOver,
            Some(_) if self.is_down(entry.node) => HolderState::Down,
            None if is_own || self.is_down(entry.node) => HolderState::Abandoned,
            _ => HolderState::Running,
        }
    }

    fn is_down(&self, node: NodeId) -> bool {
        self.membership.as_ref().is_some_and(|membership| !membership.alive.contains(&node))
    }

    pub(super) fn holder_is_busy(&mut self, key: &Key, node: NodeId) {
        for ((held, owner), since) in &mut self.survey.holds {
            if held == key && owner.session.node == node {
                *since = self.now;
            }
        }
    }

    pub(super) fn survey_soon(&mut self) {
        self.survey_within(SOON_MS);
    }

    fn survey_within(&mut self, pause_ms: u64) {
        self.survey.due = self.survey.due.map(|due| due.min(self.survey.began + pause_ms));
    }

    pub(super) fn tick_survey(&mut self) {
        if !self.names.is_empty() {
            self.survey_within(BUSY_MS);
        }
        if self.survey.wake() <= self.now {
            self.survey.due = Some(self.now + IDLE_MS);
            self.survey.began = self.now;
            self.survey.is_reading = true;
            if self.survey.probe == Probe::Passed {
                self.survey.probe = Probe::Current;
            }
            self.read(Purpose::Survey, Query::All);
        }
    }

    pub(super) fn probe_done(&mut self, outcome: &Outcome) {
        let has_passed = matches!(outcome, Outcome::Synced(_));
        self.survey.probe = if has_passed { Probe::Passed } else { Probe::None };
        self.survey_within(if has_passed { 0 } else { SOON_MS });
    }

    pub(super) fn survey_done(&mut self, found: Option<Found>) {
        self.survey.is_reading = false;
        let is_probed = self.survey.probe == Probe::Current;
        if is_probed {
            self.survey.probe = Probe::None;
        }
        let Some(found) = found else { return };
        if found != Found::default() {
            self.survey_within(BUSY_MS);
        }
        self.note_ages(&found);
        for (key, entries) in &found.locks {
            if entries.is_empty() {
                self.release_once(key, "");
            }
            entries.iter().for_each(|entry| self.release_if_left_over(key, entry));
        }
        for (&session, rows) in &found.sessions {
            let is_current = self.own.origin() == Some(session);
            if session.node == self.node {
                if rows.is_sealed || !is_current {
                    self.take_over_to(session, rows.end);
                }
            } else if !self.is_responsible(&found, session) {
                // A large cluster must not run a takeover on each of its nodes.
            } else if rows.is_sealed || is_probed && self.is_overdue(session) {
                self.take_over_to(session, rows.end);
            } else if self.is_overdue(session) && self.survey.probe == Probe::None {
                self.survey.probe = Probe::Running;
                self.call(Purpose::Survey, |call| VoteEvent::Sync(call, VersionVector::new()));
            }
        }
    }

    fn note_ages(&mut self, found: &Found) {
        // Without a majority, the fault may be this node's, and no holder can decide its turns.
        if self.claims.why_no_lock_majority().is_some()
            && !self.config.has_bug(Planted::SuspectsWithoutMajority)
        {
            self.survey.down.clear();
            self.survey.holds.clear();
        }
        let down = found.sessions.keys().filter(|it| it.node != self.node && self.is_down(it.node));
        let down = down.map(|session| (*session, self.survey.down.get(session).copied().unwrap_or(self.now)));
        self.survey.down = down.collect();
        if !self.survey.down.is_empty() {
            self.survey_soon();
        }
        let mut holds = BTreeMap::new();
        for (key, entries) in &found.locks {
            for owner in entries.iter().filter_map(|entry| Owner::parse(&entry.owner)) {
                let hold = (key.clone(), owner);
                let since = self.survey.holds.get(&hold).copied().unwrap_or(self.now);
                holds.insert(hold, since);
            }
        }
        self.survey.holds = holds;
    }

    fn is_overdue(&self, session: Origin) -> bool {
        let mut holds = self.survey.holds.iter().filter(|((_, owner), _)| owner.session == session);
        self.survey.down.get(&session).is_some_and(|since| since + DOWN_MS <= self.now)
            || holds.any(|(_, since)| since + OVERDUE_MS <= self.now)
    }

    /// Whether this node is a voter, or waits for one of the session's names.
    fn is_responsible(&self, found: &Found, session: Origin) -> bool {
        let wanted = found.locks.iter().filter(|(key, _)| self.names.contains_key(key));
        let is_voter = self.config.claims.voters.contains(&self.config.claims.name);
        (is_voter && !self.config.has_bug(Planted::TakeoverNeedsWaiter))
            || wanted.flat_map(|(_, entries)| entries).any(|entry| session_of(entry) == Some(session))
    }

    /// Releases a claim of this node's session that it neither holds nor is claiming. A failed vote or release leaves one, and no turn
    /// of it is undecided. The entry may be outdated, since an owner that was given up never returns.
    pub(super) fn release_if_left_over(&mut self, key: &Key, entry: &Entry) {
        let Some(owner) = Owner::parse(&entry.owner) else { return };
        let is_in_use = match self.names.get(key).map(|name| &name.stage) {
            Some(Stage::Claiming(claiming, _)) => *claiming == owner,
            Some(Stage::Holding(hold)) => hold.owner == owner,
            _ => false,
        };
        if !is_in_use && self.own.get(owner.session).is_some() {
            self.release_once(key, &entry.owner);
        }
    }

    fn release_once(&mut self, key: &Key, owner: &str) {
        let purpose = Purpose::Release(key.clone(), owner.to_owned());
        if !self.open.values().any(|open| *open == purpose) {
            self.release(key, owner.to_owned());
        }
    }
}
