//! The state machine: events to effects. Each module below adds one concern to it, and only they see its fields.

mod acks;
mod catch_up;
mod close;
mod compare;
mod copies;
mod fanout;
mod fleeting;
mod flow;
mod handover;
mod hello;
mod join;
mod lag;
mod members;
mod missing;
mod news;
mod overdue;
mod push;
mod receipts;
mod serve;
mod state;
mod sync;
mod transit;

pub use self::flow::SlowestPeer;

use self::catch_up::CatchUp;
use self::close::Failures;
use self::compare::Comparison;
use self::copies::Copies;
use self::fleeting::Publishers;
use self::flow::Awaited;
pub use self::handover::Handover;
use self::join::Joining;
pub use self::lag::Lag;
use self::members::profile;
use self::missing::Missing;
use self::news::Recent;
use self::push::{Ingest, Source};
use self::state::Transfer;
use crate::congestion::PROBE_ID;
use crate::event::{Effect, Event, LinkId, Millis, PeerView};
use crate::link::{Link, Wanted};
use crate::meter::Meter;
use crate::routes::Routes;
use crate::{Config, Identity};
use bytes::Bytes;
use numax_crdt::{NodeId, Origin, Read, Told, VersionVector};
use numax_swim::{self as swim, Swim};
use numax_wire::{Aliases, Answer, Message, News, WireError};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};

/// Digests, vectors, pings and impatient pulls that a link may bring in one round. The protocol sends some ten, and a few hundred
/// may have queued up behind a stall; each digest costs its receiver a pass over a vector.
const MAX_REQUESTS: u32 = 1_000;

/// Origins of a vector that count as one more of those: two of the largest vectors fit into a round.
const ORIGINS_AS_ONE: usize = 2_000;

/// How long a peer that sent more is to stay away, in milliseconds.
const RETRY_AFTER_MS: u64 = 5_000;

/// Counts of events that are too frequent for a [`Report`](crate::Report).
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// Published messages that were dropped because the queue of a link was full.
    pub messages_dropped: u64,
    /// Comparisons of all rows with a peer.
    pub comparisons: u64,
    /// Children that were dropped from a writer's tree because their links were congested.
    pub children_shed: u64,
}

/// The protocol of one node.
#[derive(Debug)]
pub struct Cluster {
    config: Config,
    identity: Identity,
    rng: ChaCha8Rng,
    swim: Swim,
    now: Millis,
    /// This node's version vector, as of the end of the state transfer that it receives, if any.
    own: VersionVector,
    /// Batches that follow on `own` without a gap and were handed to the datastore, where they may wait for others.
    received: VersionVector,
    /// Batches that came in bulk. They are not pushed on, unless awaited: neighbours have them, or are pulling them too.
    caught_up: VersionVector,
    /// This node's batches that were pushed before their sync ended.
    pushed_ahead: VersionVector,
    routes: Routes,
    recent: Recent,
    missing: Missing,
    aliases: Aliases,
    publishers: Publishers,
    links: BTreeMap<LinkId, Link>,
    next_round: Millis,
    /// Rounds before this time send no digest.
    next_digest: Millis,
    next_tick: Millis,
    /// Under which number the datastore was asked how far it is, for a round.
    looking: Option<u64>,
    /// The state transfer that this node receives.
    transfer: Option<Transfer>,
    /// The last request that was made before the datastore answered a step of a transfer.
    last_request_before_step: u64,
    /// Batches that are on their way into the log, by request.
    ingests: BTreeMap<u64, Ingest>,
    awaited: BTreeMap<Origin, Awaited>,
    copies: Copies,
    /// Running datastore reads for receipts, including those of links that have ended.
    receipt_reads: BTreeSet<u64>,
    meter: Meter,
    /// Pages that are being read, by request: for which link, the peer's number for it, and the answer if that fails.
    reads: BTreeMap<u64, (LinkId, u64, Answer)>,
    comparison: Comparison,
    lags: BTreeMap<NodeId, lag::History>,
    totals: Totals,
    joining: Option<Joining>,
    catch_up: Option<CatchUp>,
    /// This node's own batches that peers had when their links ended.
    on_former_peers: VersionVector,
    failures: BTreeMap<NodeId, Failures>,
    /// The last number given to a request, ours to peers included.
    last_request: u64,
}

