//! The open connections: no more than there is room for, none that is idle keeps another one out, and one module's requests
//! do not keep all of them busy. Each stream of HTTP/2 counts as a connection of its own, because it holds as much.

mod asker;
mod client;
mod lobby;
mod searches;

use super::pinned::Spare;
use crate::grant::ModuleGrant;
use crate::shares::Supply;
pub(super) use asker::Asker;
use bytes::Bytes;
use client::{Client, Clients};
use http_body::{Body, Frame, SizeHint};
pub(super) use lobby::Lobby;
use searches::{Need, Search, Searches};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use wasmtime_wasi_http::{Error, WasiBody};

/// How often a connection that waits to be let in looks for one that has become idle.
const RETRY: Duration = Duration::from_millis(20);

/// How often a stream does that before it is refused. Unlike a connection it holds memory meanwhile.
const ATTEMPTS: usize = 5;

/// Stands for the time since when a connection is idle while it is not.
const BUSY: u64 = u64::MAX;

/// How long a request may have waited for its client, or have been endless, in milliseconds, before it gives way
/// to those that need its room.
const SILENCE: u64 = 2000;

/// The same for a stream that takes nothing of its answer while its module has no room: it costs its client a dozen bytes.
const STALL: u64 = 200;

/// For how long no other takes the room of a new socket, in milliseconds: its request may still be on its way.
const NEW: u64 = 250;

/// Connections among which a search costs little.
const FEW_OPEN: usize = 256;

/// All connections of a server.
pub(super) struct Connections {
    room: Arc<Semaphore>,
    /// The part of that which sockets may take. Streams push none out, so without the rest sockets could leave them nothing.
    sockets: Arc<Semaphore>,
    /// How many are closed when one needs room. Each waits for its worker's next round: one at a time, a crowd would be let in
    /// by the hundred a second.
    ahead: usize,
    /// See [`Spare`].
    spare: Arc<Semaphore>,
    clients: Clients,
    /// Those that are not busy, for modules to share.
    quiet: Supply,
    open: Mutex<BTreeMap<u64, Arc<State>>>,
    searches: Searches,
    next: AtomicU64,
    start: Instant,
}

struct State {
    client: Arc<Client>,
    /// Milliseconds from the server's start to its own.
    opened: u64,
    /// Milliseconds from the server's start to when it became idle, or [`BUSY`].
    idle: AtomicU64,
    /// The same for when it began to wait for its client: for more of his request, and for him to take more of his answer.
    waits: [AtomicU64; 2],
    /// The same for when its answer counts as endless: a stream of events at once, any other after its time.
    endless: AtomicU64,
    /// The same for when a module took its request.
    claimed: AtomicU64,
    /// It has a request whose answer has not all been sent.
    asked: AtomicBool,
    /// Its answer is over, but for what has not been sent yet.
    over: AtomicBool,
    /// It has been given an answer in this poll of its task.
    answered: AtomicBool,
    /// Whose request it has.
    grant: Mutex<Option<Arc<ModuleGrant>>>,
    /// Guests that run for it.
    guests: AtomicUsize,
    /// A guest has had its request, so what waits of the answer counts as the module's memory.
    had_guest: AtomicBool,
    /// Of a stream, its connection.
    carrier: Option<Arc<State>>,
    /// Its own room, which one of its streams may have when there is no other.
    own: Arc<Semaphore>,
    /// Its streams that count in a module's share. Only those keep it from being idle.
    carried: AtomicU64,
    /// Bytes of answers that it has sent as a stream, or its streams have.
    sent: AtomicUsize,
    /// It was told to close, so the next who needs room chooses another.
    closing: AtomicBool,
    /// It has to, whatever it is doing: its client has too much.
    evicted: AtomicBool,
    close: Notify,
}

impl State {
    /// Since when nothing has happened that would keep it open; [`BUSY`] if something does.
    fn idle_since(&self, now: u64) -> u64 {
        let silent = self.waits.iter().map(|since| long(since, SILENCE, now)).min().unwrap_or(BUSY);
        match self.carried.load(Ordering::Relaxed) {
            0 => self.idle.load(Ordering::Relaxed).min(silent),
            _ => silent,
        }
    }

    /// Connections that its request keeps busy.
    fn weight(&self) -> u64 {
        1 + u64::from(self.carrier.is_some())
    }

    /// Since when its answer has been endless.
    fn endless_since(&self, now: u64) -> u64 {
        long(&self.endless, SILENCE, now)
    }

