//! The state machine. Each module below adds one role to it.
//!
//! A claim or an eviction is stored under the number of the read, write or ballot that it waits for. Each step gives it a new
//! number, so a late result finds nothing and is dropped.

mod ballot;
mod claimant;
mod eviction;
mod locks;
mod seat;
mod status;
mod sync;
mod voter;

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::{Dot, NodeId, Origin, VersionVector, mix};

pub use self::status::{HeardNode, Status, VoterState};
use crate::config::Config;
use crate::event::{Effect, Event};
use crate::message::{Answer, Beacon, MAX_HOPS, Message, Question};
use crate::routes::{BEACON_MS, Routes};
use crate::store::Edit;

/// The time between two ticks while a call or a question is open, in milliseconds.
const BUSY_TICK_MS: u64 = 10;

/// The same while the node only catches up.
const CATCH_UP_TICK_MS: u64 = 100;

/// The claims protocol of one node.
#[derive(Debug)]
pub struct Claims {
    config: Config,
    /// The hash of the voter list.
    list: u64,
    /// The random number of this process.
    run: u64,
    now: u64,
    last_tick: u64,
    last_number: u64,
    next_beacon: u64,
    routes: Routes,
    applied: VersionVector,
    claimant: claimant::Claimant,
    evictions: BTreeMap<u64, eviction::Eviction>,
    confirmations: locks::Confirmations,
    /// The ballots of [`Event::Sync`], each with its call.
    syncs: BTreeMap<u64, (u64, ballot::Ballot)>,
    voter: voter::Voter,
    seat: seat::Seating,
    fx: Vec<Effect>,
}

impl Claims {
    /// A node that has not started. `run` must be random, and differ between processes.
    #[must_use]
    pub fn new(config: Config, run: u64) -> Self {
        Self {
            list: config.voters.hash(),
            seat: seat::Seating::new(&config),
            config,
            run,
            now: 0,
            last_tick: 0,
            // An answer to an earlier process must not match a ballot of this one.
            last_number: mix(run) >> 1,
            next_beacon: 0,
            routes: Routes::default(),
            applied: VersionVector::new(),
            claimant: claimant::Claimant::default(),
            evictions: BTreeMap::new(),
            confirmations: locks::Confirmations::default(),
            syncs: BTreeMap::new(),
            voter: voter::Voter::default(),
            fx: Vec::new(),
        }
    }

    /// Takes an event at a time in milliseconds that never goes back, and returns what is to be done.
    pub fn step(&mut self, now: u64, event: Event) -> Vec<Effect> {
        self.now = self.now.max(now);
        if matches!(event, Event::Timer | Event::Peers(_)) {
            self.note_majority();
        }
        match event {
            Event::Timer => self.tick(),
            Event::Peers(peers) => self.set_peers(peers),
            Event::Message { peer, body } => {
                if let Ok(message) = Message::decode(body) {
                    self.receive(peer, message);
                }
            }
            Event::Applied(batches) => {
                self.applied.merge(&batches);
                self.inspect();
                self.mark_elected();
                self.finish_syncs();
            }
            Event::Claim(call, request) => self.begin_claim(call, request),
            Event::Evict(call, key, entry) => self.evict(Some(call), key, entry),
            Event::Confirm(call, key, attempt, batches) => {
                self.begin_confirmation(call, (key, attempt), batches)
            }
            Event::Sync(call, batches) => self.begin_sync(call, batches),
            Event::Read(number, entries) => self.claim_read(number, entries),
            Event::Written(number, written) => {
                self.eviction_written(number, &written);
                let batch = written.and_then(|dot| dot.ok_or_else(|| "a write changed nothing".to_owned()));
                self.claim_written(number, &batch);
                self.binding_written(number, &batch);
            }
            Event::Inspected(result) => self.inspected(result),
            Event::SeatSaved(result) => self.seat_saved(result),
        }
        std::mem::take(&mut self.fx)
    }

