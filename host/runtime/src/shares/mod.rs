//! What all modules take from the node: places for instances, memory, connections, open files. No module gets all of it.

mod lent;
#[cfg(test)]
mod tests;

pub(crate) use lent::Lent;

use crate::ceiling::Ceiling;
use crate::deadlocks::Waits;
use crate::engine::Engine;
use crate::error::RunError;
use crate::fair::ClientId;
use crate::grant::{AllRows, ModuleGrant, Quota};
use crate::guarantee::Guarantee;
use crate::supply::{SHARE, Supply, WHOLE, quota_of};
use crate::wired::Wired;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Instant;

/// Tables that come with a place: a component that wit-component built has two or more.
pub(crate) const TABLES: u32 = 4;

/// Bytes that an open socket or file counts as, for its buffers in the host and in the system.
pub(crate) const BUFFERS: u64 = 256 << 10;

/// Instances leave one part in so many of their module's memory to the host.
pub(crate) const PARTS_FOR_HOST: u64 = 32;

/// For so many sockets and files that a client has, it leaves one to the module's other clients.
const OPEN_FOR_SPARE: u64 = 8;

/// Sockets and files that the requests of one page may want at once.
const OPEN_FOR_PAGE: u64 = 64;

/// What a module wants memory for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Request,
    /// Its timers and handlers, or a command.
    Resident,
}

impl Purpose {
    /// Bytes that count then, beside those of its requests.
    pub(crate) fn beside_requests(self, grant: &ModuleGrant) -> u64 {
        match self {
            Purpose::Request => 0,
            Purpose::Resident => grant.held().resident_memory.load(Ordering::Relaxed),
        }
    }
}

/// Keeps instances of a module that wait for their next call.
pub(crate) trait IdlePool: Send + Sync {
    /// The module.
    fn grant(&self) -> &Arc<ModuleGrant>;

    /// Ends the instance that has waited longest. False if none waits.
    fn let_one_go(&self) -> bool;
}

/// The requests of a server.
pub(crate) trait Requests: Send + Sync {
    /// Ends one whose client has far more memory than a module `wants` for itself, or some of other modules if the node lacks that.
    /// False if there is none.
    fn displace(self: Arc<Self>, shares: &Shares, grant: &Arc<ModuleGrant>, wants: u64) -> bool;
}

/// What a module gets of one thing: beside any neighbours, and beside idle ones.
pub(crate) struct Bounds {
    pub(crate) guaranteed: u64,
    pub(crate) most: u64,
}

/// What the node has for instances.
pub(crate) struct Shares {
    instances: AtomicU64,
    places: Supply,
    memory: Supply,
    open: Supply,
    /// The memory once more, of which only what is [`Wired`] is taken.
    wired: Arc<Supply>,
    pub(crate) rows: Arc<AllRows>,
    pub(crate) ceiling: Ceiling,
    pub(crate) waits: Waits,
    pools: Mutex<Vec<Weak<dyn IdlePool>>>,
    requests: Mutex<Option<Weak<dyn Requests>>>,
}

impl Shares {
    /// All that an engine has, with nothing taken.
    pub(crate) fn of(engine: &Engine) -> Shares {
        Shares::with(engine.max_instances(), engine.max_memory(), engine.max_open(), engine.guarantees())
    }

    #[cfg(test)]
    pub(crate) fn new(instances: u32, memory: u64, open: u64) -> Shares {
        Shares::with(instances, memory, open, &[])
    }

    /// So many instances with so many bytes of memory, and so many sockets and files.
    fn with(instances: u32, memory: u64, open: u64, guarantees: &[Guarantee]) -> Shares {
        let [places, memory, open] =
            [instances.into(), memory, open].map(|total| Supply::with(total, guarantees));
        Shares {
            instances: AtomicU64::new(0),
            wired: Arc::new(Supply::with(memory.total(), guarantees)),
            places,
            // An instance never shrinks: beside a full neighbour, a module whose handlers have once been large would get no byte for a request.
            memory: memory.exempting(|grant| Purpose::Resident.beside_requests(grant)),
            open,
            rows: Arc::default(),
            ceiling: Ceiling::default(),
            waits: Waits::default(),
            pools: Mutex::default(),
            requests: Mutex::default(),
        }
    }