    /// Since when it is a stream that has taken nothing at all of its answer.
    fn stalled_since(&self, now: u64) -> u64 {
        let [_, answer] = &self.waits;
        let is_stalled = self.carrier.is_some() && self.sent.load(Ordering::Relaxed) == 0;
        if is_stalled { long(answer, STALL, now) } else { BUSY }
    }

    /// Whether it counts in a module's share of the connections. A guest that goes on after its answer does not.
    fn is_claimed(&self) -> bool {
        self.claimed.load(Ordering::Relaxed) != BUSY
    }

    /// Whether a guest has its request, and waits for more of the body.
    fn uploads(&self) -> bool {
        let [request, _] = &self.waits;
        request.load(Ordering::Relaxed) != BUSY && self.is_claimed()
    }

    /// For how long it has uploaded, if that is long; else [`BUSY`]. So the youngest goes first, and the others get to their end.
    fn uploads_for(&self, now: u64) -> u64 {
        let since = long(&self.claimed, SILENCE, now);
        if self.uploads() && since != BUSY { now.saturating_sub(since) } else { BUSY }
    }

    /// Whether it ends for a client, whatever it is doing.
    fn gives_way_to(&self, client: &Client) -> bool {
        self.client.outweighs(client)
            && (self.carried.load(Ordering::Relaxed) == 0 || self.client.has_far_more_sockets(client))
    }

    fn has_guest(&self) -> bool {
        self.guests.load(Ordering::Relaxed) > 0
    }

    /// Whether its guest has ended, and may have left an answer that takes memory.
    fn has_leftovers(&self) -> bool {
        !self.has_guest() && self.had_guest.load(Ordering::Relaxed)
    }

    fn is_of(&self, grant: &Arc<ModuleGrant>) -> bool {
        self.grant().as_ref().is_some_and(|of| of.is_of(grant))
    }

    fn grant(&self) -> MutexGuard<'_, Option<Arc<ModuleGrant>>> {
        self.grant.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Since when, if that is so long ago; else [`BUSY`].
fn long(since: &AtomicU64, time: u64, now: u64) -> u64 {
    let since = since.load(Ordering::Relaxed);
    if since.saturating_add(time) <= now { since } else { BUSY }
}

/// What a connection can wait for its client for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Side {
    Request,
    Answer,
}

/// Notes while a connection waits for its client.
pub(super) struct Silence {
    all: Arc<Connections>,
    state: Arc<State>,
    side: Side,
}

impl Silence {
    /// It waits from now on, after it had waited for so long already.
    pub(super) fn begins(&self, before: Duration) {
        self.set(self.all.now().saturating_sub(u64::try_from(before.as_millis()).unwrap_or(BUSY)));
    }

    fn ends(&self) {
        self.set(BUSY);
    }

    /// Bytes have come or gone: an upload that no module has taken yet is not idle while it moves. One that moves too slowly is
    /// silent all the same.
    pub(super) fn moved(&self) {
        self.ends();
        let now = self.all.now();
        for state in std::iter::once(&self.state).chain(&self.state.carrier) {
            // It stays busy if it is.
            state.idle.fetch_max(now, Ordering::Relaxed);
        }
    }

    /// All that there was for the client is on its way to him.
    pub(super) fn sent(&self) {
        if self.state.over.swap(false, Ordering::Relaxed) {
            self.state.asked.store(false, Ordering::Relaxed);
            self.state.idle.store(self.all.now(), Ordering::Relaxed);
        }
    }

    /// Whether the client is owed an answer, or the rest of one.
    pub(super) fn is_asked(&self) -> bool {
        self.state.asked.load(Ordering::Relaxed)
    }

    fn set(&self, since: u64) {
        let [request, answer] = &self.state.waits;
        let side = match self.side {
            Side::Request => request,
            Side::Answer => answer,
        };
        side.store(since, Ordering::Relaxed);
    }
}

impl Drop for Silence {
    fn drop(&mut self) {
        self.ends();
    }
}

impl Connections {
    pub(super) fn new(limit: usize) -> Arc<Connections> {
        let limit = limit.clamp(1, Semaphore::MAX_PERMITS);
        let sockets = limit - limit / 32;
        Arc::new(Connections {
            room: Arc::new(Semaphore::new(limit)),
            sockets: Arc::new(Semaphore::new(sockets)),
            ahead: limit.div_ceil(128),
            spare: Arc::new(Semaphore::new(limit / 4)),
            clients: Clients::new(limit.div_ceil(32)),
            quiet: Supply::new(u64::try_from(sockets).unwrap_or(u64::MAX)),
            open: Mutex::default(),
            searches: Searches::default(),
            next: AtomicU64::new(0),
            // So that something can have happened that long ago from the start.
            start: Instant::now().checked_sub(Duration::from_millis(SILENCE)).unwrap_or_else(Instant::now),
        })
    }

