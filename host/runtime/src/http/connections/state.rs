//! What is known of an open connection or stream: enough to judge whether it gives way.

use super::NEW;
use super::client::Client;
use super::guaranteed::Answers;
use super::place::Place;
use crate::grant::ModuleGrant;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, Semaphore};

/// Stands for the time since when a connection is idle while it is not.
pub(super) const BUSY: u64 = u64::MAX;

/// How long a request may have waited for its client, or have been endless, in milliseconds, before it gives way
/// to those that need its room.
pub(super) const SILENCE: u64 = 2000;

/// The same for a stream that takes nothing of its answer while its module has no room: it costs its client a dozen bytes.
pub(super) const STALL: u64 = 200;

/// How much of a new socket's wait for its worker is not counted against it. A client can make that wait as long as it likes.
pub(super) const EXCUSED: u64 = 4000;

/// Bytes by which a client shows that it means to send or take a body.
const TOKEN: usize = 8 << 10;

/// What an entry among the connections is, and so what its end would free.
pub(super) enum Kind {
    Socket,
    /// A stream of HTTP/2. It has some of the room that all compete for, or else its socket's [own](State::own), or [extra](super::extra) room.
    Stream {
        socket: Arc<State>,
        has_room: bool,
    },
    /// A guest that goes on after its answer: it has an instance and nothing else.
    Guest,
}

impl Kind {
    pub(super) fn is_socket(&self) -> bool {
        matches!(self, Kind::Socket)
    }

    /// Of a stream, its socket.
    pub(super) fn carrier(&self) -> Option<&State> {
        match self {
            Kind::Stream { socket, .. } => Some(socket),
            Kind::Socket | Kind::Guest => None,
        }
    }

    /// Whether it has some of the room that all compete for.
    pub(super) fn has_room(&self) -> bool {
        matches!(self, Kind::Socket | Kind::Stream { has_room: true, .. })
    }

    /// Connections that its request keeps busy.
    pub(super) fn weight(&self) -> u64 {
        match self {
            Kind::Guest => 0,
            Kind::Socket => 1,
            Kind::Stream { .. } => 2,
        }
    }
}

pub(super) struct State {
    pub(super) kind: Kind,
    pub(super) client: Arc<Client>,
    /// Milliseconds from the server's start to its own.
    pub(super) opened: u64,
    /// The same, but later by the time for which it has waited for its worker before its first request.
    heard: AtomicU64,
    /// Since when it does that, or [`BUSY`].
    held_up: AtomicU64,
    /// How much of its [own time](State::own_time) it has for its first request.
    pub(super) time_to_ask: AtomicU64,
    /// Milliseconds from the server's start to when it became idle, or [`BUSY`].
    pub(super) idle: AtomicU64,
    /// The same for when it began to wait for its client: for more of his request, and for him to take more of his answer.
    pub(super) waits: [AtomicU64; 2],
    /// The same for when its answer counts as endless: a stream of events at once, any other after its time.
    pub(super) endless: AtomicU64,
    /// The same for when a module took its request; until then, when that got its place.
    pub(super) claimed: AtomicU64,
    /// The same for the first time that one took it, or that of one of its streams.
    pub(super) first_claimed: AtomicU64,
    pub(super) answers: Answers,
    /// While it is new it does not give way to a smaller client.
    pub(super) has_grace: AtomicBool,
    /// It has a request whose answer has not all been sent.
    pub(super) asked: AtomicBool,
    /// Its latest request, or that of a stream of it, has found its module full.
    refused: AtomicBool,
    /// The number of its latest request.
    pub(super) latest: AtomicU64,
    /// Its answer is over, but for what has not been sent yet.
    pub(super) over: AtomicBool,
    /// It has been given an answer in this poll of its task.
    pub(super) answered: AtomicBool,
    /// With the module whose request it has, or whose answer it has yet to flush.
    place: Mutex<Option<Place>>,
    /// Whose request it, or one of its streams, has had last.
    last: Mutex<Option<Arc<ModuleGrant>>>,
    /// Guests that run for it.
    pub(super) guests: AtomicUsize,
    /// Bytes of memory that they have.
    pub(super) memory: AtomicU64,
    /// When the last of them began.
    pub(super) guest_began: AtomicU64,
    /// A guest has had its request, so what waits of the answer counts as the module's memory.
    pub(super) had_guest: AtomicBool,
    /// Its latest answer was a stream of events.
    pub(super) had_events: AtomicBool,
    /// Its request is an [upload](super::uploads) that has had its turn.
    pub(super) is_upload: AtomicBool,
    /// Its own room, which one of its streams may have when there is no other.
    pub(super) own: Arc<Semaphore>,
    /// Its streams that have a request.
    pub(super) begun: AtomicU64,
    /// Those of them that count in a module's share. Only they keep it from being idle.
    pub(super) carried: AtomicU64,
    /// Bytes of answers that it has sent as a stream, or its streams have.
    pub(super) sent: AtomicUsize,
    /// Bytes of bodies that it has received as a socket, or its streams have.
    pub(super) received: AtomicUsize,
    /// It was told to close, so the next who needs room chooses another.
    pub(super) closing: AtomicBool,
    /// It has to, whatever it is doing: its client has too much.
    pub(super) evicted: AtomicBool,
    pub(super) close: Notify,
}

