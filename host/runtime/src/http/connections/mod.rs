//! The open connections: no more than there is room for, none that is idle keeps another one out, and one module's requests
//! do not keep all of them busy. Each stream of HTTP/2 counts as a connection of its own, because it holds as much.

mod asker;
mod client;
mod debts;
mod deferred;
mod extra;
mod guaranteed;
mod history;
mod lobby;
mod place;
mod relief;
mod request;
mod searches;
mod silence;
mod spared;
mod state;
mod tally;
mod uploads;
mod victims;

use super::spare::Spare;
use crate::guarantee::Guarantee;
use crate::in_use::InUse;
use crate::supply::Supply;
pub(super) use asker::{Asker, HasGuest};
pub(super) use client::Queued;
use client::{Client, Clients};
use debts::{Blame, Debts};
pub(super) use deferred::{AT_ONCE, Deferred};
use extra::Extra;
use history::History;
pub(super) use lobby::Lobby;
use place::Places;
pub(super) use request::{Request, Reserved};
use searches::{Need, Search, Searches};
pub(super) use silence::{Side, Silence};
use spared::Spared;
use state::{BUSY, EXCUSED, Kind, SILENCE, State};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use victims::{By, Victims};

/// How often a connection that waits to be let in looks for one that has become idle.
pub(super) const RETRY: Duration = Duration::from_millis(20);

/// Milliseconds after which a request that has found no place among its module's connections looks again.
pub(super) const NEXT_TRY: u64 = 60;

/// How often a stream closes another before it is refused, and how long it waits for each. Unlike a connection it holds memory meanwhile.
const ATTEMPTS: usize = 5;
const LEAVING: Duration = Duration::from_millis(100);

/// For how long no other takes the room of a new socket, in milliseconds: its request may still be on its way.
const NEW: u64 = 250;

/// The same for one that [has had its time](Connection::has_had_time) outside: enough to read what it has sent.
const HURRIED: u64 = 40;

/// Connections among which a search costs little.
const FEW_OPEN: usize = 256;

/// While so many connections are not busy, one that stays silent hardly slows the lobby.
const PLENTY: u64 = 40;

/// The permits of a socket.
struct Room {
    socket: OwnedSemaphorePermit,
    any: OwnedSemaphorePermit,
}

/// All connections of a server.
pub(super) struct Connections {
    room: Arc<Semaphore>,
    /// The part of that which sockets may take. Streams push none out, so without the rest sockets could leave them nothing.
    sockets: Arc<Semaphore>,
    /// What is free of the [extra] room.
    extra: AtomicUsize,
    /// How many are closed when one needs room. Each waits for its worker's next round: one at a time, a crowd would be let in
    /// by the hundred a second.
    ahead: usize,
    /// See [`Spare`].
    spare: Arc<Semaphore>,
    spare_reserve: usize,
    clients: Clients,
    debts: Mutex<Debts>,
    history: Mutex<History>,
    /// Some sockets are not among these, or a few full modules would stop the lobby.
    places: Arc<Places>,
    /// The part of those that requests may [reserve](Request::reserve).
    arriving: Supply,
    /// Bytes of [deferred] streams.
    deferred: Supply,
    open: Mutex<BTreeMap<u64, Arc<State>>>,
    searches: Searches,
    /// By the identities of socket and module.
    uploads: InUse<(usize, usize), uploads::Uploads>,
    next: AtomicU64,
    start: Instant,
}

impl Connections {
    #[cfg(test)]
    pub(super) fn new(limit: usize) -> Arc<Connections> {
        Connections::with(limit, &[])
    }