    /// Of instances, bytes of memory, and sockets and files.
    pub(crate) fn bounds(&self, grant: &ModuleGrant) -> [Bounds; 3] {
        let [places, memory, mut open] = [&self.places, &self.memory, &self.open]
            .map(|it| Bounds { guaranteed: it.guaranteed(grant).min(it.most(grant)), most: it.most(grant) });
        open.guaranteed = open.guaranteed.min(memory.guaranteed / BUFFERS);
        open.most = open.most.min(memory.most / BUFFERS).min(self.most_open(grant));
        [places, memory, open]
    }

    /// The error of a call for which there is no memory.
    pub(crate) fn used_up(&self) -> RunError {
        RunError::Busy(format!("{} MiB of running guests under guests.max_memory", self.memory.total() >> 20))
    }

    /// How many instances there are.
    pub(crate) fn instances(&self) -> u64 {
        self.instances.load(Ordering::Relaxed)
    }

    /// Somebody whose waiting instances may be ended when others need their room.
    pub(crate) fn register(&self, pool: Weak<dyn IdlePool>) {
        let mut pools = self.pools.lock().unwrap_or_else(PoisonError::into_inner);
        pools.retain(|pool| pool.strong_count() > 0);
        pools.push(pool);
    }

    /// Whose guests may be ended when timers and handlers need their memory.
    pub(crate) fn set_requests(&self, requests: Weak<dyn Requests>) {
        *self.requests.lock().unwrap_or_else(PoisonError::into_inner) = Some(requests);
    }

    /// See [`Requests::displace`].
    pub(crate) fn displace_request(&self, grant: &Arc<ModuleGrant>, wants: u64) -> bool {
        let requests = self.requests.lock().unwrap_or_else(PoisonError::into_inner).clone();
        requests.and_then(|it| it.upgrade()).is_some_and(|it| it.displace(self, grant, wants))
    }

    /// A place for an instance, unless the node or the module has too many.
    pub(crate) fn place(self: &Arc<Self>, grant: &Arc<ModuleGrant>) -> Option<Place> {
        let taken = self.take(&self.places, &grant.held().places, grant, 1, Quota::Instances);
        taken.then(|| Place::taken(self, grant))
    }

    /// Any free place, for the instance that has a module's timers and handlers, whatever its requests hold. It has one of those, and
    /// two during a reload.
    pub(crate) fn resident_place(self: &Arc<Self>, grant: &Arc<ModuleGrant>) -> Option<Place> {
        while !self.places.take_any(grant, &grant.held().places, 1) {
            if !self.let_one_go(grant, true) {
                grant.exceeded(Quota::Instances);
                return None;
            }
        }
        Some(Place::taken(self, grant))
    }

    /// Bytes of memory within a module's share.
    fn take_memory(&self, grant: &Arc<ModuleGrant>, bytes: u64) -> bool {
        self.take(&self.memory, &grant.held().memory, grant, bytes, Quota::NodeMemory)
    }

    /// The same for a guest that has begun. A neighbour that takes memory can put its module beyond its share, and the part that its instances
    /// have left to the host must be there all the same: the guest may have committed.
    fn take_host_memory(&self, grant: &Arc<ModuleGrant>, bytes: u64) -> bool {
        let held = grant.held();
        self.memory.take(grant, &held.memory, bytes)
            || self.overdraw(grant, bytes)
            || self.take_memory(grant, bytes)
    }

    fn may_overdraw(&self, grant: &ModuleGrant, bytes: u64) -> bool {
        let [has, overdraft] =
            [&grant.held().memory, &grant.held().overdraft].map(|it| it.load(Ordering::Relaxed));
        overdraft.saturating_add(bytes) <= (has / PARTS_FOR_HOST).min(self.memory.free())
            && has + bytes <= self.memory.most(grant)
    }