    fn open(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<State>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(BUSY - 1)
    }

    /// Whether `find` finds somebody who gives way; see [`searches`].
    fn search(&self, search: Search, find: impl FnOnce() -> bool) -> bool {
        let are_few = self.open().len() <= FEW_OPEN;
        if are_few { find() } else { self.searches.run(search, Instant::now, find) }
    }

    /// Whether a connection would be let in at once.
    fn has_room(&self) -> bool {
        self.sockets.available_permits() > 0 && self.room.available_permits() > 0
    }

    /// Lets a connection in. When there are too many, the one that has been idle longest is closed for it.
    pub(super) async fn admit(self: &Arc<Self>, from: IpAddr) -> Connection {
        let client = self.clients.at(from);
        let socket = self.take(&self.sockets, &client, |state| state.carrier.is_none()).await;
        let room = self.take(&self.room, &client, |_| true).await;
        client.sockets.fetch_add(1, Ordering::Relaxed);
        let mut connection = self.enter(client, Some(room), None);
        connection.socket = Some(socket);
        connection
    }

    /// Takes a permit for a client. While there is none, others are closed of those that may have one.
    async fn take(
        &self,
        of: &Arc<Semaphore>,
        client: &Client,
        has: impl Fn(&State) -> bool,
    ) -> OwnedSemaphorePermit {
        loop {
            if let Ok(permit) = of.clone().try_acquire_owned() {
                return permit;
            }
            let now = self.now();
            let may = |state: &State| has(state) && (state.carrier.is_some() || state.opened + NEW <= now);
            let peer = |state: &State| may(state) && !client.outweighs(&state.client);
            // These give way in a moment.
            let is_new = |state: &Arc<State>| has(state) && !may(state) && state.idle_since(now) != BUSY;
            let mut closing =
                self.open().values().filter(|state| state.closing.load(Ordering::Relaxed)).count();
            while closing < self.ahead
                && (self.close_stale(may)
                    || self.evict_for(client, &has)
                    || self.close_stream(peer)
                    || self.close(peer, State::idle_since)
                    || !self.open().values().any(is_new)
                        && self.evict(|state| state.gives_way_to(client) && has(state), |_| 0).is_some())
            {
                closing += 1;
            }
            if let Ok(Ok(permit)) = tokio::time::timeout(RETRY, of.clone().acquire_owned()).await {
                return permit;
            }
        }
    }

    fn enter(
        self: &Arc<Self>,
        client: Arc<Client>,
        room: Option<OwnedSemaphorePermit>,
        carrier: Option<Arc<State>>,
    ) -> Connection {
        client.open.fetch_add(1, Ordering::Relaxed);
        let state = Arc::new(State {
            client,
            opened: self.now(),
            idle: AtomicU64::new(self.now()),
            waits: [AtomicU64::new(BUSY), AtomicU64::new(BUSY)],
            endless: AtomicU64::new(BUSY),
            claimed: AtomicU64::new(BUSY),
            asked: AtomicBool::new(false),
            over: AtomicBool::new(false),
            answered: AtomicBool::new(false),
            grant: Mutex::default(),
            guests: AtomicUsize::new(0),
            had_guest: AtomicBool::new(false),
            carrier,
            own: Arc::new(Semaphore::new(1)),
            carried: AtomicU64::new(0),
            sent: AtomicUsize::new(0),
            closing: AtomicBool::new(false),
            evicted: AtomicBool::new(false),
            close: Notify::new(),
        });
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        self.open().insert(id, state.clone());
        Connection { all: self.clone(), id, state, _room: room, socket: None }
    }

    /// Closes the connection that has been idle longest, if one is.
    pub(super) fn close_idle(&self) {
        if !self.close_stale(|_| true) && !self.close_stream(|_| true) {
            self.close(|_| true, State::idle_since);
        }
    }

    /// Closes what has been idle for long.
    fn close_stale(&self, may: impl Fn(&State) -> bool) -> bool {
        let now = self.now();
        self.close(
            |state| may(state) && state.idle_since(now).saturating_add(SILENCE) <= now,
            State::idle_since,
        )
    }

    /// Closes an idle stream: streams cost their client nothing, and must not push out connections that are about to ask.
    fn close_stream(&self, may: impl Fn(&State) -> bool) -> bool {
        self.close(|state| may(state) && state.carrier.is_some(), State::idle_since)
    }

