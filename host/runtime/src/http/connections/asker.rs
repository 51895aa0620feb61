//! Who gives way when a module has no room for a request.

use super::client::{Client, FEW, PAGE, is_far_more, size};
use super::history::{MAX_HANDICAP, Visitor};
use super::place::Place;
use super::searches::{Need, Search};
use super::tally::Tally;
use super::victims::{By, Victims};
use super::{BUSY, Connection, Connections, Kind, NEXT_TRY, RETRY, State};
use crate::fair::ClientId;
use crate::grant::ModuleGrant;
use crate::shares::{Requests, Shares};
use std::cmp::Reverse;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Milliseconds in which the guest of a page's part mostly ends by itself, and after which a request has waited in vain for that.
pub(super) const BRIEF: u64 = 500;
const IN_VAIN: u64 = 2 * BRIEF;

/// Milliseconds within which a usual download or upload is over.
pub(super) const TRANSFER: u64 = 5000;

/// Milliseconds by which a request waits longer for each request that its client has in the module, and for each instance.
const BEHIND_REQUEST: u64 = 5;
const BEHIND_GUEST: u64 = 100;

/// Instances by which two clients do not differ: a page has an event stream or two.
const FEW_GUESTS: usize = 4;

/// Instances of one client that are more than the parts of a page take, which end as fast as they begin.
const MANY_GUESTS: usize = 56;

/// Requests of one client that count for more than event streams, which come back by themselves: a page makes dozens at once.
pub(super) fn burst(grant: &ModuleGrant) -> usize {
    places(grant) / 4
}

fn places(grant: &ModuleGrant) -> usize {
    usize::try_from(grant.held().places.load(Ordering::Relaxed)).unwrap_or(0)
}

/// A client, where its request needs room.
#[derive(Clone)]
pub(in crate::http) struct Asker {
    pub(super) all: Arc<Connections>,
    pub(super) client: Arc<Client>,
    pub(super) state: Arc<State>,
}

impl Asker {
    pub(super) fn of(Connection { all, state, .. }: &Connection) -> Asker {
        Asker { all: all.clone(), client: state.client.clone(), state: state.clone() }
    }

    /// Who it is in a module's queues for a processor.
    pub(in crate::http) fn client(&self) -> ClientId {
        self.client.id
    }

    /// Whether it has more requests than a page makes, many instances, or most of a module's: a few dozen interpreters fill a small
    /// machine.
    pub(in crate::http) fn has_many_requests(&self, grant: &ModuleGrant) -> bool {
        let places = places(grant);
        let many = if places > FEW { MANY_GUESTS.min(FEW.max(places / 2) + 1) } else { MANY_GUESTS };
        !self.is_like_a_page(grant)
            || self.client.requests() >= many && self.client.tally(grant).guests >= many
    }

    pub(in crate::http) fn is_like_a_page(&self, grant: &ModuleGrant) -> bool {
        self.client.requests() < PAGE || self.client.tally(grant).requests < PAGE
    }

    /// Its request has an instance for as long as the answer is held.
    pub(in crate::http) fn has_guest(&self, grant: &ModuleGrant) -> HasGuest {
        self.state.guest_began.store(self.all.now(), Ordering::Relaxed);
        self.keeps_guest(grant)
    }

    /// The same for the instance that it has just made, whose start function counts in its age.
    pub(in crate::http) fn keeps_guest(&self, grant: &ModuleGrant) -> HasGuest {
        self.state.guests.fetch_add(1, Ordering::Relaxed);
        self.client.count(grant.identity(), |has| has.guests += 1);
        let began = self.state.guest_began.load(Ordering::Relaxed);
        self.state.had_guest.store(true, Ordering::Relaxed);
        HasGuest { state: self.state.clone(), module: grant.identity(), began, memory: 0 }
    }

    fn has_waited(&self) -> bool {
        self.state.claimed.load(Ordering::Relaxed).saturating_add(IN_VAIN) <= self.all.now()
    }

    /// Whether it has waited for long while its client has no instance.
    fn is_starving(&self, grant: &ModuleGrant) -> bool {
        self.has_waited() && self.client.tally(grant).guests == 0
    }