    fn overdraw(&self, grant: &ModuleGrant, bytes: u64) -> bool {
        let taken =
            self.may_overdraw(grant, bytes) && self.memory.take_any(grant, &grant.held().memory, bytes);
        if taken {
            grant.held().overdraft.fetch_add(bytes, Ordering::Relaxed);
        }
        taken
    }

    /// Whether a module that `has` so much memory has room for `more` in its instances. These leave some for heads and answers, without which
    /// a guest that has begun would fail.
    fn has_instance_memory(&self, grant: &ModuleGrant, has: u64, more: u64) -> bool {
        self.memory.has_room(grant, has, more.saturating_add(has.saturating_add(more) / PARTS_FOR_HOST))
    }

    /// Whether an instance of that size would fit on an empty node.
    pub(crate) fn could_hold(&self, grant: &ModuleGrant, bytes: u64) -> bool {
        bytes.saturating_add(bytes / PARTS_FOR_HOST) <= self.most_memory(grant)
    }

    /// Bytes that a module gets of an empty node.
    pub(crate) fn most_memory(&self, grant: &ModuleGrant) -> u64 {
        self.memory.most(grant)
    }

    /// Bytes that other modules would have to free for a module's instances to have so many `more`; none if that would not help.
    pub(crate) fn lacking(&self, grant: &ModuleGrant, more: u64, purpose: Purpose) -> u64 {
        let wanted = grant.held().memory.load(Ordering::Relaxed).saturating_add(more);
        if !self.could_hold(grant, wanted) {
            return 0;
        }
        let for_host = wanted / PARTS_FOR_HOST;
        let needed = self.memory.excess(grant, wanted + for_host).min(more + for_host);
        (needed + self.excess(grant, more + for_host, purpose) / SHARE).saturating_sub(self.memory.free())
    }

    /// Bytes of common memory that a module would have with so many `more`: in its requests, or with its handlers. Those are first in its guarantee.
    pub(crate) fn excess(&self, grant: &ModuleGrant, more: u64, purpose: Purpose) -> u64 {
        let held = grant.held();
        let all = self.memory.excess(grant, held.memory.load(Ordering::Relaxed).saturating_add(more));
        all.min((held.of_requests() + purpose.beside_requests(grant)).saturating_add(more))
    }

    /// Whether a module is within its guarantee, with so many `new` instances.
    fn is_guaranteed(&self, grant: &ModuleGrant, new: u64) -> bool {
        let held = grant.held();
        let [places, has, initial] =
            [&held.places, &held.memory, &held.initial].map(|it| it.load(Ordering::Relaxed));
        self.places.excess(grant, places + new) == 0 && self.memory.excess(grant, has + new * initial) == 0
    }

    /// Whether its requests have common memory: else their end would give a neighbour none.
    pub(crate) fn has_common_memory(&self, grant: &ModuleGrant) -> bool {
        self.excess(grant, 0, Purpose::Request) > 0
    }

    /// The same for places.
    pub(crate) fn has_common_places(&self, grant: &ModuleGrant) -> bool {
        self.places.excess(grant, grant.held().places.load(Ordering::Relaxed)) > 0
    }

    /// Whether it lacks such bytes, and other modules are made to let go of some.
    pub(crate) fn is_draining_for(&self, grant: &ModuleGrant, more: u64, purpose: Purpose) -> bool {
        self.lacking(grant, more, purpose) > 0
            && self.part_with(grant, more, purpose) <= WHOLE / 2
            && self.ceiling.bytes(Instant::now).is_some()
    }

    /// Bytes by which a module is below the [`Ceiling`]. It can always have one request, unless that is large or it has its [`Rest`](crate::ceiling::Rest).
    pub(crate) fn below_ceiling(&self, grant: &ModuleGrant) -> u64 {
        let held = grant.held();
        match self.ceiling.bytes(Instant::now) {
            Some(_) if self.is_large_above_ceiling(grant) || held.rest.lasts(Instant::now()) => 0,
            Some(ceiling) if held.places.load(Ordering::Relaxed) > 1 => {
                let unused =
                    self.memory.guaranteed(grant).saturating_sub(held.memory.load(Ordering::Relaxed));
                (ceiling + unused).saturating_sub(self.excess(grant, 0, Purpose::Request))
            }
            _ => u64::MAX,
        }
    }

