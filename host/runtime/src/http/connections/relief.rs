//! Who gives way in other modules when the node has no room for a request. Parts and bytes are of what is common: a module has none within its
//! [guarantee](crate::guarantee).

use super::asker::{Asker, BRIEF, TRANSFER, burst};
use super::client::FEW;
use super::searches::Need;
use super::{BUSY, Kind, RETRY, State};
use crate::ceiling::{TERM, UNTIL_RETRY, freeing};
use crate::grant::ModuleGrant;
use crate::shares::{Purpose, Shares};
use crate::supply::WHOLE;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// The part of the node from which on a module makes room for others.
const LARGE_PART: u64 = WHOLE / 32;

/// Guests that are ended at a time for one that grows.
const AT_A_TIME: usize = 16;

/// Up to either of these a module has little. Beside a single full one it has more than that part without ending anybody.
const SMALL_PART: u64 = WHOLE / 7;
const FEW_INSTANCES: u64 = 4;

/// The part up to which any client's requests end for a module's growth. Beyond half, nearly all would have to, and none does.
const FAIR_PART: u64 = WHOLE / 3;

/// Whether it has a guest of another module.
fn is_elsewhere(state: &State, grant: &ModuleGrant) -> bool {
    state.has_guest() && state.module(|of| of.is_of(grant)) == Some(false)
}

impl Asker {
    /// Lets other modules drain for a guest that `wants` so many bytes more, if it is the node that lacks them, and ends those of their guests that last.
    /// False if none is ending.
    pub(in crate::http) fn relieve_growth(&self, shares: &Shares, grant: &ModuleGrant, wants: u64) -> bool {
        let (lacking, own, now) = (
            shares.lacking(grant, wants, self.purpose()),
            shares.part_with(grant, wants, self.purpose()),
            self.all.now(),
        );
        if lacking == 0 || own > WHOLE / 2 {
            return false;
        }
        let elsewhere = |state: &State| {
            is_elsewhere(state, grant) && state.module(|of| shares.has_common_memory(of)) == Some(true)
        };
        let with_handlers = |of: &ModuleGrant, more| shares.part_with(of, more, Purpose::Resident);
        let all_own = with_handlers(grant, wants);
        // A module that is large by its handlers takes nothing from a smaller one.
        let owes = |state: &State| {
            elsewhere(state)
                && (all_own <= FAIR_PART || state.module(|of| with_handlers(of, 0)) > Some(all_own))
        };
        // A client that alone would keep a fifth of the node in other modules after it has given what lacks, and not by one hungry request.
        let hoard = lacking + shares.all_memory() / 5;
        let hoards = |state: &State| {
            state.client.id != self.client.id
                && state.client.requests() > FEW
                && owes(state)
                && state.client.memory() > hoard + state.client.tally(grant).memory
        };
        // Strangers can ask a hungry handler as often as they like, so for that nothing else ends that would soon by itself.
        // Here its guarantee counts too, or a hungry module would pass for a small one.
        let of_node = (grant.held().memory.load(Relaxed) + wants) * WHOLE / shares.all_memory().max(1);
        let is_pressing = all_own.max(of_node) <= shares.of_unwired(SMALL_PART);
        let lasts = |state: &State| {
            let age = if state.waits_for_client() { BRIEF } else { TRANSFER };
            state.stands(now) || state.guest_began.load(Relaxed) + age <= now
        };
        let holds = |state: &State| match own <= FAIR_PART {
            true => owes(state) && (is_pressing || lasts(state)),
            // Their clients connect again by themselves.
            false => elsewhere(state) && state.had_events.load(Relaxed),
        };
        let part = |of: &ModuleGrant| shares.part(of).max(if of.is_of(grant) { own / 2 } else { 0 });
        let ends_one = || {
            self.relieve(grant, part, holds, true)
                || self.evict_for_small(shares, grant, own, holds)
                || self.evict_in_largest(shares, hoards)
        };
        let is_enough = || {
            let open = self.all.open();
            let ending = open.values().filter(|state| state.closing.load(Relaxed) && elsewhere(state));
            ending.map(|state| state.memory.load(Relaxed)).sum::<u64>() >= lacking
        };
        self.search(Need::Growth { wants: wants.checked_ilog2() }, grant, || {
            self.drain(shares, grant, wants, TERM);
            (0..AT_A_TIME).take_while(|_| !is_enough() && ends_one()).count() > 0 || is_enough()
        })
    }