    pub(super) fn with(limit: usize, guarantees: &[Guarantee]) -> Arc<Connections> {
        let limit = limit.clamp(1, Semaphore::MAX_PERMITS);
        let sockets = limit - limit / 32;
        let places = u64::try_from(sockets - limit / 32).unwrap_or(u64::MAX);
        Arc::new(Connections {
            room: Arc::new(Semaphore::new(limit)),
            sockets: Arc::new(Semaphore::new(sockets)),
            extra: limit.saturating_mul(2).into(),
            ahead: limit.div_ceil(128),
            spare: Arc::new(Semaphore::new(limit / 4)),
            spare_reserve: limit / 32,
            clients: Clients::new(limit.div_ceil(32)),
            debts: Mutex::default(),
            history: Mutex::default(),
            places: Arc::new(Places::new(Supply::with(places, guarantees))),
            arriving: Supply::with(places / 2, guarantees),
            deferred: Supply::with((limit as u64).saturating_mul(deferred::PER_CONNECTION), guarantees),
            open: Mutex::default(),
            uploads: InUse::default(),
            searches: Searches::default(),
            next: AtomicU64::new(0),
            // So that something can have happened that long ago from the start.
            start: Instant::now().checked_sub(Duration::from_millis(SILENCE)).unwrap_or_else(Instant::now),
        })
    }

    fn open(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<State>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Those that can give way to a new connection or stream.
    fn victims(&self) -> Victims<'_> {
        Victims { all: self, by: By::Connections }
    }

