//! What all modules take from the node: places for instances, memory, connections, open files. No module gets all of it.

mod lent;

pub(crate) use lent::Lent;

use crate::ceiling::Ceiling;
use crate::deadlocks::Waits;
use crate::error::RunError;
use crate::fair::ClientId;
use crate::grant::{AllRows, ModuleGrant, Quota};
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

/// What the node has for instances.
pub(crate) struct Shares {
    places: Supply,
    memory: Supply,
    open: Supply,
    /// Bytes of the memory that are not [`Wired`].
    unwired: Arc<AtomicU64>,
    pub(crate) rows: Arc<AllRows>,
    pub(crate) ceiling: Ceiling,
    pub(crate) waits: Waits,
    pools: Mutex<Vec<Weak<dyn IdlePool>>>,
    requests: Mutex<Option<Weak<dyn Requests>>>,
}

impl Shares {
    /// So many instances with so many bytes of memory, and so many sockets and files.
    pub(crate) fn new(instances: u32, memory: u64, open: u64) -> Shares {
        Shares {
            places: Supply::new(u64::from(instances)),
            // An instance never shrinks: beside a full neighbour, a module whose handlers have once been large would get no byte for a request.
            memory: Supply::new(memory).exempting(|grant| Purpose::Resident.beside_requests(grant)),
            open: Supply::new(open),
            unwired: Arc::new(memory.into()),
            rows: Arc::default(),
            ceiling: Ceiling::default(),
            waits: Waits::default(),
            pools: Mutex::default(),
            requests: Mutex::default(),
        }
    }

    /// The error of a call for which there is no memory.
    pub(crate) fn used_up(&self) -> RunError {
        RunError::Busy(format!("{} MiB of guests' memory", self.memory.total() >> 20))
    }

    /// How many instances there are.
    pub(crate) fn instances(&self) -> u64 {
        self.places.total().saturating_sub(self.places.free())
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
        taken.then(|| Place { shares: self.clone(), grant: grant.clone() })
    }