    /// Closes the youngest of a far larger client. One with a request only if most have one: it may be sent again after it has run.
    fn evict_for(&self, client: &Client, may: impl Fn(&State) -> bool) -> bool {
        let may = |state: &State| state.gives_way_to(client) && may(state);
        match self.quiet.is_mostly_taken() {
            true => self.evict(may, |_| 0).is_some(),
            false => self.close(may, |state, now| match state.idle_since(now) {
                BUSY => BUSY,
                _ => now.saturating_sub(state.opened),
            }),
        }
    }

    /// Closes the youngest of these with the least `rank`, whatever it is doing.
    fn evict(&self, may: impl Fn(&State) -> bool, rank: impl Fn(&State) -> u64) -> Option<Arc<State>> {
        self.choose(may, |state, now| rank(state) | now.saturating_sub(state.opened)).inspect(|state| {
            state.evicted.store(true, Ordering::Relaxed);
            state.close.notify_one();
        })
    }

    fn close(&self, may: impl Fn(&State) -> bool, since: impl Fn(&State, u64) -> u64) -> bool {
        self.choose(may, since).inspect(|state| state.close.notify_one()).is_some()
    }

    /// The one with the least `since` among those of the largest clients that have any; it counts as closing.
    fn choose(&self, may: impl Fn(&State) -> bool, since: impl Fn(&State, u64) -> u64) -> Option<Arc<State>> {
        let (now, open) = (self.now(), self.open());
        let (_, state) = open
            .values()
            .filter(|state| !state.closing.load(Ordering::Relaxed))
            .map(|state| (since(state, now), state))
            .filter(|(since, state)| *since != BUSY && may(state))
            .min_by_key(|(since, state)| (Reverse(state.client.size()), *since))?;
        state.closing.store(true, Ordering::Relaxed);
        Some(state.clone())
    }
}

/// An open connection. Its room is free again when this is dropped.
pub(super) struct Connection {
    all: Arc<Connections>,
    id: u64,
    state: Arc<State>,
    _room: Option<OwnedSemaphorePermit>,
    socket: Option<OwnedSemaphorePermit>,
}

impl Connection {
    /// Returns when another one needs its room. Not while it has a request, which may have come at the same moment.
    pub(super) async fn closed(&self) {
        loop {
            self.state.close.notified().await;
            if self.state.evicted.load(Ordering::Relaxed) {
                return;
            }
            // A request may lie in its socket that a busy worker has not looked at yet. One of HTTP/2 takes two rounds.
            tokio::task::yield_now().await;
            tokio::task::yield_now().await;
            let now = self.all.now();
            if [State::idle_since, State::stalled_since, State::endless_since, State::uploads_for]
                .iter()
                .any(|reason| reason(&self.state, now) != BUSY)
            {
                return;
            }
            self.state.closing.store(false, Ordering::Relaxed);
        }
    }

    /// Its client.
    pub(super) fn asker(&self) -> Asker {
        Asker::of(self)
    }

    /// Lets all other tasks of the worker run, in a round that few other connections of its client wait for.
    pub(super) async fn next_round(&self) {
        let _place = self.state.client.portions.acquire().await;
        tokio::task::yield_now().await;
    }

    /// What it may borrow.
    pub(super) fn spare(&self) -> Spare {
        Spare { all: self.all.spare.clone(), client: self.state.client.spare.clone() }
    }

    /// Closes something for one of its streams. False if nothing gives way.
    pub(super) fn close_for_stream(&self) -> bool {
        let client = &self.state.client;
        self.all.search(Search::new(Need::Stream, None, client.size()), || {
            self.all.close_stale(|_| true)
                || self.all.evict_for(client, |_| true)
                || self.all.close_stream(|state| !client.outweighs(&state.client))
        })
    }

    /// Lets one of its streams in, if there is room.
    pub(super) fn room_for_stream(&self) -> Option<Connection> {
        let room = [&self.all.room, &self.state.own]
            .iter()
            .find_map(|room| Arc::clone(room).try_acquire_owned().ok())?;
        Some(self.all.enter(self.state.client.clone(), Some(room), Some(self.state.clone())))
    }

    /// The same, also if room can be made soon. Streams do not queue for it, as thousands of them
    /// would stand before the next connection.
    pub(super) async fn admit_stream(&self) -> Option<Connection> {
        for _ in 0..ATTEMPTS {
            if let Some(room) = self.room_for_stream() {
                return Some(room);
            }
            if !self.close_for_stream() {
                break;
            }
            tokio::time::sleep(RETRY).await;
        }
        None
    }

