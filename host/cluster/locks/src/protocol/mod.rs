//! The state machine. Each module below adds one role to it.
//!
//! A name is in one [`Stage`] at a time: the node waits for it, claims it, holds it or releases it. A name that no local turn wants
//! has no state.

mod deciding;
mod holding;
mod line;
mod links;
mod session;
mod survey;
mod takeover;
mod waiting;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};

use numax_claims::{Claims, Effect as VoteEffect, Event as VoteEvent, Outcome};
use numax_crdt::{Dot, Key, NodeId, Origin, VersionVector, mix};

pub use self::survey::HolderState;
use crate::config::{Config, Planted};
use crate::event::{Effect, Event, MAX_CALL, Membership};
use crate::message::{Body, Message};
use crate::owner::Owner;
use crate::store::{Edit, Found, Query};

/// The time between two ticks while a name, a turn or a takeover is open, in milliseconds.
const TICK_MS: u64 = 10;

/// The pause before a step that has failed is repeated.
const RETRY_MS: u64 = 100;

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
    /// Sessions whose end it has claimed, and whose locks it has freed.
    pub takeovers: u64,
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
    /// None until it is first given.
    membership: Option<Membership>,
    own: session::Own,
    names: BTreeMap<Key, Name>,
    /// The lock of each turn that waits or runs.
    turns: BTreeMap<u64, Key>,
    /// The turns that wait for their confirmation.
    ended: Vec<deciding::Ended>,
    takeovers: BTreeMap<Origin, takeover::Takeover>,
    /// What each open call of the vote, read, write and publication is for, by its number.
    open: BTreeMap<u64, Purpose>,
    /// The reason and the deadline of [`Event::Close`].
    closed: Option<(String, u64)>,
    links: links::Links,
    survey: survey::Survey,
    counters: Counters,
    /// Events for the vote. It takes them after the present event, so that no handler runs inside another.
    for_vote: VecDeque<VoteEvent>,
    fx: Vec<Effect>,
}

#[derive(Debug, PartialEq, Eq)]
enum Purpose {
    /// Claiming or reading a lock.
    Name(Key),
    /// With the owner.
    Release(Key, String),
    /// Opening or checking this node's session, or deciding its turns.
    Session(Origin),
    Takeover(Origin),
    Survey,
    Eviction,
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
    awaits_takeover: bool,
    /// Whether it was already waiting when the present claim began.
    has_claimed: bool,
}