impl State {
    pub(super) fn new(kind: Kind, client: Arc<Client>, now: u64) -> State {
        State {
            kind,
            client,
            opened: now,
            heard: now.into(),
            held_up: BUSY.into(),
            time_to_ask: NEW.into(),
            idle: now.into(),
            waits: [BUSY.into(), BUSY.into()],
            endless: BUSY.into(),
            claimed: BUSY.into(),
            first_claimed: BUSY.into(),
            answers: Answers::default(),
            has_grace: false.into(),
            asked: false.into(),
            refused: false.into(),
            latest: 0.into(),
            over: false.into(),
            answered: false.into(),
            place: Mutex::default(),
            last: Mutex::default(),
            guests: 0.into(),
            memory: 0.into(),
            guest_began: now.into(),
            had_guest: false.into(),
            had_events: false.into(),
            is_upload: false.into(),
            own: Arc::new(Semaphore::new(1)),
            begun: 0.into(),
            carried: 0.into(),
            sent: 0.into(),
            received: 0.into(),
            closing: false.into(),
            evicted: false.into(),
            close: Notify::new(),
        }
    }

    /// It has a place from `now` on, instead of any other, and is busy.
    pub(super) fn hold(&self, place: Place, now: u64) {
        self.claimed.store(if matches!(self.kind, Kind::Guest) { BUSY } else { now }, Ordering::Relaxed);
        self.idle.store(BUSY, Ordering::Relaxed);
        self.set_refused(false);
        *self.kind.carrier().unwrap_or(self).last() = Some(place.grant().clone());
        *self.place() = Some(place);
    }

    pub(super) fn set_refused(&self, refused: bool) {
        self.refused.store(refused, Ordering::Relaxed);
        self.kind.carrier().inspect(|socket| socket.set_refused(refused));
    }

    /// Since when it has been idle, if a full module has had no room for it and it has had so much `time` to find some, or to ask again.
    pub(super) fn refused_since(&self, time: u64, now: u64) -> u64 {
        let is_refused = self.refused.load(Ordering::Relaxed) && self.carried.load(Ordering::Relaxed) == 0;
        // One that a module has served may be about to bring a proxy's request for a neighbour.
        let waits = self.asked.load(Ordering::Relaxed) && !self.over.load(Ordering::Relaxed);
        let time = if waits || self.first_claimed.load(Ordering::Relaxed) == BUSY { time } else { NEW };
        if is_refused { long(&self.idle, time, now) } else { BUSY }
    }

    /// Its module takes the request for which it has a place. A head alone does not bring that about.
    pub(super) fn has_arrived(&self, now: u64) {
        self.claimed.store(now, Ordering::Relaxed);
        let socket = self.kind.carrier().unwrap_or(self);
        if socket.first_claimed.fetch_min(now, Ordering::Relaxed) == BUSY {
            self.client.has_asked.store(true, Ordering::Relaxed);
            self.client.used_sockets.fetch_add(1, Ordering::Relaxed);
        }
        self.first_claimed.fetch_min(now, Ordering::Relaxed);
    }