    fn debts(&self) -> MutexGuard<'_, Debts> {
        self.debts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(BUSY - 1)
    }

    /// Whether `find` finds somebody who gives way to a client that `has` so much of what lacks; see [`searches`].
    fn search(&self, search: Search, has: usize, find: impl FnOnce() -> bool) -> bool {
        let are_few = self.open().len() <= FEW_OPEN;
        if are_few { find() } else { self.searches.run(search, has, Instant::now, find) }
    }

    /// Lets a connection in if there is room now. To look first and take it then would not do: a stream can have it in between.
    fn try_admit(self: &Arc<Self>, from: IpAddr) -> Option<Connection> {
        let socket = self.sockets.clone().try_acquire_owned().ok()?;
        let any = self.room.clone().try_acquire_owned().ok()?;
        Some(self.enter_socket(self.clients.at(from), Room { socket, any }))
    }

    #[cfg(test)]
    pub(super) async fn admit(self: &Arc<Self>, from: IpAddr) -> Connection {
        let client = self.clients.at(from);
        self.enter_socket(client.clone(), self.make_room(&client, false).await)
    }

    /// When there are too many connections, the one that has been idle longest is closed, unless it [is new](State::is_new).
    async fn make_room(&self, client: &Client, urgently: bool) -> Room {
        let socket = self.take(&self.sockets, client, Kind::is_socket, urgently).await;
        Room { socket, any: self.take(&self.room, client, Kind::has_room, urgently).await }
    }

    fn enter_socket(self: &Arc<Self>, client: Arc<Client>, room: Room) -> Connection {
        client.sockets.fetch_add(1, Ordering::Relaxed);
        let mut connection = self.enter(Kind::Socket, client, Some(room.any));
        connection.socket = Some(room.socket);
        connection
    }

    /// Takes a permit for a client. While there is none, others are closed of a kind that `has` one.
    async fn take(
        &self,
        of: &Arc<Semaphore>,
        client: &Client,
        has: fn(&Kind) -> bool,
        urgently: bool,
    ) -> OwnedSemaphorePermit {
        loop {
            if let Ok(permit) = of.clone().try_acquire_owned() {
                return permit;
            }
            self.search(Search::new(Need::Admission, None, client.size()), client.open(), || {
                self.close_ahead(client, has, urgently)
            });
            if let Ok(Ok(permit)) = tokio::time::timeout(RETRY, of.clone().acquire_owned()).await {
                return permit;
            }
        }
    }

    /// Closes some of those that `has` names, for a client's new connections. False if none is closing.
    fn close_ahead(&self, client: &Client, has: fn(&Kind) -> bool, urgently: bool) -> bool {
        let is_closing = |state: &&Arc<State>| has(&state.kind) && state.closing.load(Ordering::Relaxed);
        let mut closing = self.open().values().filter(is_closing).count();
        if closing >= self.ahead {
            return true;
        }
        let spared = Spared::among(self);
        let (now, has) = (self.now(), |state: &State| has(&state.kind) && !spared.has(state));
        let new = |urgently| self.open().values().filter(|state| state.is_new(now, urgently)).count();
        // Or the room that a full module leaves would let in four sockets a second each, and its crowd would queue before all neighbours.
        let patience = if urgently { 0 } else { NEW };
        // Among a silent crowd, to close the few that have had an answer would gain nothing.
        let urgently = urgently && 4 * new(true) < 3 * new(false);
        let may = |state: &State| has(state) && !state.is_new(now, urgently);
        let peer = |state: &State| may(state) && !client.outweighs(&state.client);
        // These give way in a moment.
        let is_new = |state: &Arc<State>| has(state) && !may(state) && state.idle_since(now) != BUSY;
        let choices: [&dyn Fn() -> bool; 6] = [
            &|| self.victims().close_slow(client, has, State::stale_since),
            &|| self.close_refused(client, has, patience),
            &|| self.evict_for(client, has),
            &|| self.close_stream(peer),
            &|| self.victims().close(peer, State::idle_since),
            &|| {
                !self.open().values().any(is_new)
                    && self.victims().evict(|state| state.gives_way_to(client) && has(state)).is_some()
            },
        ];
        // Each walks all connections, so none is asked again that has found nobody.
        for closes in choices {
            while closing < self.ahead && closes() {
                closing += 1;
            }
        }
        closing > 0
    }

    fn enter(
        self: &Arc<Self>,
        kind: Kind,
        client: Arc<Client>,
        room: Option<OwnedSemaphorePermit>,
    ) -> Connection {
        client.open.fetch_add(1, Ordering::Relaxed);
        let now = self.now();
        if let Some(socket) = kind.carrier() {
            // After a pause it would be the first to go, until its stream has a place.
            socket.idle.fetch_max(now, Ordering::Relaxed);
        }
        let state = Arc::new(State::new(kind, client, now));
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        self.open().insert(id, state.clone());
        Connection { all: self.clone(), id, state, _room: room, extra: None, socket: None, waited_long: None }
    }

    /// Closes the connection that has been idle longest, if one is.
    pub(super) fn close_idle(&self) {
        if !self.victims().close(|_| true, State::stale_since) && !self.close_stream(|_| true) {
            self.victims().close(|_| true, State::idle_since);
        }
    }

    /// Closes an idle stream: streams cost their client nothing, and must not push out connections that are about to ask.
    fn close_stream(&self, may: impl Fn(&State) -> bool) -> bool {
        self.victims().close(|state| may(state) && state.kind.carrier().is_some(), State::idle_since)
    }

    /// Closes one that a full module has refused, so that a crowd there takes its room from itself and not from a neighbour's proxy.
    fn close_refused(&self, client: &Client, may: impl Fn(&State) -> bool, patience: u64) -> bool {
        let is_ahead = |state: &State| state.has_request() && client.outweighs(&state.client);
        self.victims()
            .close(|state| may(state) && !is_ahead(state), |state, now| state.refused_since(patience, now))
    }

    /// Closes the youngest of a far larger client. One with a request only if most have one and it has no other: that may be sent again after it has run.
    fn evict_for(&self, client: &Client, may: impl Fn(&State) -> bool) -> bool {
        let now = self.now();
        let may = |state: &State| state.gives_way_to(client) && !state.is_in_grace(now) && may(state);
        if self.places.unused() < self.places.supply.total() / 2 {
            return self.victims().evict_by(may, |state| state.idle_since(now) == BUSY).is_some();
        }
        let youngest_idle = |state: &State, now| match state.idle_since(now) {
            BUSY => BUSY,
            _ => now.saturating_sub(state.opened),
        };
        self.victims().close(may, youngest_idle)
    }
}

/// An open connection. Its room is free again when this is dropped.
pub(super) struct Connection {
    all: Arc<Connections>,
    id: u64,
    state: Arc<State>,
    _room: Option<OwnedSemaphorePermit>,
    extra: Option<Extra>,
    socket: Option<OwnedSemaphorePermit>,
    /// If it has come through the lobby, whether that was congested; see [`debts`].
    waited_long: Option<bool>,
}