    /// When [`Event::Timer`] is wanted; `u64::MAX` for never. It may change with every event.
    #[must_use]
    pub fn wake(&self) -> u64 {
        if self.has_open_work() {
            self.last_tick + BUSY_TICK_MS
        } else if self.seat.is_catching_up() {
            self.last_tick + CATCH_UP_TICK_MS
        } else if self.sends_beacons() {
            self.next_beacon
        } else {
            u64::MAX
        }
    }

    /// Whether it waits for batches. When this turns true, give it the whole version vector in an [`Event::Applied`].
    #[must_use]
    pub fn is_busy(&self) -> bool {
        self.has_open_work() || self.seat.is_catching_up()
    }

    fn has_open_work(&self) -> bool {
        self.claimant.is_busy()
            || !self.evictions.is_empty()
            || self.confirmations.is_busy()
            || !self.syncs.is_empty()
            || self.voter.is_busy()
    }

    fn tick(&mut self) {
        self.last_tick = self.now;
        self.tick_seat();
        self.tick_claims();
        self.tick_evictions();
        self.tick_confirmations();
        self.tick_syncs();
        self.tick_questions();
        if self.next_beacon <= self.now && self.sends_beacons() {
            self.send_beacon();
            self.check_binding();
        }
    }

    /// A former voter goes on, because the others may need it to complete their change of the list.
    fn sends_beacons(&self) -> bool {
        !self.config.is_alone
            && (self.config.voters.contains(&self.config.name) || self.config.seat.is_some())
    }

    fn set_peers(&mut self, peers: BTreeSet<NodeId>) {
        let has_new = !peers.is_subset(&self.routes.peers);
        self.routes.peers = peers;
        if has_new && self.sends_beacons() {
            self.send_beacon();
        }
    }

    fn send_beacon(&mut self) {
        self.next_beacon = self.now + BEACON_MS;
        let origin = Origin { node: self.config.node, start: self.run };
        let beacon = Beacon { origin, number: self.next_number(), hops: 0, profile: self.profile() };
        self.flood(beacon, None);
    }

    fn flood(&mut self, beacon: Beacon, from: Option<NodeId>) {
        let voter = beacon.origin.node;
        let body = Message::Beacon(beacon).encode();
        let peers = self.routes.peers.iter().filter(|peer| Some(**peer) != from && **peer != voter);
        self.fx.extend(peers.map(|&peer| Effect::Send { peer, body: body.clone() }));
    }

    fn receive(&mut self, peer: NodeId, message: Message) {
        match message {
            Message::Beacon(beacon) => {
                let is_new =
                    beacon.origin.node != self.config.node && self.routes.hear(self.now, peer, &beacon);
                // An idle node that does not vote has no timer.
                if is_new {
                    self.note_majority();
                }
                if is_new && usize::from(beacon.hops) < MAX_HOPS {
                    self.flood(Beacon { hops: beacon.hops + 1, ..beacon }, Some(peer));
                }
            }
            Message::Question { to, path, question } => self.route_question(to, path, question),
            Message::Answer { path, answer } => self.route_answer(path, answer),
        }
    }

    fn route_question(&mut self, to: NodeId, mut path: Vec<NodeId>, question: Question) {
        if to == self.config.node {
            return self.take_question(path, question);
        }
        if let Some(peer) = self.routes.next_hop(to).filter(|_| path.len() < MAX_HOPS) {
            path.push(self.config.node);
            self.fx.push(Effect::Send { peer, body: Message::Question { to, path, question }.encode() });
        }
    }

    fn route_answer(&mut self, mut path: Vec<NodeId>, answer: Answer) {
        match path.pop() {
            Some(peer) => {
                self.fx.push(Effect::Send { peer, body: Message::Answer { path, answer }.encode() })
            }
            None => {
                self.claim_answered(&answer);
                self.eviction_answered(&answer);
                self.confirmation_answered(&answer);
                self.sync_answered(&answer);
                self.catch_up_answered(answer);
            }
        }
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Returns the number under which the result comes.
    fn write(&mut self, edit: Edit) -> u64 {
        let number = self.next_number();
        self.fx.push(Effect::Write(number, edit));
        number
    }
}

fn vector_of(batch: Dot) -> VersionVector {
    VersionVector::from_iter([(batch.origin, batch.seq)])
}