    /// Gives up its place, if it has one; it is idle then.
    pub(super) fn release(&self, now: u64) -> Option<Place> {
        let place = self.place().take()?;
        self.kind.carrier().unwrap_or(self).answers.note(place.grant(), now);
        self.claimed.store(BUSY, Ordering::Relaxed);
        self.idle.store(now, Ordering::Relaxed);
        Some(place)
    }

    /// Since when nothing has happened that would keep it open; [`BUSY`] if something does.
    pub(super) fn idle_since(&self, now: u64) -> u64 {
        let silent = self.waits.iter().map(|since| long(since, SILENCE, now)).min().unwrap_or(BUSY);
        match self.carried.load(Ordering::Relaxed) {
            0 => self.idle.load(Ordering::Relaxed).min(silent),
            _ => silent,
        }
    }

    /// It waits for its worker from `now` on, or not any more. Counted against it, an overloaded worker would end no handshake at all.
    pub(super) fn set_held_up(&self, waits: bool, now: u64) {
        let since = self.held_up.load(Ordering::Relaxed);
        if waits {
            self.held_up.store(since.min(now), Ordering::Relaxed);
        } else if since != BUSY {
            self.heard.fetch_add(now.saturating_sub(since), Ordering::Relaxed);
            self.idle.fetch_max(now, Ordering::Relaxed);
            self.held_up.store(BUSY, Ordering::Relaxed);
        }
    }

    /// For how long it has been open until then, and not [held up](State::set_held_up).
    pub(super) fn own_time(&self, until: u64) -> u64 {
        let own = until
            .min(self.held_up.load(Ordering::Relaxed))
            .saturating_sub(self.heard.load(Ordering::Relaxed));
        own.max(until.saturating_sub(self.opened + EXCUSED))
    }

    /// Whether it is a socket whose request may still be on its way. If room is needed `urgently`, only its first one counts.
    pub(super) fn is_new(&self, now: u64, urgently: bool) -> bool {
        let time = match self.first_claimed.load(Ordering::Relaxed) {
            BUSY => self.time_to_ask.load(Ordering::Relaxed),
            _ if urgently => 0,
            _ => NEW,
        };
        self.kind.is_socket() && self.own_time(now) < time
    }

    /// Whether it is too new to give way to a smaller client.
    pub(super) fn is_in_grace(&self, now: u64) -> bool {
        // By the clock too, or a client that keeps its worker busy would gather any number of these.
        now < self.opened + 4 * NEW
            && (self.has_grace.load(Ordering::Relaxed) && self.is_new(now, false)
                || self.client.uses_its_sockets() && self.is_new(now, true))
    }

    /// Whether it, or its socket, is about to end. A request that began now could commit and lose its answer.
    pub(super) fn is_evicted(&self) -> bool {
        self.evicted.load(Ordering::Relaxed) || self.kind.carrier().is_some_and(State::is_evicted)
    }

    /// Since when its answer has been endless.
    pub(super) fn endless_since(&self, now: u64) -> u64 {
        long(&self.endless, SILENCE, now)
    }

    /// Since when it is a stream that has taken nothing at all of its answer, though its socket would.
    pub(super) fn stalled_since(&self, now: u64) -> u64 {
        let [_, answer] = &self.waits;
        let is_stalled = self.kind.carrier().is_some_and(|socket| !socket.waits_for_client())
            && self.sent.load(Ordering::Relaxed) == 0;
        if is_stalled { long(answer, STALL, now) } else { BUSY }
    }

    /// Whether it counts in a module's share of the connections. A guest that goes on after its answer does not.
    pub(super) fn is_claimed(&self) -> bool {
        self.claimed.load(Ordering::Relaxed) != BUSY
    }

    /// Whether its request has a place, and waits for more of the body.
    pub(super) fn uploads(&self) -> bool {
        let [request, _] = &self.waits;
        request.load(Ordering::Relaxed) != BUSY && self.is_claimed()
    }