impl Cluster {
    /// A node that has not started. All its randomness comes from `seed`, which must differ between processes.
    #[must_use]
    pub fn new(config: Config, identity: Identity, seed: u64) -> Self {
        let profile = profile(&identity.name, identity.addresses.clone(), Bytes::new());
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        Self {
            swim: Swim::new(identity.node, identity.began, profile, rng.random())
                .with_reconnect_delays(config.reconnect),
            publishers: Publishers::new(Origin { node: identity.node, start: rng.random() }),
            config,
            identity,
            rng,
            now: Millis(0),
            own: VersionVector::default(),
            links: BTreeMap::new(),
            next_round: Millis(0),
            next_digest: Millis(0),
            looking: None,
            next_tick: Millis::NEVER,
            received: VersionVector::default(),
            caught_up: VersionVector::default(),
            pushed_ahead: VersionVector::default(),
            routes: Routes::default(),
            recent: Recent::default(),
            missing: Missing::default(),
            aliases: Aliases::default(),
            transfer: None,
            last_request_before_step: 0,
            ingests: BTreeMap::new(),
            awaited: BTreeMap::new(),
            copies: Copies::default(),
            receipt_reads: BTreeSet::new(),
            meter: Meter::default(),
            reads: BTreeMap::new(),
            comparison: Comparison::default(),
            lags: BTreeMap::new(),
            totals: Totals::default(),
            joining: None,
            catch_up: None,
            on_former_peers: VersionVector::default(),
            failures: BTreeMap::new(),
            last_request: 0,
        }
    }

    /// Takes an event at a time that never goes back, and appends what is to be done. Events of links that are gone
    /// do nothing.
    pub fn step(&mut self, now: Millis, event: Event, fx: &mut Vec<Effect>) {
        self.now = self.now.max(now);
        match event {
            Event::Start { vector, transfer, has_peers } => {
                let rows = transfer.as_ref().map_or(&vector, |transfer| &transfer.knows);
                self.joining = Some(Joining::new(has_peers && rows.is_empty(), self.now));
                self.own = vector;
                self.transfer = transfer.map(|state| Transfer::new(state, true));
                self.schedule_round();
                self.tell_members(swim::Event::Timer, fx);
                self.go_on(fx);
            }
            Event::TrackCatchUp => self.track_catch_up(),
            Event::Contacts(contacts) => self.tell_members(swim::Event::Contacts(contacts), fx),
            Event::Found { address, peer } => self.tell_members(swim::Event::Found { address, peer }, fx),
            Event::Addresses(addresses) => self.describe(addresses, self.swim.profile().facts().clone(), fx),
            Event::Facts(facts) => self.describe(self.swim.profile().addresses().to_vec(), facts, fx),
            Event::LinkUp { link, peer, dialed } => self.link_up(link, peer, dialed, fx),
            Event::LinkDown { link } => self.forget(link, fx),
            Event::LinkRefused { link } => self.give_way(link, fx),
            Event::Frame { link, message } => self.message(link, message, fx),
            Event::Receiving { link, class } => self.receiving(link, class, fx),
            Event::BadFrame { link, error } => self.refuse(link, error, fx),
            Event::Backlog(links) => {
                for (link, bytes) in links {
                    if let Some(state) = self.links.get_mut(&link) {
                        state.backlog = bytes;
                        self.send_pieces(link, fx);
                    }
                }
            }
            Event::WantAck(batch) => self.want_ack(batch, fx),
            Event::EnableCopies => self.enable_copies(fx),
            Event::AwaitCopies(requests) => self.await_copies(requests, fx),
            Event::Syncing(batches) => {
                self.push_ahead(batches, fx);
                self.request_receipts(fx);
            }
            Event::Applied(batches) => {
                let runs = batches.chunk_by(|(a, _), (b, _)| a.origin == b.origin);
                let lasts = runs.filter_map(<[_]>::last);
                lasts.clone().for_each(|(dot, _)| self.advanced(*dot));
                if lasts.clone().any(|(dot, _)| dot.origin.node != self.identity.node) {
                    self.meter.applies(self.now);
                }
                self.push(&batches, fx);
                self.forget_pushed_ahead();
                lasts.for_each(|(dot, _)| self.acknowledge_progress(dot.origin, fx));
                self.request_receipts(fx);
                self.prepare_receipts(|origin| batches.iter().any(|(dot, _)| dot.origin == *origin), fx);
            }
            Event::Told { request, outcome } => self.told(request, outcome, fx),
            Event::Timer => self.timer(fx),
            Event::MeasureLag => self.measure_lag(fx),
            Event::Publish { module, topic, payload } => self.publish(module, topic, payload, fx),
            Event::HandOver => self.hand_over(fx),
            Event::Stop(why) => self.stop(&why, fx),
        }
    }

    /// When [`Event::Timer`] is wanted. May change with every event.
    #[must_use]
    pub fn wake(&self) -> Millis {
        self.next_round.min(self.next_tick).min(self.swim.wake())
    }

