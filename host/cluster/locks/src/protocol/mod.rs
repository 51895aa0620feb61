//! The state machine. Each module below adds one role to it.
//!
//! A name is in one [`Stage`] at a time: the node waits for it, claims it, holds it or releases it. A name that no local turn wants
//! has no state.

mod holding;
mod line;
mod links;
mod recovery;
mod survey;
mod waiting;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};

use numax_claims::{Claims, Effect as VoteEffect, Event as VoteEvent, Outcome};
use numax_crdt::{Key, NodeId, VersionVector, mix};

pub use self::survey::HolderState;
use crate::config::{Config, Planted};
use crate::event::{Effect, Event, MAX_CALL, Membership};
use crate::message::{Body, Message};
use crate::owner::Owner;
use crate::store::{Found, Release};

/// The time between two ticks while a name has state, in milliseconds.
const TICK_MS: u64 = 10;

/// What has happened on this node since its process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Claims that it has won.
    pub holds: u64,
    /// Turns that got their lock.
    pub granted: u64,
    /// Turns that did not get their lock.
    pub refused: u64,
    /// Turns that ended, and that no majority confirmed.
    pub unconfirmed: u64,
    /// Confirmation ballots. One ballot serves all turns that ended while the previous one ran.
    pub ballots: u64,
    /// Locks of retired nodes or earlier lineages that it has freed.
    pub recovered: u64,
}

/// The locks of one node, and the vote under them.
#[derive(Debug)]
pub struct Locks {
    config: Config,
    claims: Claims,
    node: NodeId,
    /// The random number of this process.
    run: u64,
    now: u64,
    last_tick: u64,
    last_number: u64,
    membership: Membership,
    names: BTreeMap<Key, Name>,
    /// The lock of each turn that waits or runs.
    turns: BTreeMap<u64, Key>,
    /// The lock of each open claim and confirmation.
    calls: BTreeMap<u64, Key>,
    /// The lock of each open read of one key.
    reads: BTreeMap<u64, Key>,
    /// The lock and the owner of each open release.
    releases: BTreeMap<u64, (Key, String)>,
    /// The reason and the deadline of [`Event::Close`].
    closed: Option<(String, u64)>,
    links: links::Links,
    survey: survey::Survey,
    recovery: recovery::Recovery,
    counters: Counters,
    /// Events for the vote. It takes them after the present event, so that no handler runs inside another.
    for_vote: VecDeque<VoteEvent>,
    fx: Vec<Effect>,
}

#[derive(Debug)]
struct Name {
    /// The local turns that wait, in the order of their arrival.
    waiting: VecDeque<Turn>,
    line: line::Line,
    stage: Stage,
}

#[derive(Debug)]
struct Turn {
    id: u64,
    unix_ms: u64,
    deadline: u64,
    /// Whether it was already waiting when the present claim began.
    has_claimed: bool,
}

#[derive(Debug)]
enum Stage {
    Waiting(waiting::Wait),
    Claiming(Owner),
    Holding(holding::Hold),
    /// With the number of the release.
    Releasing(u64),
}

impl Locks {
    /// A node that has not started. `run` must be random, and differ between processes.
    #[must_use]
    pub fn new(config: Config, run: u64) -> Self {
        let mut claims = config.claims.clone();
        if config.has_bug(Planted::UnsyncedConfirmation) {
            claims.planted = Some(numax_claims::Planted::UnsyncedConfirmation);
        }
        Self {
            node: claims.node,
            survey: survey::Survey::new(&claims),
            claims: Claims::new(claims, run),
            config,
            run,
            now: 0,
            last_tick: 0,
            // An answer to an earlier process must not match a round of this one.
            last_number: mix(run) >> 2,
            membership: Membership::default(),
            names: BTreeMap::new(),
            turns: BTreeMap::new(),
            calls: BTreeMap::new(),
            reads: BTreeMap::new(),
            releases: BTreeMap::new(),
            closed: None,
            links: links::Links::default(),
            recovery: recovery::Recovery::default(),
            counters: Counters::default(),
            for_vote: VecDeque::new(),
            fx: Vec::new(),
        }
    }

    /// Takes an event at a time in milliseconds that never goes back, and returns what is to be done.
    pub fn step(&mut self, now: u64, event: Event) -> Vec<Effect> {
        self.now = self.now.max(now);
        match event {
            Event::Vote(VoteEvent::Message { peer, body }) if Message::is_one(&body) => {
                if let Some(message) = Message::decode(body).ok().and_then(|it| self.receive(peer, it)) {
                    self.handle(message);
                }
            }
            Event::Vote(event) => {
                match &event {
                    VoteEvent::Timer => self.tick(),
                    VoteEvent::Peers(peers) => self.links.peers.clone_from(peers),
                    _ => {}
                }
                self.for_vote.push_front(event);
            }
            Event::Members(membership) => self.set_membership(membership),
            Event::Changed(keys) => keys.iter().for_each(|key| self.with_name(key, Self::changed)),
            Event::Lock(turn, request) => self.begin_turn(turn, request),
            Event::Finish(turn, batches) => self.end_turn(turn, Some(&batches)),
            Event::Cancel(turn) => self.end_turn(turn, None),
            Event::Close { reason, deadline } => {
                self.closed = Some((reason, deadline));
                self.tick_names();
            }
            Event::Reopen => self.closed = None,
            Event::Read(number, found) => self.read_done(number, found),
            Event::Released(number, result) => self.release_done(number, result.is_ok()),
            Event::Settled(number, batches) => self.settled(number, batches.ok()),
        }
        while let Some(event) = self.for_vote.pop_front() {
            for effect in self.claims.step(self.now, event) {
                match effect {
                    VoteEffect::Done(call, outcome) if call > MAX_CALL => self.call_done(call, outcome),
                    effect => self.fx.push(Effect::Vote(effect)),
                }
            }
        }
        std::mem::take(&mut self.fx)
    }