    fn purpose(&self) -> Purpose {
        if matches!(self.state.kind, Kind::Guest) { Purpose::Resident } else { Purpose::Request }
    }

    /// What other modules keep beside one that will have so much: as much, or half if it asks for timers, handlers or a command. Nobody asks again for those.
    fn floor(&self, own: u64) -> u64 {
        if self.purpose() == Purpose::Resident { own / 2 } else { own }
    }

    /// Lets other modules drain until the client is back whose guest could not wait for the bytes that it `wants`.
    pub(in crate::http) fn drain_for_retry(&self, shares: &Shares, grant: &ModuleGrant, wants: u64) {
        self.search(Need::Retry { wants: wants.checked_ilog2() }, grant, || {
            self.drain(shares, grant, wants, UNTIL_RETRY);
            // As a search in vain, it answers for the next ones.
            false
        });
    }

    /// Lowers the [ceiling](crate::ceiling) for a `term`, if other modules can give what it `wants`.
    fn drain(&self, shares: &Shares, grant: &ModuleGrant, wants: u64, term: Duration) {
        let mut modules = BTreeMap::new();
        for state in self.all.open().values().filter(|state| is_elsewhere(state, grant)) {
            state.module(|of| modules.insert(of.identity(), shares.excess(of, 0, Purpose::Request)));
        }
        let mut have = Vec::from_iter(modules.into_values());
        have.sort_unstable_by(|one, other| other.cmp(one));
        let wanted = shares.excess(grant, wants, self.purpose());
        let ceiling = |more| freeing(shares.lacking(grant, more, self.purpose()), &have);
        // A guest grows in steps, and would wait at each.
        let ahead = (grant.held().of_requests() + self.purpose().beside_requests(grant) + wants)
            .min(grant.held().largest.load(Relaxed))
            .min(shares.memory_of(FAIR_PART).saturating_sub(wanted));
        let (needed, floor) = (ceiling(wants), self.floor(wanted));
        if needed >= floor {
            shares.ceiling.lower(ceiling(wants + ahead).clamp(floor, needed), Instant::now() + term);
        }
    }

    /// Ends any guest `among` these that is not brief, for a module that has little and will have its `own` part: long polls of a crowd would shut
    /// it for as long as they last. Only in the largest modules; for one with many instances only in those with twice its part.
    fn evict_for_small(
        &self,
        shares: &Shares,
        grant: &ModuleGrant,
        own: u64,
        among: impl Fn(&State) -> bool,
    ) -> bool {
        let least =
            if self.purpose() == Purpose::Resident || grant.held().places.load(Relaxed) <= FEW_INSTANCES {
                self.floor(own)
            } else if own <= SMALL_PART {
                2 * own
            } else {
                return false;
            };
        let (now, part) = (self.all.now(), |state: &State| state.module(|of| shares.part(of)).unwrap_or(0));
        let largest =
            self.all.open().values().filter(|it| it.has_guest()).map(|it| part(it)).max().unwrap_or(0);
        let may = |state: &State| {
            among(state)
                && state.guest_began.load(Relaxed) + BRIEF <= now
                && part(state) > least.max(largest / 2).max(2 * LARGE_PART)
        };
        self.across(&part).evict(may).is_some()
    }

    /// Ends a guest `among` these, in one of their largest modules: behind a proxy all modules have the same client.
    fn evict_in_largest(&self, shares: &Shares, among: impl Fn(&State) -> bool) -> bool {
        let part = |state: &State| state.module(|of| shares.part(of)).unwrap_or(0);
        let largest = self.all.open().values().filter(|it| among(it)).map(|it| part(it)).max().unwrap_or(0);
        self.across(&part).evict(|state| among(state) && part(state) > largest / 2).is_some()
    }