#[derive(Debug)]
enum Stage {
    Waiting(waiting::Wait),
    /// With the time at which the claim began.
    Claiming(Owner, u64),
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
            // A session can outlast its process, and must not repeat the number of a claim.
            last_number: mix(run) >> 2,
            membership: None,
            own: session::Own::None,
            names: BTreeMap::new(),
            turns: BTreeMap::new(),
            ended: Vec::new(),
            takeovers: BTreeMap::new(),
            open: BTreeMap::new(),
            closed: None,
            links: links::Links::default(),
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
            Event::Members(membership) => self.membership = Some(membership),
            Event::Changed(keys) => keys.iter().for_each(|key| self.with_name(key, Self::changed)),
            Event::Lock(turn, request) => self.begin_turn(turn, request),
            Event::Finish(turn, ending) => self.end_turn(turn, Some(ending)),
            Event::Cancel(turn) => self.end_turn(turn, None),
            Event::TakeOver(session) => self.take_over(session),
            Event::Close { reason, deadline } => {
                self.closed = Some((reason, deadline));
                self.tick_names();
            }
            Event::Reopen => self.closed = None,
            Event::Read(number, found) => self.read_done(number, found),
            Event::Written(number, heads) => self.write_done(number, heads),
            Event::Published(number, last) => self.publication_done(number, last),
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
        let is_idle = self.names.is_empty() && self.ended.is_empty() && self.takeovers.is_empty();
        let tick = if is_idle { u64::MAX } else { self.last_tick + TICK_MS };
        self.claims.wake().min(tick).min(self.survey.wake())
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
        !self.open.values().any(|purpose| matches!(purpose, Purpose::Release(..)))
            && self.names.values().all(|name| matches!(name.stage, Stage::Waiting(_)))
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
        self.tick_decisions();
        self.tick_names();
        self.tick_survey();
        self.tick_takeovers();
    }

    fn tick_names(&mut self) {
        self.with_each_name(Self::refuse_late_turns);
    }

    fn with_each_name(&mut self, change: impl Fn(&mut Self, &Key, &mut Name)) {
        for key in Vec::from_iter(self.names.keys().cloned()) {
            self.with_name(&key, &change);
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
            Body::Busy(key) => self.holder_is_busy(&key, from.node),
        }
    }

    fn call_done(&mut self, call: u64, outcome: Outcome) {
        match self.open.remove(&call) {
            Some(Purpose::Name(key)) => self.with_name(&key, |this, _, name| this.claim_done(name, outcome)),
            Some(Purpose::Session(session)) => self.ballot_done(session, outcome),
            Some(Purpose::Takeover(session)) => self.takeover_voted(session, outcome),
            Some(Purpose::Survey) => self.probe_done(&outcome),
            _ => {}
        }
    }

    fn read_done(&mut self, number: u64, found: Result<Found, String>) {
        match self.open.remove(&number) {
            Some(Purpose::Name(key)) => {
                let entries =
                    found.map(|found| Vec::from_iter(found.locks.into_iter().flat_map(|(_, it)| it)));
                entries.iter().flatten().for_each(|entry| self.release_if_left_over(&key, entry));
                self.with_name(&key, |this, key, name| this.wait_read(key, name, number, entries));
            }
            Some(Purpose::Session(session)) => self.session_checked(session, found.ok()),
            Some(Purpose::Takeover(session)) => self.takeover_read(session, found.ok()),
            Some(Purpose::Survey) => self.survey_done(found.ok()),
            _ => {}
        }
    }

    fn write_done(&mut self, number: u64, heads: Result<VersionVector, String>) {
        match self.open.remove(&number) {
            Some(Purpose::Release(key, _)) => self.release_done(number, &key, heads.is_ok()),
            Some(Purpose::Session(session)) => self.session_opened(session, heads),
            Some(Purpose::Takeover(session)) => self.takeover_written(session, heads.ok()),
            _ => {}
        }
    }

    fn publication_done(&mut self, number: u64, last: Result<u64, String>) {
        match self.open.remove(&number) {
            Some(Purpose::Session(session)) => self.turns_published(session, last),
            Some(Purpose::Takeover(session)) => self.takeover_published(session, last.ok()),
            _ => {}
        }
    }

    /// Returns the number under which the result comes, as do the next functions.
    fn call(&mut self, purpose: Purpose, event: impl FnOnce(u64) -> VoteEvent) -> u64 {
        let call = self.next_number() | (MAX_CALL + 1);
        self.open.insert(call, purpose);
        self.for_vote.push_back(event(call));
        call
    }

    fn read(&mut self, purpose: Purpose, query: Query) -> u64 {
        self.start(purpose, |number| Effect::Read(number, query))
    }

    fn write(&mut self, purpose: Purpose, edit: Edit) -> u64 {
        self.start(purpose, |number| Effect::Write(number, edit))
    }

    fn publish(&mut self, purpose: Purpose, last: Dot) -> u64 {
        self.start(purpose, |number| Effect::Publish(number, last))
    }

    fn start(&mut self, purpose: Purpose, effect: impl FnOnce(u64) -> Effect) -> u64 {
        let number = self.next_number();
        self.open.insert(number, purpose);
        self.fx.push(effect(number));
        number
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn name_of(&self, node: NodeId) -> String {
        self.membership.as_ref().map_or_else(|| node.short(), |membership| membership.name_of(node))
    }
}