    /// The members of the cluster, as this node sees them.
    #[must_use]
    pub fn membership(&self) -> &Swim {
        &self.swim
    }

    /// Counts since the start.
    #[must_use]
    pub fn totals(&self) -> Totals {
        self.totals
    }

    /// The peers that can be talked to, in the order in which their links came up.
    #[must_use]
    pub fn peers(&self) -> Vec<PeerView> {
        self.links.iter().filter_map(|(id, link)| link.view(*id)).collect()
    }

    /// Bytes of batches of the link that has most of them on their way into the log: about
    /// [`Config::ingest_bytes`] at most.
    #[must_use]
    pub fn ingesting(&self) -> usize {
        self.links.values().map(|link| link.ingesting).max().unwrap_or(0)
    }

    fn timer(&mut self, fx: &mut Vec<Effect>) {
        self.tell_members(swim::Event::Timer, fx);
        if self.next_tick <= self.now {
            self.tick(fx);
        }
        if self.next_round <= self.now {
            self.schedule_round();
            self.links.values_mut().for_each(|link| link.requests = 0);
            self.probe_copies(fx);
            // Each question holds a thread, and a datastore that is stuck would get all of them.
            if self.looking.is_none() {
                let request = self.next_request();
                self.looking = Some(request);
                fx.push(Effect::Read { request, read: Read::Progress });
            }
        }
    }

    /// The datastore has answered.
    fn told(&mut self, request: u64, outcome: Result<Told, String>, fx: &mut Vec<Effect>) {
        match outcome {
            Ok(Told::Ingested(done)) => self.ingested(request, Ok(done), fx),
            Ok(Told::Log(page)) => self.log_read(request, page, fx),
            Ok(Told::State(page)) => self.state_read(request, page, fx),
            Ok(Told::Digest { vector, rows, bytes }) => self.rows_read(request, &vector, rows, bytes, fx),
            Ok(Told::Stored(stored)) => self.send_receipt(request, stored, fx),
            Ok(Told::Progress { vector, transfer }) => {
                // This corrects what was missed or rolled back, too.
                self.own = vector;
                if self.looking.take_if(|looking| *looking == request).is_some() {
                    self.look_at_transfer(request, transfer);
                    self.round(fx);
                } else {
                    self.state_taken(request, Ok(transfer), fx);
                }
            }
            Err(_) if self.receipt_reads.contains(&request) => self.send_receipt(request, None, fx),
            Err(_) if self.looking == Some(request) => self.looking = None,
            Err(_) if self.comparison.reading == Some(request) => self.comparison.reading = None,
            Err(reason) if self.reads.contains_key(&request) => self.not_read(request, reason, fx),
            Err(reason) if self.ingests.contains_key(&request) => self.ingested(request, Err(reason), fx),
            Err(reason) => self.state_taken(request, Err(reason), fx),
        }
    }