    /// Where its request stands in a module's queue: as if it had come later by what its client has, and has lately had.
    pub(in crate::http) fn rank(&self, grant: &ModuleGrant) -> u64 {
        let (now, own) = (self.all.now(), self.client.tally(grant));
        let has = BEHIND_GUEST * own.guests as u64 + BEHIND_REQUEST * own.requests as u64;
        now + has.min(MAX_HANDICAP)
            + self.all.history().of(Visitor::of(self.client.id, grant), now).handicap()
    }

    /// Its guest ends. One with a stream of events has kept nobody waiting, and one that `has_returned` counts a quarter: to hold an
    /// instance and leave costs a client nothing.
    pub(in crate::http) fn was_served(&self, guest: &HasGuest, has_returned: bool) {
        let now = self.all.now();
        if now > guest.began + BRIEF && !self.state.had_events.load(Ordering::Relaxed) {
            // A long download counts no more than a usual one: it has had to give way meanwhile.
            let time = (now - guest.began - BRIEF).min(TRANSFER) / if has_returned { 4 } else { 1 };
            self.all.history().served(Visitor(self.client.id, guest.module), time, now);
        }
    }

    pub(in crate::http) fn has_waited_in_vain(&self, grant: &ModuleGrant, time: Duration) {
        let time = u64::try_from(time.as_millis()).unwrap_or(0);
        self.all.history().waited_in_vain(Visitor::of(self.client.id, grant), time, self.all.now());
    }

    /// Whether it had better wait for a guest than end it.
    fn waits_for(&self, grant: &ModuleGrant, state: &State) -> bool {
        state.client.tally(grant).requests < PAGE
            && self.all.now() < state.guest_began.load(Ordering::Relaxed) + BRIEF
            && !self.is_starving(grant)
    }

    /// Closes a request that has one of a module's instances and, where `memory` lacks, one whose answer has waited long in that.
    /// Others would free nothing, and a client can bring those faster than they end. False if there is none.
    pub(in crate::http) fn close_guest(&self, grant: &Arc<ModuleGrant>, memory: bool) -> bool {
        self.close_guest_for(grant, memory.then(|| grant.held().average_instance()))
    }

    /// The same where it `wants` so many bytes. Requests that move do not end for that if their client has less than half of it.
    pub(in crate::http) fn close_guest_for(&self, grant: &Arc<ModuleGrant>, wants: Option<u64>) -> bool {
        let (memory, wants) = (wants.is_some(), wants.unwrap_or(0));
        let (starving, has_waited) = (self.is_starving(grant), self.has_waited());
        let need = Need::Instance {
            memory,
            wants: wants.checked_ilog2(),
            starving,
            has_waited,
            is_upload: self.state.is_upload.load(Ordering::Relaxed),
        };
        self.search(need, grant, || {
            let victims = self.within(grant);
            let leftovers = memory
                && victims.close_slow(&self.client, |state| state.is_of(grant), State::leftovers_since);
            // A page whose many parts wait for instances does not lose its few to those who have the rest.
            let (now, places, own) = (self.all.now(), places(grant), self.client.tally(grant));
            let is_spared = |state: &State| {
                self.waits_for(grant, state)
                    || !state.is_lasting(now) && !state.client.tally(grant).fills_places(own, places)
            };
            let may = |state: &State| {
                state.has_guest() && (state.client.tally(grant).memory >= wants / 2 || state.stands(now))
            };
            self.close_request(grant, may, is_spared)
                || leftovers
                || has_waited && self.shed(victims, |state| may(state) && state.is_of(grant))
        })
    }