impl Connection {
    /// Returns when another one needs its room. Not while it has a request, which may have come at the same moment.
    pub(super) async fn closed(&self) {
        loop {
            // By its marks and not by the notice, which a waiter that was dropped has taken with it: others count on its room.
            while !self.state.closing.load(Ordering::Relaxed) && !self.state.evicted.load(Ordering::Relaxed) {
                self.state.close.notified().await;
            }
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

    /// Takes back that it [closes](Self::closed), if it only seemed idle: the system has still to deliver its last answer. Not for a
    /// large client, unless another is far larger: those who need room would have to ask each of its connections twice.
    pub(super) fn stays(&self) -> bool {
        let (state, now) = (&self.state, self.all.now());
        let is_small = || {
            state.client.size() == 0
                || self.all.open().values().any(|other| other.client.outweighs(&state.client))
        };
        let stays = self.was_claimed()
            && !state.evicted.load(Ordering::Relaxed)
            && !state.has_request()
            && is_small();
        if stays {
            state.idle.store(now, Ordering::Relaxed);
            state.closing.store(false, Ordering::Relaxed);
        }
        stays
    }

    /// Takes a place again in the share of the module that has answered last, for a connection that has ended while the system still
    /// delivers that answer. None if it has no room; then nothing keeps the connection from being closed.
    pub(super) async fn claim_again(self: &Arc<Self>, time: Duration) -> Option<Request> {
        self.state.release(self.all.now());
        let grant = self.state.last().take()?;
        let request = Request::next_of(self);
        request.claim(&grant, time).await.then_some(request)
    }

    /// Its client.
    pub(super) fn asker(&self) -> Asker {
        Asker::of(self)
    }

    /// What it may borrow.
    pub(super) fn spare(&self) -> Spare {
        Spare {
            all: self.all.spare.clone(),
            reserve: self.all.spare_reserve,
            client: self.state.client.spare.clone(),
        }
    }

    /// Lets one of its streams wait for room, if something gives way to it.
    pub(super) fn queue_stream(&self) -> Option<Queued> {
        self.close_for_stream().then(|| Queued::of(&self.state.client))
    }

    /// Closes something for one of its streams. False if nothing gives way.
    fn close_for_stream(&self) -> bool {
        // After a pause its own socket is still stale, and its client the largest by the streams that wait.
        let is_own = |state: &State| std::ptr::eq(state, &*self.state);
        let (all, client) = (&self.all, &self.state.client);
        let holders = || {
            let spared = Spared::among(all);
            move |state: &State| state.kind.has_room() && !is_own(state) && !spared.has(state)
        };
        let search = |need, find: &dyn Fn() -> bool| {
            all.search(Search::new(need, None, client.size()), client.open(), find)
        };
        search(Need::StaleForStream, &|| all.victims().close_slow(client, holders(), State::stale_since))
            || search(Need::Stream, &|| {
                let has_room = holders();
                // A client can be large by streams that only wait, and its socket would take all of them with it.
                let may =
                    |state: &State| !state.kind.is_socket() || state.client.has_far_more_sockets(client);
                all.close_refused(client, &has_room, NEW)
                    || all.evict_for(client, |state| has_room(state) && may(state))
                    || all.close_stream(|state| has_room(state) && !client.outweighs(&state.client))
            })
    }

    /// Lets one of its streams in, if there is room.
    pub(super) fn room_for_stream(&self) -> Option<Connection> {
        let room = [&self.all.room, &self.state.own]
            .iter()
            .find_map(|room| Arc::clone(room).try_acquire_owned().ok())?;
        Some(self.carry(room))
    }

    fn carry(&self, room: OwnedSemaphorePermit) -> Connection {
        let has_room = Arc::ptr_eq(room.semaphore(), &self.all.room);
        self.all.enter(
            Kind::Stream { socket: self.state.clone(), has_room },
            self.state.client.clone(),
            Some(room),
        )
    }

    /// The same for a stream for which something [was closed](Self::queue_stream). Only these queue for room: thousands would stand
    /// before the next connection, and without the queue whoever has lost the room would be back first.
    pub(super) async fn admit_stream(&self) -> Option<Connection> {
        for attempt in 0..ATTEMPTS {
            if let Some(room) = self.room_for_stream() {
                return Some(room);
            }
            if attempt > 0 && !self.close_for_stream() {
                break;
            }
            if let Ok(Ok(room)) = tokio::time::timeout(LEAVING, self.all.room.clone().acquire_owned()).await {
                return Some(self.carry(room));
            }
        }
        None
    }

    /// Counts bytes that this stream has sent, and gives those of all streams of its connection, which may wrap around.
    pub(super) fn carried_bytes(&self, more: usize) -> usize {
        let add = |state: &State| state.sent.fetch_add(more, Ordering::Relaxed).wrapping_add(more);
        let own = add(&self.state);
        self.state.kind.carrier().map_or(own, add)
    }

    /// Whether its client is owed an answer, or the rest of one.
    pub(super) fn has_request(&self) -> bool {
        self.state.has_request()
    }

    /// Whether a module has ever taken a request of it. If none has, nothing has run.
    pub(super) fn was_claimed(&self) -> bool {
        self.state.first_claimed.load(Ordering::Relaxed) != BUSY
    }

    /// Notes whether it waits for its worker. False once a module has taken a request of it: then that does not matter any more.
    pub(super) fn set_held_up(&self, waits: bool) -> bool {
        let matters = !self.was_claimed();
        self.state.set_held_up(waits && matters, self.all.now());
        matters
    }

    /// Whether it has waited so long for its room that a request would be there by now, also after a lost packet.
    pub(super) fn has_had_time(&self, age: impl FnOnce() -> Duration) -> bool {
        self.waited_long == Some(true) && age() >= Duration::from_millis(2 * NEW)
    }

    /// Leaves it little more time to ask. If each of a silent crowd had all of it anew, the queue would grow until the system's is full.
    pub(super) fn hurry(&self) {
        self.state.time_to_ask.fetch_min(self.state.own_time(self.all.now()) + HURRIED, Ordering::Relaxed);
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
        // Until a module has taken it, it would go before all that have been answered later. It stays busy if it is.
        self.state.idle.fetch_max(self.all.now(), Ordering::Relaxed);
        self.state.over.store(false, Ordering::Relaxed);
        self.state.set_refused(false);
        self.state.had_guest.store(false, Ordering::Relaxed);
        self.state.had_events.store(false, Ordering::Relaxed);
        self.state.asked.store(true, Ordering::Relaxed);
        if let Some(carrier) = self.state.kind.carrier() {
            carrier.begun.fetch_add(1, Ordering::Relaxed);
        }
        Request::next_of(self)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.all.open().remove(&self.id);
        self.state.client.open.fetch_sub(1, Ordering::Relaxed);
        self.state.client.sockets.fetch_sub(self.socket.is_some().into(), Ordering::Relaxed);
        let (state, now) = (&self.state, self.all.now());
        // Its state may live on with a guest.
        state.release(now);
        // Marked, so that no stream that outlives its socket counts that as used.
        let asked = state.first_claimed.fetch_min(now, Ordering::Relaxed);
        if state.kind.is_socket() && asked != BUSY {
            state.client.used_sockets.fetch_sub(1, Ordering::Relaxed);
        }
        if let Some(waited_long) = self.waited_long {
            let (own, all) = (state.own_time(asked.min(now)), asked.min(now).saturating_sub(state.opened));
            // Its wait for the worker counts a little, or a crowd could draw that out for free. All of it counts if nothing came of it.
            let time = match asked {
                BUSY if state.closing.load(Ordering::Relaxed)
                    && own >= state.time_to_ask.load(Ordering::Relaxed) =>
                {
                    NEW
                }
                BUSY => all,
                _ => own.max(all.saturating_mul(NEW) / EXCUSED),
            };
            let blame = match state.client.has_asked.load(Ordering::Relaxed) {
                _ if !waited_long => Blame::None,
                true if self.all.places.unused() >= PLENTY && all < own + NEW => Blame::Little,
                _ => Blame::Full,
            };
            self.all.debts().charge(state.client.id, time, blame, now);
        }
    }
}

#[cfg(test)]
mod tests;