    /// The ceiling is asked last: while it stands that takes a lock of the whole node.
    fn is_large_above_ceiling(&self, grant: &ModuleGrant) -> bool {
        let has = self.excess(grant, 0, Purpose::Request);
        has > self.memory.common() / 4
            && self.ceiling.bytes(Instant::now).is_some_and(|ceiling| has > ceiling)
    }

    /// Whether that is enough for another request. Its idle instances end for that.
    pub(crate) fn may_begin(&self, grant: &ModuleGrant) -> bool {
        let needed = || if self.is_guaranteed(grant, 1) { 1 } else { grant.held().average_instance() };
        while self.below_ceiling(grant) < needed() {
            if !self.let_one_go(grant, false) {
                return false;
            }
        }
        true
    }

    /// Bytes of memory for an instance of a module.
    pub(crate) fn take_instance_memory(
        &self,
        grant: &Arc<ModuleGrant>,
        bytes: u64,
        purpose: Purpose,
    ) -> bool {
        while bytes > 0
            && (!self.has_instance_memory(grant, grant.held().memory.load(Ordering::Relaxed), bytes)
                || purpose == Purpose::Resident && self.lacking(grant, bytes, purpose) > 0)
        {
            let wanted = grant.held().memory.load(Ordering::Relaxed).saturating_add(bytes);
            if !self.let_one_go(grant, self.could_hold(grant, wanted)) {
                grant.exceeded(Quota::NodeMemory);
                return false;
            }
        }
        self.take_memory(grant, bytes)
    }

    /// Whether one more instance of a module could grow to twice what any has wanted, or to a quarter of what the module has, and
    /// leave room for so many others. Its own idle instances end for that.
    pub(crate) fn has_headroom(&self, grant: &ModuleGrant, others: u64) -> bool {
        self.has_headroom_beside(grant, others, 0)
    }

    /// The same, with the memory of so many more instances to spare, or of an eighth of those that it has.
    pub(crate) fn has_headroom_beside(&self, grant: &ModuleGrant, others: u64, spare: u64) -> bool {
        let fits = || {
            let held = grant.held();
            let [places, has, largest] =
                [&held.places, &held.memory, &held.largest].map(|it| it.load(Ordering::Relaxed));
            let more = largest
                .saturating_mul(2)
                .min(held.of_requests() / 4)
                .saturating_add((others + spare.min(places / 8)).saturating_mul(held.average_instance()));
            self.has_instance_memory(grant, has, more)
                && (others == 0 || self.places.has_room(grant, places, others + 1))
        };
        while !fits() {
            if !self.let_go(|of| of.is_of(grant)) {
                return false;
            }
        }
        true
    }

    /// Whether a module has a place for one more instance, beside those that its requests wait for. Then what it lacks is memory.
    pub(crate) fn has_place(&self, grant: &ModuleGrant) -> bool {
        self.places.has_room(
            grant,
            grant.held().places.load(Ordering::Relaxed),
            grant.held().heirs.count() + 1,
        )
    }

    /// Whether a module has a place for one more instance, and the node as much memory as any has wanted and its quota allows.
    pub(crate) fn has_room(&self, grant: &ModuleGrant) -> bool {
        let [has, largest] =
            [&grant.held().memory, &grant.held().largest].map(|it| it.load(Ordering::Relaxed));
        let more = largest.saturating_add(has.saturating_add(largest) / PARTS_FOR_HOST);
        let allowed = quota_of(grant, self.memory.total()).saturating_sub(has);
        self.has_place(grant) && self.memory.has_room(grant, has, more.min(allowed))
    }

    /// Bytes of memory that a module's requests have, and could have now.
    pub(crate) fn for_requests(&self, grant: &ModuleGrant) -> u64 {
        grant.held().of_requests() + self.memory.room(grant, grant.held().memory.load(Ordering::Relaxed))
    }

    /// Whether they have less than one of so many `parts` of that, and none waits to grow.
    pub(crate) fn is_below(&self, grant: &ModuleGrant, parts: u64) -> bool {
        grant.held().waiting_to_grow() == 0 && parts * grant.held().of_requests() < self.for_requests(grant)
    }