    /// Ends a guest that has long gone at its client's pace: a dozen steady downloads from an interpreter would keep a small machine for
    /// good. One whose client pauses, else the youngest of those whose clients have lately had most. One at a time, and only while they are
    /// more than a third of those `among` which they are, or in a crowd no download would get to its end.
    pub(super) fn shed(&self, victims: Victims<'_>, among: impl Fn(&State) -> bool) -> bool {
        let now = self.all.now();
        let all: Vec<Arc<State>> = self.all.open().values().filter(|state| among(state)).cloned().collect();
        if all.iter().any(|state| state.closing.load(Ordering::Relaxed)) {
            return false;
        }
        let age = |state: &State| now.saturating_sub(state.guest_began.load(Ordering::Relaxed));
        let served = |state: &State| {
            let visitor = state.module(|grant| Visitor::of(state.client.id, grant));
            visitor.map_or(0, |visitor| self.all.history().of(visitor, now).served)
        };
        let guests = |state: &State| state.module(|grant| state.client.tally(grant).guests).unwrap_or(0);
        let own = served(&self.state);
        // Clients that all leave and come back at one moment would keep the queue still without any guest that is old.
        let is_still = all.iter().all(|state| age(state) >= IN_VAIN)
            && self.state.module(|of| of.held().heirs.count()) == Some(0);
        let is_back = |state: &State| is_still && served(state) > 2 * own + TRANSFER / 2;
        let pauses = |state: &State| state.has_waited_for_client(IN_VAIN, now);
        let lasts = |state: &State| {
            pauses(state) || state.waits_for_client() && (age(state) >= TRANSFER || is_back(state))
        };
        let may =
            |state: &State| lasts(state) && guests(&self.state) <= guests(state) + FEW_GUESTS && among(state);
        let rank = |state: &State| {
            (!pauses(state)).then(|| (Reverse((served(state) / TRANSFER).min(7)), age(state)))
        };
        3 * all.iter().filter(|state| lasts(state)).count() > all.len()
            && victims.evict_by(may, rank).is_some()
    }

    /// Ends the youngest of the largest guests of the client with most memory among those that [have far more](Tally::has_far_more_than) than this
    /// one would with what it `wants`: a few such clients fill a small machine, and none of them has more requests than a page. Only a
    /// request whose guest waits for its client, unless this one would be turned away otherwise. Never one of another
    /// module: strangers could then end the requests of one that has room.
    pub(in crate::http) fn displace_guest(
        &self,
        grant: &Arc<ModuleGrant>,
        wants: u64,
        last_resort: bool,
    ) -> bool {
        let (all, own) = (grant.held().memory.load(Ordering::Relaxed), self.client.tally(grant));
        let may = |state: &State| {
            state.has_guest()
                && (last_resort || state.waits_for_client() && !self.waits_for(grant, state))
                && state.client.tally(grant).has_far_more_than(own, wants, all)
                && state.is_of(grant)
        };
        let memory = own.memory.saturating_add(wants);
        let need = Need::Displacement {
            memory: memory.checked_ilog2(),
            starving: self.is_starving(grant),
            last_resort,
        };
        let search = Search::new(need, Some(grant), (own.guests + 1).ilog2());
        self.all.search(search, usize::try_from(memory).unwrap_or(usize::MAX), || {
            let open = self.all.open();
            let clients = open.values().filter(|state| may(state)).map(|state| &state.client);
            let Some(largest) = clients.max_by_key(|client| client.tally(grant).memory).cloned() else {
                return false;
            };
            drop(open);
            // Or a few dozen small ones would use up the asker's time.
            let rank = |state: &State| state.memory.load(Ordering::Relaxed).leading_zeros();
            self.within(grant)
                .evict_by(|state| Arc::ptr_eq(&state.client, &largest) && may(state), rank)
                .is_some()
        })
    }

    /// The requests that can give way where a module lacks room.
    fn within<'a>(&'a self, grant: &'a ModuleGrant) -> Victims<'a> {
        Victims { all: &self.all, by: By::RequestsTo(grant) }
    }

    /// The same where the node does, of whose room the module of each has a `part`.
    pub(super) fn across<'a>(&'a self, part: &'a dyn Fn(&State) -> u64) -> Victims<'a> {
        Victims { all: &self.all, by: By::Requests { part } }
    }

    /// Closes the youngest request of a client that has far more of a module's sockets and files, and lets it end. False if there is
    /// none.
    pub(in crate::http) async fn free_files(&self, grant: &Arc<ModuleGrant>) -> bool {
        let has = |client: &Client| grant.held().open_of.holders(&client.id);
        let (search, own) =
            (Search::new(Need::Files, Some(grant), self.client.size_by_requests()), has(&self.client));
        let closes = self.all.search(search, own, || {
            let may = |state: &State| {
                state.has_guest() && state.is_of(grant) && is_far_more(has(&state.client), own)
            };
            self.within(grant).evict(may).is_some()
        });
        if closes {
            tokio::time::sleep(RETRY).await;
        }
        closes
    }

