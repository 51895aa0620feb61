//! Finds the claims that no running process holds, and decides who may release each.
//!
//! A node looks at each claim that blocks one of its turns. It also reads all locks now and then, so that a lock is freed even if
//! nobody waits for it.

use std::collections::BTreeMap;

use numax_claims::Entry;
use numax_crdt::{Key, NodeId, VersionVector};

use super::{Locks, Stage};
use crate::config::Planted;
use crate::event::{Effect, Membership, Report};
use crate::owner::Owner;
use crate::store::Found;

/// The time between two surveys while there are no locks, in milliseconds. Such a survey is one read of an empty range.
const IDLE_MS: u64 = 5_000;

/// The same while there are locks.
const BUSY_MS: u64 = 1_000;

/// The same when there is a reason to look.
const SOON_MS: u64 = 250;

/// How long a holder must be unreachable before it is reported. A node that has just started has yet to find its peers.
const REPORT_AFTER_MS: u64 = 3_000;

/// Who can free a lock, as one node sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HolderState {
    /// The holder runs, and releases the lock when its turns end.
    Running,
    /// The claim is this datastore's, and this process does not hold it. The node is releasing it.
    Releasing,
    /// The holder is retired, or is an earlier lineage of this node. The lock is freed once every member has responded.
    Recovering,
    /// The holder is down or cut off. The lock is freed when that node returns or is retired.
    Down,
}

#[derive(Debug)]
pub(super) struct Survey {
    /// When the next one is due. None on a node without voters, which takes no locks.
    due: Option<u64>,
    began: u64,
    /// The number of the open read.
    reading: Option<u64>,
    /// The unreachable holders, each with the time at which to report it. None once it is reported.
    down: BTreeMap<NodeId, Option<u64>>,
}

impl Survey {
    pub(super) fn new(config: &numax_claims::Config) -> Self {
        let due = (!config.is_alone && !config.voters.is_empty()).then_some(0);
        Self { due, began: 0, reading: None, down: BTreeMap::new() }
    }

    pub(super) fn wake(&self) -> u64 {
        self.due.filter(|_| self.reading.is_none()).unwrap_or(u64::MAX)
    }
}

impl Locks {
    /// The state of a lock's claim, by the membership that the protocol was last given.
    #[must_use]
    pub fn holder_state(&self, key: &Key, entry: &Entry) -> HolderState {
        let owner = match self.names.get(key).map(|name| &name.stage) {
            Some(Stage::Claiming(owner)) => Some(*owner),
            Some(Stage::Holding(hold)) => Some(hold.owner),
            _ => None,
        };
        if owner.is_some() && owner == Owner::parse(&entry.owner) {
            HolderState::Running
        } else {
            self.state_of(entry)
        }
    }

    /// The state of a claim that this process neither holds nor is claiming.
    pub(super) fn state_of(&self, entry: &Entry) -> HolderState {
        let keeps_lineage = self.config.has_bug(Planted::RestoreKeepsLineage);
        match Owner::parse(&entry.owner) {
            Some(owner) if owner.node == self.node => {
                match owner.lineage == self.config.lineage || keeps_lineage {
                    true => HolderState::Releasing,
                    false => HolderState::Recovering,
                }
            }
            Some(owner) if self.membership.retired.contains(&owner.node) => HolderState::Recovering,
            _ if self.membership.alive.contains(&entry.node) => HolderState::Running,
            _ => HolderState::Down,
        }
    }

    /// Applies the recovery table to a claim. The entry may be outdated, since an owner that was given up never returns.
    pub(super) fn recover_if_abandoned(&mut self, key: &Key, entry: &Entry, is_wanted: bool) {
        let is_free = match self.holder_state(key, entry) {
            HolderState::Releasing => true,
            HolderState::Down => self.config.has_bug(Planted::FreeWhenDead),
            // A round involves every member, so a large cluster must not run one for each of its nodes.
            HolderState::Recovering if is_wanted || entry.node == self.node || self.is_voter() => {
                return self.recover(key, &entry.owner);
            }
            HolderState::Recovering | HolderState::Running => false,
        };
        if is_free {
            self.release_once(key, &entry.owner);
        }
    }

    fn is_voter(&self) -> bool {
        self.config.claims.voters.contains(&self.config.claims.name)
    }

    fn release_once(&mut self, key: &Key, owner: &str) {
        if !self.releases.values().any(|open| open.0 == *key && open.1 == owner) {
            self.release(key, owner.to_owned(), VersionVector::new());
        }
    }

    pub(super) fn set_membership(&mut self, mut membership: Membership) {
        membership.members.insert(self.node);
        membership.members.retain(|node| !membership.retired.contains(node));
        let old = std::mem::replace(&mut self.membership, membership);
        if old.retired != self.membership.retired {
            self.survey_soon();
        }
        if old.retired != self.membership.retired || old.members != self.membership.members {
            self.restart_round();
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
            let number = self.next_number();
            (self.survey.due, self.survey.began) = (Some(self.now + IDLE_MS), self.now);
            self.survey.reading = Some(number);
            self.fx.push(Effect::Read(number, None));
        }
    }

    pub(super) fn survey_done(&mut self, number: u64, found: Option<Found>) {
        let Some(found) = self.survey.reading.take_if(|reading| *reading == number).and(found) else {
            return;
        };
        if !found.is_empty() {
            self.survey_within(BUSY_MS);
        }
        self.forget_freed(&found);
        let mut down = BTreeMap::<NodeId, (&Key, usize)>::new();
        for (key, entries) in &found {
            if entries.is_empty() {
                self.release_once(key, "");
            }
            for entry in entries {
                self.recover_if_abandoned(key, entry, false);
                if entry.marked && self.holder_state(key, entry) == HolderState::Down {
                    down.entry(entry.node).or_insert((key, 0)).1 += 1;
                }
            }
        }
        self.survey.down.retain(|node, _| down.contains_key(node));
        for (node, (key, locks)) in down {
            let report_at = self.survey.down.entry(node).or_insert(Some(self.now + REPORT_AFTER_MS));
            if report_at.take_if(|at| *at <= self.now).is_some() {
                let node = self.membership.name_of(node);
                self.fx.push(Effect::Report(Report::HolderDown { node, key: key.clone(), locks }));
            }
        }
    }
}