    /// When the vote's [timer](numax_claims::Event::Timer) is wanted; `u64::MAX` for never. It may change with every event.
    #[must_use]
    pub fn wake(&self) -> u64 {
        let names = if self.names.is_empty() { u64::MAX } else { self.last_tick + TICK_MS };
        self.claims.wake().min(names).min(self.survey.wake()).min(self.recovery.wake())
    }

    /// Whether it waits for batches. When this turns true, give it the whole version vector in an
    /// [`Applied`](numax_claims::Event::Applied).
    #[must_use]
    pub fn is_busy(&self) -> bool {
        self.claims.is_busy() || !self.names.is_empty()
    }

    /// Whether this process neither holds, claims nor is releasing any lock.
    #[must_use]
    pub fn has_released_all(&self) -> bool {
        self.releases.is_empty() && self.names.values().all(|name| matches!(name.stage, Stage::Waiting(_)))
    }

    /// Whether a turn's batch must be [synced before it is replicated](numax_replica::LocalBatch::sync_first).
    /// Only a planted bug makes this false.
    #[must_use]
    pub fn syncs_before_replication(&self) -> bool {
        !self.config.has_bug(Planted::ReplicateBeforeSync)
    }

    /// The vote, for its status and settings. Its events must go through [`step`](Self::step).
    pub fn claims(&mut self) -> &mut Claims {
        &mut self.claims
    }

    /// See [`Counters`].
    #[must_use]
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// The number of local turns that wait for a lock.
    #[must_use]
    pub fn waiting_for(&self, key: &Key) -> usize {
        self.names.get(key).map_or(0, |name| name.waiting.len())
    }

    /// The number of local turns that wait for any lock.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.names.values().map(|name| name.waiting.len()).sum()
    }

    fn tick(&mut self) {
        self.last_tick = self.now;
        self.tick_names();
        self.tick_survey();
        self.tick_recovery();
    }

    fn tick_names(&mut self) {
        for key in Vec::from_iter(self.names.keys().cloned()) {
            self.with_name(&key, Self::refuse_late_turns);
        }
    }

    /// Changes a name's state, if it has any, and then takes the steps that have become possible.
    fn with_name(&mut self, key: &Key, change: impl FnOnce(&mut Self, &Key, &mut Name)) {
        let Some((key, mut name)) = self.names.remove_entry(key) else { return };
        change(self, &key, &mut name);
        self.advance_hold(&key, &mut name);
        if self.advance_wait(&key, &mut name) {
            self.names.insert(key, name);
        }
    }

    fn handle(&mut self, Message { from, body, .. }: Message) {
        match body {
            Body::Wait(key) => self.node_waits(&key, from.node),
            Body::Next(key, nodes) => self.line_received(&key, nodes),
            Body::Ask { round, retired } => self.asked(from.node, round, retired),
            Body::Answer { round, members, batches } => self.answered(from, round, &members, &batches),
        }
    }

    fn call_done(&mut self, call: u64, outcome: Outcome) {
        let Some(key) = self.calls.remove(&call) else { return };
        self.with_name(&key, |this, _, name| match name.stage {
            Stage::Claiming(owner) => this.claim_done(name, owner, outcome),
            _ => this.ballot_done(name, outcome),
        });
    }

    fn read_done(&mut self, number: u64, found: Result<Found, String>) {
        let Some(key) = self.reads.remove(&number) else { return self.survey_done(number, found.ok()) };
        let entries = found.map(|found| Vec::from_iter(found.into_iter().flat_map(|(_, entries)| entries)));
        entries.iter().flatten().for_each(|entry| self.recover_if_abandoned(&key, entry, true));
        self.with_name(&key, |this, key, name| this.wait_read(key, name, number, entries));
    }

    /// Returns the number under which the result comes.
    fn release(&mut self, key: &Key, owner: String, after: VersionVector) -> u64 {
        let number = self.next_number();
        self.releases.insert(number, (key.clone(), owner.clone()));
        self.fx.push(Effect::Release(number, Release { key: key.clone(), owner, after }));
        number
    }

    fn release_done(&mut self, number: u64, is_written: bool) {
        let Some((key, owner)) = self.releases.remove(&number) else { return };
        self.recovery_written(number, &key, &owner, is_written);
        if !is_written {
            // The survey finds the claim again, and so retries the release.
            self.survey_soon();
        }
        self.with_name(&key, |this, key, name| match name.stage {
            Stage::Releasing(own) if own == number => {
                name.stage = Stage::Waiting(waiting::Wait::free(this.now))
            }
            _ if is_written => this.changed(key, name),
            _ => {}
        });
    }

    /// Gives the vote a call. Its outcome goes to the name `key`, if that is given.
    fn call(&mut self, key: Option<&Key>, event: impl FnOnce(u64) -> VoteEvent) {
        let call = self.next_number() | (MAX_CALL + 1);
        self.calls.extend(key.map(|key| (call, key.clone())));
        self.for_vote.push_back(event(call));
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}