    /// Closes a request that keeps a connection from a module: of a far larger module, or its own. False if there is none.
    pub(super) fn close_connection(&self, grant: &Arc<ModuleGrant>) -> bool {
        let part = |of: &ModuleGrant| self.all.places.supply.part(self.all.places.excess(of));
        let is_larger = |state: &State| state.is_claimed() && state.module(part) > Some(2 * part(grant));
        let wanted = grant.held().connections.load(Ordering::Relaxed) + self.state.kind.weight();
        let node_lacks = self.all.places.supply.is_short() && self.all.places.supply.allows(grant, wanted);
        // In a rush room comes by itself, and nobody need lose a request for it.
        let has_waited = self.state.idle.load(Ordering::Relaxed).saturating_add(NEXT_TRY) <= self.all.now();
        self.search(Need::Connection, grant, || {
            node_lacks && self.relieve(grant, part, is_larger, true)
                || self.close_request(grant, State::is_claimed, |_| false)
        }) || has_waited
            && self.client.tally(grant).requests == 0
            && self.search(Need::FirstConnection, grant, || {
                let across = |state: &State| state.module(part).unwrap_or(0);
                node_lacks && self.take_first_place(self.across(&across), is_larger)
                    || self.take_first_place(self.within(grant), |state| {
                        state.is_claimed() && state.is_of(grant)
                    })
            })
    }

    /// Gives a client that has nothing one place, which a crowd of small clients would else keep, with slow reads or with requests that
    /// queue. It is that of a client with several; or that of any transfer, if those are more than a third `among` these requests. The
    /// youngest goes: in a rush, to take from all in turn would leave no page whole.
    fn take_first_place(&self, victims: Victims<'_>, among: impl Fn(&State) -> bool) -> bool {
        let now = self.all.now();
        let is_only = |state: &State| state.module(|of| state.client.tally(of).requests) < Some(2);
        let weight = |state: &Arc<State>| if state.is_transfer(now) { 2 } else { -1 };
        let are_transfers =
            self.all.open().values().filter(|state| among(state)).map(weight).sum::<i64>() > 0;
        let has_run = |state: &State| state.had_guest.load(Ordering::Relaxed);
        // Not one that is about to be answered, perhaps behind its commit.
        let lasts = |state: &State| match has_run(state) {
            true => state.has_guest() && state.guest_began.load(Ordering::Relaxed) + BRIEF <= now,
            false => !state.over.load(Ordering::Relaxed),
        };
        let may = |state: &State| {
            among(state)
                && if is_only(state) {
                    are_transfers && state.is_transfer(now)
                } else {
                    state.is_transfer(now) || lasts(state)
                }
        };
        let rank =
            |state: &State| (is_only(state), has_run(state), Reverse(state.claimed.load(Ordering::Relaxed)));
        victims.evict_by(may, rank).is_some()
    }

    pub(super) fn search(&self, need: Need, grant: &ModuleGrant, find: impl FnOnce() -> bool) -> bool {
        let has = match need {
            Need::Relief { .. } => self.client.requests(),
            _ => self.client.tally(grant).requests,
        };
        self.all.search(Search::new(need, Some(grant), size(has)), has, find)
    }