    fn message(&mut self, link: LinkId, message: Message, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        let peer = state.peer;
        state.heard = self.now;
        state.requests += match &message {
            Message::Digest(_)
            | Message::Rows(_)
            | Message::Inspect { .. }
            | Message::Members(swim::Message::Ping(_) | swim::Message::Digest { .. }) => 1,
            Message::Vector(origins)
            | Message::WantVector(origins)
            | Message::News(News { others: origins, .. }) => {
                1 + u32::try_from(origins.len() / ORIGINS_AS_ONE).unwrap_or(MAX_REQUESTS)
            }
            Message::WantReceipt { batches, .. } => {
                u32::try_from(batches.len() / ORIGINS_AS_ONE).unwrap_or(MAX_REQUESTS)
            }
            Message::Pull { .. } | Message::PullState { .. } => u32::from(state.serving.is_busy()),
            _ => 0,
        };
        if state.requests > MAX_REQUESTS {
            return self.refuse(link, WireError::RateLimited { retry_after_ms: RETRY_AFTER_MS }, fx);
        }
        match message {
            Message::Hello(hello) if state.hello.is_none() => self.hello(link, hello, fx),
            Message::Error(error) => self.peer_error(link, error, fx),
            Message::Skipped { .. } => {}
            // The node handles these outside the protocol.
            Message::Inspect { .. } | Message::Inspected { .. } | Message::Claims(_) | Message::Traces(_) => {
            }
            // These have streams of their own, so they may overtake the hello. Anti-entropy brings batches again.
            Message::Push(_) | Message::Piece { .. } if !state.ready() => {}
            Message::Fleeting(message) => self.fleeting(link, message, fx),
            _ if !state.ready() => self.refuse(link, WireError::NoHello, fx),
            Message::Hello(hello) => {
                if state.hello.as_ref() != Some(&hello) {
                    self.malformed(link, "the peer sent a second, different hello".into(), fx);
                }
            }
            Message::Members(swim::Message::Pong(PROBE_ID)) => state.probes.note_answer(self.now),
            Message::Members(message) => self.tell_members(swim::Event::Message { peer, message }, fx),
            Message::Digest(parts) => self.peer_digest(link, &parts, fx),
            Message::Vector(vector) => self.peer_vector(link, &vector, fx),
            Message::WantVector(origins) => self.peer_wants_vector(link, &origins, fx),
            Message::Rows(digest) => self.peer_rows(link, digest, fx),
            Message::News(news) => self.peer_news(link, news, fx),
            Message::Aliases { first, origins } => self.peer_aliases(link, first, origins, fx),
            Message::AliasesKnown(count) => {
                state.aliases_known = count.clamp(state.aliases_known, state.aliases_told)
            }
            Message::Prune(writers) => self.set_child(link, &writers, false),
            Message::WantAck(batch) => self.peer_wants_ack(link, batch, fx),
            Message::Ack { last, intake } => self.peer_ack(link, last, intake, fx),
            Message::WantReceipt { batches, synced } => self.peer_wants_receipt(link, batches, synced, fx),
            Message::Receipt { stored, available } => self.peer_receipt(link, &stored, available, fx),
            Message::Graft(writers) => self.set_child(link, &writers, true),
            Message::FleetingAck(bytes) => self.fleeting_ack(link, bytes, fx),
            Message::Push(batches) => self.ingest(link, batches, Source::Push, fx),
            Message::Pushing { last, others } => self.peer_is_pushing(link, last, &others),
            Message::Pull { id, from } => self.asked(link, id, Wanted::Log(from), fx),
            Message::PullState { id, from, vectors, abridged } => {
                self.asked(link, id, Wanted::State { from, vectors, abridged }, fx);
            }
            Message::Piece { id, at, of, bytes } => self.piece(link, id, (at, of), bytes, fx),
        }
        self.tell_members(swim::Event::Heard { peer }, fx);
    }

    /// Forgets a link, and goes on without it.
    fn forget(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        let Some(gone) = self.links.remove(&link) else { return };
        if gone.ready() && self.links_with(gone.peer).next().is_none() {
            self.tell_members(swim::Event::LinkDown { peer: gone.peer }, fx);
        }
        self.keep_confirmations(&gone);
        self.forget_receipts(gone);
        self.routes.link_down(link);
        self.awaited.values_mut().for_each(|awaited| awaited.link_down(link));
        self.joining.iter_mut().for_each(|joining| joining.lost(link));
        self.go_on(fx);
    }

    fn next_request(&mut self) -> u64 {
        self.last_request += 1;
        self.last_request
    }

    fn schedule_round(&mut self) {
        let fifth = self.config.sync_interval_ms / 5;
        let shortest = self.config.sync_interval_ms - fifth;
        self.next_round = self.now.plus(shortest + self.rng.random_range(0..=2 * fifth));
    }

    /// What is done about once a second.
    fn round(&mut self, fx: &mut Vec<Effect>) {
        let limit = self.config.hello_timeout_ms;
        let silent = |link: &Link| !link.ready() && link.since.plus(limit) <= self.now;
        let silent: Vec<LinkId> =
            self.links.iter().filter(|(_, link)| silent(link)).map(|(id, _)| *id).collect();
        for link in silent {
            self.refuse(link, WireError::NoHello, fx);
        }
        for link in self.links.values_mut() {
            link.probes.begin_round(self.config.congestion_bytes, self.now);
            link.announced.prune(&self.own, self.now);
            if link.asked.take_if(|asked| asked.heard.plus(self.config.silence_ms) <= self.now).is_some() {
                link.more = false;
                let transfer = self.transfer.iter_mut();
                transfer.for_each(|transfer| (transfer.sender, transfer.informed) = (None, None));
            }
        }
        let ready = self.links.iter().filter(|(_, link)| link.ready()).map(|(id, _)| *id);
        ready.collect::<Vec<_>>().into_iter().for_each(|link| self.tell_aliases(link, fx));
        self.forget_acks();
        self.remind_of_acks(fx);
        self.repeat_fleeting_acks(fx);
        self.missing.adapt();
        self.publishers.forget_silent(self.now);
        if self.next_digest <= self.now {
            self.next_digest = self.now.plus(self.config.digest_pause_ms);
            self.ask_somebody(fx);
        }
        self.compare_rows(fx);
        self.go_on(fx);
    }
}