    /// About how many more instances a module could have now.
    pub(crate) fn vacancies(&self, grant: &ModuleGrant) -> u64 {
        let held = grant.held();
        let [places, has, largest] =
            [&held.places, &held.memory, &held.largest].map(|it| it.load(Ordering::Relaxed));
        let each =
            Some(held.average_instance()).filter(|_| places > 0).unwrap_or(largest).min(largest).max(1);
        let memory = self.memory.room(grant, has).saturating_sub(has / PARTS_FOR_HOST);
        self.places.room(grant, places).min(memory.min(self.below_ceiling(grant)) / each)
    }

    /// Whether its quota allows another place. If not, nothing that other modules give up would help it.
    pub(crate) fn allows_another(&self, grant: &ModuleGrant) -> bool {
        self.places
            .allows(grant, grant.held().places.load(Ordering::Relaxed) + grant.held().heirs.count() + 1)
    }

    /// Whether less than an eighth of the memory is free.
    pub(crate) fn is_short_of_memory(&self) -> bool {
        self.memory.is_short()
    }

    /// The same for places.
    pub(crate) fn is_short_of_places(&self) -> bool {
        self.places.is_short()
    }

    /// Whether less than an eighth of the places or of the memory is free, and the module may need that. Idle instances end for that.
    pub(crate) fn is_short(&self, grant: &ModuleGrant) -> bool {
        while (self.places.is_short() || self.memory.is_short()) && !self.is_guaranteed(grant, 1) {
            if !self.let_one_go(grant, true) {
                return true;
            }
        }
        false
    }

    /// How much of [`WHOLE`] a module has, of the places or, with its requests, of the memory. Nothing within its guarantee, so it gives way to nobody.
    pub(crate) fn part(&self, grant: &ModuleGrant) -> u64 {
        self.part_with(grant, 0, Purpose::Request)
    }

    /// The same with so many bytes `more`.
    pub(crate) fn part_with(&self, grant: &ModuleGrant, more: u64, purpose: Purpose) -> u64 {
        let places = self.places.excess(grant, grant.held().places.load(Ordering::Relaxed));
        self.places.part(places).max(self.memory.part(self.excess(grant, more, purpose)))
    }

    /// For a new instance that will not give way.
    pub(crate) fn wire(&self, grant: &Arc<ModuleGrant>) -> Wired {
        Wired::of(self.wired.clone(), grant.clone())
    }

    /// Such a part of the memory that is not [`Wired`], as one of all.
    pub(crate) fn of_unwired(&self, part: u64) -> u64 {
        part * self.wired.free_part() / WHOLE
    }

    /// Bytes of memory that the node has, with all guarantees.
    pub(crate) fn all_memory(&self) -> u64 {
        self.memory.total()
    }

    /// Bytes of memory in such a part.
    pub(crate) fn memory_of(&self, part: u64) -> u64 {
        self.memory.common() / WHOLE * part
    }

    /// They are free again.
    pub(crate) fn give_back_memory(&self, grant: &ModuleGrant, bytes: u64) {
        if self.is_large_above_ceiling(grant) {
            grant.held().rest.begin(Instant::now());
        }
        self.memory.give_back(grant, &grant.held().memory, bytes);
        let repaid = |overdraft: u64| (overdraft > 0).then(|| overdraft.saturating_sub(bytes));
        let _ = grant.held().overdraft.fetch_update(Ordering::Relaxed, Ordering::Relaxed, repaid);
    }

    /// Room for a socket or a file for which the host holds so many bytes beside its buffers, unless the node or the module
    /// has too many, or the client so many of the module's that too few would be left to others.
    pub(crate) fn open(
        self: &Arc<Self>,
        grant: &Arc<ModuleGrant>,
        client: ClientId,
        instance: &Wired,
        bytes: u64,
    ) -> Option<Open> {
        let spare = grant.held().open_of.holders(&client) as u64 / OPEN_FOR_SPARE;
        if self.make_spare(grant, spare) && self.open.take(grant, &grant.held().open, 1) {
            let mut memory = Lent::nothing(self.clone(), grant.clone(), instance);
            if memory.resize(bytes.saturating_add(BUFFERS)) {
                return Some(Open { memory, _of_client: grant.held().open_of.get(client, || ()) });
            }
            self.open.give_back(grant, &grant.held().open, 1);
        }
        grant.exceeded(Quota::Open);
        None
    }