    /// Closes one of these requests of a module: that which has waited longest for its client, else an endless answer of a far larger
    /// client, else any of a client that has a large part of the module, else the oldest endless answer, else any of a far larger
    /// client, else a stalled stream, else, but for an upload, one of those if most of them have lasted. One that `is_spared` does not end for the size of its client
    /// alone. False if there is none.
    pub(super) fn close_request(
        &self,
        grant: &Arc<ModuleGrant>,
        may: impl Fn(&State) -> bool,
        is_spared: impl Fn(&State) -> bool,
    ) -> bool {
        let (victims, its) = (self.within(grant), |state: &State| may(state) && state.is_of(grant));
        let (own, has) = (self.client.tally(grant), |state: &State| state.client.tally(grant));
        let its_peers = |state: &State| !own.crowds(has(state), 0) && its(state);
        let requests =
            usize::try_from(grant.held().connections.load(Ordering::Relaxed)).unwrap_or(usize::MAX);
        let evict = |is_large: &dyn Fn(Tally) -> bool| {
            let evicted = victims.evict(|state| its(state) && is_large(has(state)) && !is_spared(state));
            // Or its next request would take the room while this one waits for it.
            evicted.inspect(|state| state.client.hold_back(grant, Instant::now() + 3 * RETRY)).is_some()
        };
        // Or each would be cut as soon as it has lasted, and none would get to its end.
        let most_upload = || {
            let (open, now) = (self.all.open(), self.all.now());
            open.values()
                .filter(|state| its(state))
                .map(|state| if state.uploads_for(now) == BUSY { -1 } else { 1 })
                .sum::<i64>()
                > 0
        };
        victims.close_slow(&self.client, its, State::idle_since)
            // Many may be behind that address, and only this costs none of them a request.
            || victims.close(|state| has(state).crowds(own, 0) && its(state), State::endless_since)
            || evict(&|has| has.crowds(own, burst(grant)))
            || victims.close(
                |state| !own.crowds(has(state), burst(grant)) && its(state),
                State::endless_since,
            )
            || evict(&|has| has.fills(own, requests))
            || victims.close(its_peers, State::stalled_since)
            || !self.state.is_upload.load(Ordering::Relaxed) && most_upload() && victims.close(its_peers, State::uploads_for)
    }

    /// As [`Asker::close_guest`], and lets it end.
    pub(in crate::http) async fn make_room(&self, grant: &Arc<ModuleGrant>, memory: bool) -> bool {
        let closes = self.close_guest(grant, memory);
        if closes {
            grant.held().inherit(RETRY).await;
        }
        closes
    }

    /// Returns when a guest that goes on after its answer has to make room for its module's requests. It counts as an endless
    /// answer does: else clients that are long gone could hold all of the module's instances.
    ///
    /// It keeps the age and memory that it has at this call: the connection may have its next request before the first poll.
    pub(in crate::http) fn displaced(self, grant: Arc<ModuleGrant>) -> impl Future<Output = ()> {
        let [began, memory] =
            [&self.state.guest_began, &self.state.memory].map(|it| it.load(Ordering::Relaxed));
        async move {
            let (entry, now) = (self.all.enter(Kind::Guest, self.client.clone(), None), self.all.now());
            // It weighs nothing, so there always is one.
            if let Some(place) = Place::take(&self.all.places, &grant, &entry.state) {
                entry.state.hold(place, now);
            }
            entry.state.endless.store(now, Ordering::Relaxed);
            entry.state.guest_began.store(began, Ordering::Relaxed);
            entry.state.memory.store(memory, Ordering::Relaxed);
            entry.state.guests.store(1, Ordering::Relaxed);
            entry.closed().await;
        }
    }
}

impl Requests for Connections {
    /// It asks as a client that has nothing.
    fn displace(self: Arc<Self>, shares: &Shares, grant: &Arc<ModuleGrant>, wants: u64) -> bool {
        let nobody = self.clients.at(Ipv4Addr::UNSPECIFIED.into());
        let asker = Asker::of(&self.enter(Kind::Guest, nobody, None));
        asker.relieve_growth(shares, grant, wants) || asker.displace_guest(grant, wants, true)
    }
}

/// See [`Asker::has_guest`].
pub(in crate::http) struct HasGuest {
    state: Arc<State>,
    module: usize,
    began: u64,
    memory: u64,
}

impl HasGuest {
    pub(in crate::http) fn memory(&self) -> u64 {
        self.memory
    }

    /// The instance has grown to so many bytes.
    pub(in crate::http) fn holds(&mut self, bytes: u64) {
        let more = bytes.saturating_sub(self.memory);
        self.state.memory.fetch_add(more, Ordering::Relaxed);
        self.state.client.count(self.module, |has| has.memory += more);
        self.memory += more;
    }
}

impl Drop for HasGuest {
    fn drop(&mut self) {
        self.state.guests.fetch_sub(1, Ordering::Relaxed);
        self.state.memory.fetch_sub(self.memory, Ordering::Relaxed);
        self.state.client.count(self.module, |has| {
            has.guests -= 1;
            has.memory -= self.memory;
        });
    }
}