    /// Where the node is short of instances or their memory: see [`Asker::relieve`]. It lets the request end.
    pub(in crate::http) async fn relieve_guests(&self, shares: &Shares, grant: &ModuleGrant) -> bool {
        let helps = |of: &ModuleGrant| {
            shares.is_short_of_memory() && shares.has_common_memory(of)
                || shares.is_short_of_places() && shares.has_common_places(of)
        };
        let part = |of: &ModuleGrant| if of.is_of(grant) || helps(of) { shares.part(of) } else { 0 };
        let has_place = |state: &State| {
            state.has_guest() && state.module(|of| shares.has_common_places(of)) == Some(true)
        };
        let urgent = !shares.has_room(grant);
        let of_module = |state: &State| state.module(part).unwrap_or(0);
        let is_large = |state: &State| of_module(state) >= LARGE_PART;
        let closes = self.search(Need::Relief { urgent }, grant, || {
            let victims = self.across(&|_| 0);
            let leftovers = shares.is_short_of_memory()
                && self.close_slow(
                    standing(part(grant), urgent),
                    &of_module,
                    is_large,
                    State::leftovers_since,
                );
            let is_far_larger = |state: &State| state.module(part) > Some(LARGE_PART.max(2 * part(grant)));
            self.relieve(grant, part, State::has_guest, urgent)
                || leftovers
                || urgent && self.shed(victims, |state| state.has_guest() && is_far_larger(state))
                || !shares.has_place(grant) && self.evict_for_small(shares, grant, part(grant), has_place)
        });
        if closes {
            tokio::time::sleep(RETRY).await;
        }
        closes
    }

    /// Closes a request that `holds` what lacks, of a module with a large `part` of that; false if there is none. First one that waits for
    /// its client. Then an endless answer, if modules with those have most of the node. Last, and only for an `urgent` request that would
    /// be turned away, any of a far larger client in a far larger module.
    pub(super) fn relieve(
        &self,
        grant: &ModuleGrant,
        part: impl Fn(&ModuleGrant) -> u64,
        holds: impl Fn(&State) -> bool,
        urgent: bool,
    ) -> bool {
        let own = part(grant);
        // Many small modules can have all of the node too.
        let large = if urgent { own.clamp(1, LARGE_PART) } else { LARGE_PART };
        let part = |state: &State| state.module(&part).unwrap_or(0);
        let slack = |state: &State| state.module(burst).unwrap_or(0);
        let may = |state: &State| {
            holds(state) && !self.client.crowds(&state.client, slack(state)) && part(state) >= own.max(large)
        };
        let (now, mut parts) = (self.all.now(), BTreeMap::new());
        for state in self.all.open().values().filter(|state| state.endless_since(now) != BUSY && may(state)) {
            parts.insert(state.module(ModuleGrant::identity), part(state));
        }
        let victims = self.across(&part);
        let waits = |state: &State, now| state.idle_since(now).min(state.stalled_since(now));
        let crowds = |state: &State| {
            holds(state)
                && state.client.crowds(&self.client, slack(state))
                && part(state) > large.max(2 * own)
        };
        self.close_slow(standing(own, urgent), &part, |state| holds(state) && part(state) >= large, waits)
            || parts.into_values().sum::<u64>() > WHOLE / 2 && victims.close(may, State::endless_since)
            || urgent && victims.evict(crowds).is_some()
    }

    /// Closes what has been slow longest among those that `hold` what lacks, for a module with its `own` part of that. In a smaller module only of a
    /// client with many requests, or if slow ones have a fifth of the node: a rush must not cut the few downloads of a neighbour.
    fn close_slow(
        &self,
        own: u64,
        part: &dyn Fn(&State) -> u64,
        hold: impl Fn(&State) -> bool,
        since: impl Fn(&State, u64) -> u64,
    ) -> bool {
        let (now, mut modules) = (self.all.now(), BTreeMap::new());
        for state in self.all.open().values().filter(|state| hold(state)) {
            let (all, slow) = modules.entry(state.module(ModuleGrant::identity)).or_insert((0, 0));
            *all += 1;
            *slow += if since(state, now) == BUSY { 0 } else { part(state) };
        }
        let are_many = modules.into_values().map(|(all, slow)| slow / all).sum::<u64>() > WHOLE / 5;
        let asks_much = |state: &State| state.module(|of| state.client.requests_up_to(of)) > Some(2 * FEW);
        let may = |state: &State| are_many || asks_much(state) || part(state) >= own;
        self.across(part).close_slow(&self.client, |state| hold(state) && may(state), since)
    }
}

/// The part by which a module is compared for slow requests. One that still has room takes them only from a large one.
fn standing(own: u64, urgent: bool) -> u64 {
    if urgent { own } else { own.max(WHOLE / 4) }
}