    /// Counts bytes that this stream has sent, and gives those of all streams of its connection, which may wrap around.
    pub(super) fn carried_bytes(&self, more: usize) -> usize {
        let add = |state: &State| state.sent.fetch_add(more, Ordering::Relaxed).wrapping_add(more);
        let own = add(&self.state);
        self.state.carrier.as_deref().map_or(own, add)
    }

    /// A poll of its task begins.
    pub(super) fn polled(&self) {
        self.state.answered.store(false, Ordering::Relaxed);
    }

    /// For those who wait for its client.
    pub(super) fn silence(&self, side: Side) -> Silence {
        Silence { all: self.all.clone(), state: self.state.clone(), side }
    }

    /// A request has come; it lasts until the answer to it is dropped.
    pub(super) fn begin(self: &Arc<Self>) -> Request {
        self.state.over.store(false, Ordering::Relaxed);
        self.state.had_guest.store(false, Ordering::Relaxed);
        self.state.asked.store(true, Ordering::Relaxed);
        Request { connection: self.clone() }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.all.open().remove(&self.id);
        self.state.client.open.fetch_sub(1, Ordering::Relaxed);
        self.state.client.sockets.fetch_sub(self.socket.is_some().into(), Ordering::Relaxed);
        // Only a guest that goes on after its answer still has one: a request has given it back.
        if self.state.grant().is_some() {
            self.state.client.requests.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// A request. Its connection is idle until it is there as far as a module needs it: one that only begins costs nobody his
/// room.
pub(super) struct Request {
    connection: Arc<Connection>,
}

impl Request {
    /// Takes its place in a module's share of the connections, where it is safe for so long. If the share is used up, a request
    /// of a far larger module makes room, or one of its own. False if none can.
    pub(super) async fn claim(&self, grant: &Arc<ModuleGrant>, time: Duration) -> bool {
        let Connection { all, state, .. } = &*self.connection;
        if state.client.is_held_back(grant) {
            return false;
        }
        // Room that other requests have made is theirs, at a stream's weight each.
        let held = grant.held();
        let mut kept = 2 * held.connection_heirs.count();
        loop {
            let kept = std::mem::take(&mut kept);
            let has_room =
                || all.quiet.has_room(held.connections.load(Ordering::Relaxed), kept + state.weight());
            if (kept == 0 || has_room()) && all.quiet.take(&held.connections, state.weight()) {
                break;
            }
            if !self.connection.asker().close_connection(grant) {
                return false;
            }
            held.connection_heirs.wait(RETRY).await;
        }
        let time = u64::try_from(time.as_millis()).unwrap_or(BUSY);
        let now = all.now();
        state.claimed.store(now, Ordering::Relaxed);
        state.endless.store(now.saturating_add(time), Ordering::Relaxed);
        state.idle.store(BUSY, Ordering::Relaxed);
        *state.grant() = Some(grant.clone());
        state.client.requests.fetch_add(1, Ordering::Relaxed);
        if let Some(carrier) = &state.carrier {
            carrier.carried.fetch_add(1, Ordering::Relaxed);
        }
        true
    }

    /// Lets others go first if this connection has had an answer already: its client may have sent thousands in advance.
    pub(super) async fn give_way(&self) {
        let answered = &self.connection.state.answered;
        if answered.load(Ordering::Relaxed) {
            tokio::task::yield_now().await;
        }
        answered.store(true, Ordering::Relaxed);
    }

    /// The answer is a stream of events.
    pub(super) fn has_events(&self) {
        // Its client connects again by itself, so it gives way at any age.
        let since = self.connection.all.now().saturating_sub(SILENCE);
        self.connection.state.endless.store(since, Ordering::Relaxed);
    }

    pub(super) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// The body of the answer, which ends the request.
    pub(super) fn answer(self, body: WasiBody) -> Answer {
        Answer { body, _request: self }
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        let Connection { all, state, .. } = &*self.connection;
        if let Some(grant) = state.grant().take() {
            state.client.requests.fetch_sub(1, Ordering::Relaxed);
            all.quiet.give_back(&grant.held().connections, state.weight());
            if let Some(carrier) = &state.carrier {
                carrier.idle.store(all.now(), Ordering::Relaxed);
                carrier.carried.fetch_sub(1, Ordering::Relaxed);
            }
        }
        state.claimed.store(BUSY, Ordering::Relaxed);
        state.endless.store(BUSY, Ordering::Relaxed);
        state.over.store(true, Ordering::Relaxed);
    }
}

/// See [`Request::answer`].
pub(super) struct Answer {
    body: WasiBody,
    _request: Request,
}

impl Body for Answer {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests;