    /// Whether a module that has sockets or files may open few more. A guest that has begun cannot wait for one.
    pub(crate) fn is_short_of_files(&self, grant: &ModuleGrant) -> bool {
        let has = grant.held().open.load(Ordering::Relaxed);
        has > 0 && !self.may_open(grant, OPEN_FOR_PAGE.min(has / 8))
    }

    /// Whether it may have so many `more` sockets and files.
    fn may_open(&self, grant: &ModuleGrant, more: u64) -> bool {
        let has = grant.held().open.load(Ordering::Relaxed);
        has + more <= self.most_open(grant) && self.open.has_room(grant, has, more)
    }

    /// A socket that is closed with unsent bytes gives way to nobody, so sockets, files and handlers have half of the common memory at most;
    /// a page's are always allowed.
    fn most_open(&self, grant: &ModuleGrant) -> u64 {
        let memory = self.memory.guaranteed(grant) + self.memory.common() / 2;
        OPEN_FOR_PAGE.max(memory.saturating_sub(Purpose::Resident.beside_requests(grant)) / BUFFERS)
    }

    /// Ends idle instances until a module has room for so many sockets or files after the next. False if that is not enough.
    fn make_spare(&self, grant: &ModuleGrant, spare: u64) -> bool {
        let has = |held: &AtomicU64| held.load(Ordering::Relaxed);
        if !self.may_open(grant, spare + 1) {
            return false;
        }
        while spare > 0
            && !self.may_overdraw(grant, (spare + 1) * BUFFERS)
            && !self.memory.has_room(grant, has(&grant.held().memory), (spare + 1) * BUFFERS)
        {
            if !self.let_one_go(
                grant,
                self.memory.allows(grant, has(&grant.held().memory) + (spare + 1) * BUFFERS),
            ) {
                return false;
            }
        }
        true
    }

    fn take(
        &self,
        supply: &Supply,
        held: &AtomicU64,
        grant: &Arc<ModuleGrant>,
        more: u64,
        quota: Quota,
    ) -> bool {
        while !supply.take(grant, held, more) {
            if !self
                .let_one_go(grant, supply.allows(grant, held.load(Ordering::Relaxed).saturating_add(more)))
            {
                grant.exceeded(quota);
                return false;
            }
        }
        true
    }

    /// Ends an idle instance, of this module if it has one, else of `others` if that can help it. False if there is none.
    fn let_one_go(&self, grant: &ModuleGrant, others: bool) -> bool {
        self.let_go(|of| of.is_of(grant)) || others && self.let_go(|of| !self.is_guaranteed(of, 0))
    }

    fn let_go(&self, of: impl Fn(&ModuleGrant) -> bool) -> bool {
        let pools = self.pools.lock().unwrap_or_else(PoisonError::into_inner).clone();
        pools.iter().filter_map(Weak::upgrade).any(|pool| of(pool.grant()) && pool.let_one_go())
    }
}

/// An instance's place; free again when it is dropped.
pub(crate) struct Place {
    shares: Arc<Shares>,
    grant: Arc<ModuleGrant>,
}

impl Place {
    fn taken(shares: &Arc<Shares>, grant: &Arc<ModuleGrant>) -> Place {
        shares.instances.fetch_add(1, Ordering::Relaxed);
        Place { shares: shares.clone(), grant: grant.clone() }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.shares.places.give_back(&self.grant, &self.grant.held().places, 1);
        self.shares.instances.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The room of a socket or a file; free again when it is dropped.
pub(crate) struct Open {
    memory: Lent,
    _of_client: Arc<()>,
}

impl Drop for Open {
    fn drop(&mut self) {
        self.memory.shares.open.give_back(&self.memory.grant, &self.memory.grant.held().open, 1);
    }
}