    /// Whether it waits for a body, or as a stream to send one, on a connection that has moved next to nothing that way.
    pub(super) fn is_mute(&self, now: u64) -> bool {
        let ([request, answer], carrier) = (&self.waits, self.kind.carrier());
        let waits = |since| long(since, SILENCE, now) != BUSY;
        waits(request) && carrier.unwrap_or(self).received.load(Ordering::Relaxed) < TOKEN
            || waits(answer) && carrier.is_some_and(|socket| socket.sent.load(Ordering::Relaxed) < TOKEN)
    }

    /// For how long it has uploaded, if that is long; else [`BUSY`]. So the youngest goes first, and the others get to their end.
    pub(super) fn uploads_for(&self, now: u64) -> u64 {
        let since = long(&self.claimed, SILENCE, now);
        if self.uploads() && since != BUSY { now.saturating_sub(since) } else { BUSY }
    }

    /// Whether it ends for a client, whatever it is doing.
    pub(super) fn gives_way_to(&self, client: &Client) -> bool {
        self.client.outweighs(client)
            && (self.carried.load(Ordering::Relaxed) == 0 || self.client.has_far_more_sockets(client))
    }

    pub(super) fn waits_for_client(&self) -> bool {
        self.waits.iter().any(|since| since.load(Ordering::Relaxed) != BUSY)
    }

    /// Whether a module has had its request for more than a moment, and that goes at its client's pace.
    pub(super) fn is_transfer(&self, now: u64) -> bool {
        long(&self.claimed, STALL, now) != BUSY && self.waits_for_client()
    }

    /// Whether it has waited for its client for so long at a stretch.
    pub(super) fn has_waited_for_client(&self, time: u64, now: u64) -> bool {
        self.waits.iter().any(|since| long(since, time, now) != BUSY)
    }

    /// Whether its request will not end by itself in a moment.
    pub(super) fn is_lasting(&self, now: u64) -> bool {
        self.uploads() || self.stands(now)
    }

    /// Whether it has long waited for its client, or is endless.
    pub(super) fn stands(&self, now: u64) -> bool {
        self.idle_since(now).min(self.stalled_since(now)).min(self.endless_since(now)) != BUSY
    }

    pub(super) fn has_request(&self) -> bool {
        self.asked.load(Ordering::Relaxed) || self.begun.load(Ordering::Relaxed) > 0
    }

    /// Since when it has been idle, if that is long.
    pub(super) fn stale_since(&self, now: u64) -> u64 {
        let until = self.held_up.load(Ordering::Relaxed).clamp(now.saturating_sub(EXCUSED), now);
        Some(self.idle_since(now)).filter(|since| since.saturating_add(SILENCE) <= until).unwrap_or(BUSY)
    }

    /// Whether it is a socket that has nothing with any module at present.
    pub(super) fn pauses(&self) -> bool {
        self.kind.is_socket() && !self.is_claimed() && self.carried.load(Ordering::Relaxed) == 0
    }

    pub(super) fn has_guest(&self) -> bool {
        self.guests.load(Ordering::Relaxed) > 0
    }

    /// Since when it has been idle, if its guest has ended and may have left an answer that takes memory.
    pub(super) fn leftovers_since(&self, now: u64) -> u64 {
        if !self.has_guest() && self.had_guest.load(Ordering::Relaxed) { self.idle_since(now) } else { BUSY }
    }

    pub(super) fn is_of(&self, grant: &Arc<ModuleGrant>) -> bool {
        self.module(|of| of.is_of(grant)).unwrap_or(false)
    }

    /// Something about the module with which it has a place.
    pub(super) fn module<T>(&self, about: impl FnOnce(&ModuleGrant) -> T) -> Option<T> {
        self.place().as_ref().map(|place| about(place.grant()))
    }

    fn place(&self) -> MutexGuard<'_, Option<Place>> {
        self.place.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn last(&self) -> MutexGuard<'_, Option<Arc<ModuleGrant>>> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Since when, if that is so long ago; else [`BUSY`].
fn long(since: &AtomicU64, time: u64, now: u64) -> u64 {
    let since = since.load(Ordering::Relaxed);
    if since.saturating_add(time) <= now { since } else { BUSY }
}