    /// Any free place, for the instance that has a module's timers and handlers, whatever its requests hold. It has one of those, and
    /// two during a reload.
    pub(crate) fn resident_place(self: &Arc<Self>, grant: &Arc<ModuleGrant>) -> Option<Place> {
        self.take(&self.places, &AtomicU64::new(0), grant, 1, Quota::Instances).then(|| {
            grant.held().places.fetch_add(1, Ordering::Relaxed);
            Place { shares: self.clone(), grant: grant.clone() }
        })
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
            self.may_overdraw(grant, bytes) && self.memory.take(grant, &grant.held().overdraft, bytes);
        if taken {
            grant.held().memory.fetch_add(bytes, Ordering::Relaxed);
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
        let counted = grant.held().of_requests() + purpose.beside_requests(grant) + more;
        (more + for_host + (counted + for_host) / SHARE).saturating_sub(self.memory.free())
    }

    /// Whether it lacks such bytes, and other modules are made to let go of some.
    pub(crate) fn is_draining_for(&self, grant: &ModuleGrant, more: u64, purpose: Purpose) -> bool {
        self.lacking(grant, more, purpose) > 0
            && self.part_with(grant, more + purpose.beside_requests(grant)) <= WHOLE / 2
            && self.ceiling.bytes(Instant::now).is_some()
    }

    /// Bytes by which a module is below the [`Ceiling`]. It can always have one request, unless that is large or it has its [`Rest`](crate::ceiling::Rest).
    pub(crate) fn below_ceiling(&self, grant: &ModuleGrant) -> u64 {
        let held = grant.held();
        match self.ceiling.bytes(Instant::now) {
            Some(_) if self.is_large_above_ceiling(grant) || held.rest.lasts(Instant::now()) => 0,
            Some(ceiling) if held.places.load(Ordering::Relaxed) > 1 => {
                ceiling.saturating_sub(held.of_requests())
            }
            _ => u64::MAX,
        }
    }

    /// The ceiling is asked last: while it stands that takes a lock of the whole node.
    fn is_large_above_ceiling(&self, grant: &ModuleGrant) -> bool {
        let has = grant.held().of_requests();
        has > self.memory.total() / 4 && self.ceiling.bytes(Instant::now).is_some_and(|ceiling| has > ceiling)
    }

    /// Whether that is enough for another request. Its idle instances end for that.
    pub(crate) fn may_begin(&self, grant: &ModuleGrant) -> bool {
        while self.below_ceiling(grant) < grant.held().average_instance() {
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

    /// Whether less than an eighth of the places or of the memory is free. Idle instances end for that.
    pub(crate) fn is_short(&self, grant: &ModuleGrant) -> bool {
        while self.places.is_short() || self.memory.is_short() {
            if !self.let_one_go(grant, true) {
                return true;
            }
        }
        false
    }

    /// How much of [`WHOLE`] a module has, of the places or, with its requests, of the memory.
    pub(crate) fn part(&self, grant: &ModuleGrant) -> u64 {
        self.part_with(grant, 0)
    }

    /// The same with so many bytes `more`.
    pub(crate) fn part_with(&self, grant: &ModuleGrant, more: u64) -> u64 {
        let memory = grant.held().of_requests().saturating_add(more);
        self.places.part(&grant.held().places).max(self.memory.part(&memory.into()))
    }

    /// For a new instance that will not give way.
    pub(crate) fn wire(&self) -> Wired {
        Wired::of(self.memory.total(), self.unwired.clone())
    }

    /// Such a part of the memory that is not [`Wired`], as one of all.
    pub(crate) fn of_unwired(&self, part: u64) -> u64 {
        part * self.memory.part(&self.unwired) / WHOLE
    }

    /// Bytes of memory in such a part.
    pub(crate) fn memory_of(&self, part: u64) -> u64 {
        self.memory.total() / WHOLE * part
    }

    /// They are free again.
    pub(crate) fn give_back_memory(&self, grant: &ModuleGrant, bytes: u64) {
        if self.is_large_above_ceiling(grant) {
            grant.held().rest.begin(Instant::now());
        }
        self.memory.give_back(&grant.held().memory, bytes);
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
            self.open.give_back(&grant.held().open, 1);
        }
        grant.exceeded(Quota::Open);
        None
    }

    /// Whether a module that has sockets or files may open few more. A guest that has begun cannot wait for one.
    pub(crate) fn is_short_of_files(&self, grant: &ModuleGrant) -> bool {
        let has = grant.held().open.load(Ordering::Relaxed);
        has > 0 && !self.may_open(grant, OPEN_FOR_PAGE.min(has / 8))
    }

    /// Whether it may have so many `more` sockets and files. One that is closed with unsent bytes gives way to nobody, so they and its handlers
    /// have half of the memory at most; a page's are always allowed.
    fn may_open(&self, grant: &ModuleGrant, more: u64) -> bool {
        let has = grant.held().open.load(Ordering::Relaxed);
        let memory = (self.memory.total() / 2).saturating_sub(Purpose::Resident.beside_requests(grant));
        has + more <= OPEN_FOR_PAGE.max(memory / BUFFERS) && self.open.has_room(grant, has, more)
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
        self.let_go(|of| of.is_of(grant)) || others && self.let_go(|_| true)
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

impl Drop for Place {
    fn drop(&mut self) {
        self.shares.places.give_back(&self.grant.held().places, 1);
    }
}

/// The room of a socket or a file; free again when it is dropped.
pub(crate) struct Open {
    memory: Lent,
    _of_client: Arc<()>,
}

impl Drop for Open {
    fn drop(&mut self) {
        self.memory.shares.open.give_back(&self.memory.grant.held().open, 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::supply::tests::module;

    #[test]
    fn a_place_that_is_kept_for_another_request_is_no_headroom() {
        let shares = Arc::new(Shares::new(100, 1 << 30, 0));
        let grant = module("");
        let mut places: Vec<_> = std::iter::from_fn(|| shares.place(&grant)).collect();
        places.pop();
        assert!(!shares.has_headroom(&grant, 1));
        places.pop();
        assert!(shares.has_headroom(&grant, 1) && !shares.has_headroom(&grant, 2));
    }

    #[test]
    fn headroom_for_one_is_none_for_who_has_to_spare_more() {
        let shares = Arc::new(Shares::new(1000, 1000, 0));
        let grant = module("");
        let _places: Vec<_> = (0..75).map(|_| shares.place(&grant)).collect();
        assert!(shares.take_memory(&grant, 725));
        assert!(shares.has_headroom_beside(&grant, 0, 4) && !shares.has_headroom_beside(&grant, 0, 16));
    }

    #[test]
    fn large_handlers_cost_their_module_no_request_and_gain_it_no_share() {
        let (shares, [large, neighbour]) = (Shares::new(10, 1000, 0), [""; 2].map(module));
        let fill =
            |grant, purpose| (0..).take_while(|_| shares.take_instance_memory(grant, 10, purpose)).count();
        assert!(shares.take_instance_memory(&large, 500, Purpose::Resident));
        large.held().resident_memory.store(500, Ordering::Relaxed);
        assert_eq!(fill(&large, Purpose::Request), 27);
        shares.give_back_memory(&large, 270);
        assert_eq!(fill(&neighbour, Purpose::Request), 38);
        assert_eq!([Purpose::Resident, Purpose::Request].map(|purpose| fill(&large, purpose)), [0, 7]);
    }

    #[test]
    fn guests_that_a_neighbour_has_put_beyond_their_share_can_still_answer() {
        let (shares, [busy, neighbour]) = (Arc::new(Shares::new(10, 1000, 0)), [""; 2].map(module));
        assert!(shares.take_instance_memory(&busy, 620, Purpose::Request));
        while shares.take_memory(&neighbour, 1) {}
        for _ in 0..2 {
            let mut answers = Lent::nothing(shares.clone(), busy.clone(), &Wired::default());
            assert_eq!((1..).take_while(|bytes| answers.resize(*bytes)).count(), 19);
        }
        assert!(!shares.take_instance_memory(&busy, 1, Purpose::Request));
    }

    #[test]
    fn one_hungry_request_after_another_leaves_a_gap_for_who_waits() {
        for (bytes, rests) in [(200, false), (700, true)] {
            let (shares, grant, before) = (Shares::new(10, 1000, 0), module(""), Instant::now());
            assert!(shares.take_instance_memory(&grant, bytes, Purpose::Request));
            shares.ceiling.lower(100, before + std::time::Duration::from_secs(3600));
            assert_eq!(shares.below_ceiling(&grant) == 0, rests, "its instance would serve again");
            shares.give_back_memory(&grant, bytes);
            assert_eq!(grant.held().rest.lasts(before), rests);
        }
    }

    #[test]
    fn one_client_leaves_sockets_and_files_to_others_whatever_they_are_short_of() {
        // Files, the half of the memory that they may have, and what a neighbour leaves of it, which can be overdrawn.
        for (files, memory, taken, left) in
            [(1000, 1 << 20, 0, 79), (1 << 20, 1600, 0, 79), (1 << 20, 2000, 1000, 101)]
        {
            let shares = Shares::new(1, memory * BUFFERS, files);
            assert!(shares.take_memory(&module(""), taken * BUFFERS));
            let shares = Arc::new(shares);
            let grant = module("");
            let fill = |client| {
                Vec::from_iter(std::iter::from_fn(|| {
                    shares.open(&grant, ClientId(client), &Wired::default(), 0)
                }))
            };
            let (first, second) = (fill(1), fill(2));
            assert_eq!((first.len(), second.len()), (712, left), "{files}, {memory}");
        }
    }

    #[test]
    fn a_quota_bounds_a_share_and_costs_no_neighbour_its_idle_instances() {
        struct Neighbour(Arc<ModuleGrant>);
        impl IdlePool for Neighbour {
            fn grant(&self) -> &Arc<ModuleGrant> {
                &self.0
            }
            fn let_one_go(&self) -> bool {
                panic!("the node has room")
            }
        }
        let (shares, grant) = (Arc::new(Shares::new(1000, 1000 << 20, 50)), module("share_percent = 10"));
        let neighbour: Arc<dyn IdlePool> = Arc::new(Neighbour(module("")));
        shares.register(Arc::downgrade(&neighbour));
        let places: Vec<_> = std::iter::from_fn(|| shares.place(&grant)).collect();
        let files: Vec<_> =
            std::iter::from_fn(|| shares.open(&grant, ClientId(0), &Wired::default(), 0)).collect();
        assert_eq!((places.len(), files.len()), (100, 5));
        assert!(!shares.allows_another(&grant) && shares.allows_another(neighbour.grant()));
        assert!(shares.take_instance_memory(&grant, 90 << 20, Purpose::Request));
        drop(places);
        grant.held().largest.store(90 << 20, Ordering::Relaxed);
        assert!(shares.allows_another(&grant) && shares.has_room(&grant), "the node lacks nothing");
        assert!(
            !shares.take_instance_memory(&grant, 8 << 20, Purpose::Request)
                && !shares.take_memory(&grant, 10 << 20)
        );
    }
}
