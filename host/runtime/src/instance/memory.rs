//! The memory of an instance: its limit, over all its memories and tables together, which wasmtime's own limiter does not do,
//! and its part of what all instances of the node may have.

use crate::error::RunError;
use crate::grant::{ModuleGrant, Quota, raise};
use crate::guarantee::Guarantee;
use crate::shares::{Lent, PARTS_FOR_HOST, Place, Purpose, Shares, TABLES};
use crate::wired::Wired;
use numax_policy::Capability;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use wasmtime::ResourceLimiterAsync;

/// Memory of an instance whose policy sets none. Python's interpreter with a few packages fits in it.
pub(crate) const DEFAULT_MEMORY: u64 = 256 << 20;

/// Bytes that any instance counts as: its stack and its table of own resources are in no count, and a guest of one page could have
/// twenty times its memory in those. Guests of the four languages have more anyway.
const LEAST: u64 = 1 << 20;

/// Entries of one table. The largest known guest has 7,836.
const MAX_TABLE: usize = 20_000;

const NEVER_FITS: &str = "one instance needs more than the module's whole share of the memory, so trying again will not help; raise \
    share_percent if its policy has one; else restart with more guests.max_memory (--max-memory), or in numax.toml with more \
    guarantee_percent for it or less for others";

const BEYOND_GUARANTEE: &str = "one instance needs more than the module's guarantee, and other modules had the rest; restart with more \
    guests.max_memory, or, if they can do with less, with at least this guarantee_percent under its [[module]] in numax.toml";

/// Whom a call is for, if that one waits when its module has no memory left. What a guest will want is not known when it is let in, and
/// it cannot be run again.
#[async_trait::async_trait]
pub(crate) trait Caller: Send + Sync {
    fn purpose(&self) -> Purpose {
        Purpose::Request
    }

    /// Whether the instance is still being made.
    fn is_starting(&self) -> bool {
        false
    }

    /// The call is over, and was not dropped.
    fn returns(&mut self) {}

    /// The instance has so many bytes now.
    fn holds(&mut self, bytes: u64);

    /// Returns when it is worth asking again for the bytes that it `wants`; false if it is not. Unless it `may_linger`, it waits only
    /// for a moment, and for guests that it has ended.
    async fn wait(&mut self, shares: &Shares, grant: &Arc<ModuleGrant>, wants: u64, may_linger: bool)
    -> bool;
}

/// Counts what the instance has, and ends it when it wants more than it may have.
pub(crate) struct MemoryLimit {
    limit: u64,
    /// What it has asked for, and what that counts as.
    asked: u64,
    used: u64,
    pub(crate) wired: Wired,
    memories: u32,
    tables: u32,
    /// Its places in the engine's pool, beside the one that every instance has.
    places: Vec<Place>,
    pub(crate) shares: Arc<Shares>,
    pub(super) grant: Arc<ModuleGrant>,
    caller: Option<Box<dyn Caller>>,
}

impl MemoryLimit {
    /// The limit of the module's policy, or the default.
    pub(crate) fn new(shares: Arc<Shares>, grant: Arc<ModuleGrant>, wired: Wired) -> MemoryLimit {
        let quota = grant.policy().quotas().memory_max_mb;
        let limit = quota.map_or(DEFAULT_MEMORY, |mib| mib.saturating_mul(1 << 20));
        MemoryLimit {
            limit,
            asked: 0,
            used: 0,
            wired,
            memories: 0,
            tables: 0,
            places: Vec::new(),
            shares,
            grant,
            caller: None,
        }
    }

    /// Whom the next call is for, or nobody once it has ended.
    pub(crate) fn set_caller(&mut self, mut caller: Option<Box<dyn Caller>>) {
        caller.iter_mut().for_each(|caller| caller.holds(self.used));
        std::mem::replace(&mut self.caller, caller).iter_mut().for_each(|before| before.returns());
    }

    /// The engine's pool has one memory and a few tables for each place. An instance with more takes more places, or a module
    /// could empty the pool within its share.
    fn take_places(&mut self) -> Result<(), RunError> {
        if self.memories.max(self.tables.div_ceil(TABLES)) as usize > self.places.len() + 1 {
            let place = self.shares.place(&self.grant);
            self.places.push(place.ok_or_else(|| RunError::Busy("so many memories and tables".to_owned()))?);
        }
        Ok(())
    }

    /// Bytes that the instance has.
    pub(crate) fn used(&self) -> u64 {
        self.used
    }

    fn purpose(&self) -> Purpose {
        self.caller.as_ref().map_or(Purpose::Request, |caller| caller.purpose())
    }

    /// Whether so many bytes would fit on an empty node. Handlers leave room for requests and for their next version: their instance
    /// never shrinks, and would shut its module for good.
    fn could_have(&self, bytes: u64) -> bool {
        let mut spare = 0;
        if self.purpose() == Purpose::Resident && self.grant.policy().allows(Capability::Serve, "") {
            spare = (2 * self.grant.held().initial.load(Ordering::Relaxed)).clamp(bytes / 8, bytes);
        }
        let wanted = bytes.saturating_add(spare);
        let fits = self.shares.could_hold(&self.grant, wanted);
        // The error alone would tell the operator to try again.
        if !fits && self.grant.is_new(NEVER_FITS) {
            let (needs_mib, share_mib) = (
                wanted.saturating_add(wanted / PARTS_FOR_HOST).div_ceil(1 << 20),
                self.shares.most_memory(&self.grant) >> 20,
            );
            tracing::warn!(module = %self.grant.name(), needs_mib, share_mib, "{NEVER_FITS}");
        }
        fits
    }

    /// Counts more bytes as the instance's.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<(), RunError> {
        let asked = self.asked.saturating_add(bytes as u64);
        let total = asked.max(LEAST);
        // A guest told "no" would stop in its allocator without a word about why.
        if total > self.limit {
            self.grant.exceeded(Quota::Memory);
            return Err(RunError::Memory { limit: self.limit >> 20 });
        }
        if total > self.wired.most() {
            self.grant.exceeded(Quota::NodeMemory);
            return Err(RunError::Wired { needs: total.div_ceil(1 << 20), most: self.wired.most() >> 20 });
        }
        // First, or the idle instances of all modules would end in vain.
        if !self.could_have(total) {
            self.grant.exceeded(Quota::NodeMemory);
            return Err(self.shares.used_up());
        }
        raise(&self.grant.held().largest, total);
        if self.caller.iter().all(|caller| caller.is_starting()) {
            raise(&self.grant.held().initial, total);
        }
        let purpose = self.purpose();
        if !self
            .wired
            .grow(total, || self.shares.take_instance_memory(&self.grant, total - self.used, purpose))
        {
            return Err(self.shares.used_up());
        }
        (self.asked, self.used) = (asked, total);
        self.caller.iter_mut().for_each(|caller| caller.holds(total));
        Ok(())
    }

    /// The same, as soon as the module has them or the caller gives up.
    async fn grow_when_free(&mut self, bytes: usize) -> Result<(), RunError> {
        loop {
            let grown = self.grow(bytes);
            if !matches!(grown, Err(RunError::Busy(_))) {
                return grown;
            }
            if !self.wait_for(bytes as u64).await {
                self.advise(bytes as u64);
                return grown;
            }
        }
    }

    /// Tells the operator once if neighbours have kept so many bytes `more` from it. The error alone looks like a rush that will pass.
    fn advise(&self, more: u64) {
        let held = self.grant.held();
        let needs = held.memory.load(Ordering::Relaxed).saturating_add(more);
        let is_alone = held.of_requests() < self.used + LEAST;
        if is_alone
            && self.grant.guarantee() != Guarantee::NONE
            && self.could_have(self.used.saturating_add(more))
            && self.shares.lacking(&self.grant, more, self.purpose()) > 0
            && self.grant.is_new(BEYOND_GUARANTEE)
        {
            let guarantee_percent =
                (100 * (needs + needs / PARTS_FOR_HOST)).div_ceil(self.shares.all_memory().max(1));
            let needs_mib = needs.div_ceil(1 << 20);
            tracing::warn!(module = %self.grant.name(), needs_mib, guarantee_percent, "{BEYOND_GUARANTEE}");
        }
    }

    /// Returns when it is worth asking again for bytes that the module has not had; false if it is not.
    pub(crate) async fn wait_for(&mut self, bytes: u64) -> bool {
        let could_have =
            self.could_have(self.used.saturating_add(bytes)) && bytes <= self.wired.for_host().most();
        let (Some(caller), held) = (&mut self.caller, self.grant.held()) else { return false };
        let _waiting = held.growing.clone();
        // Those that wait keep what they have. If all did, none would end.
        let are_few = 2 * held.waiting_to_grow() <= held.places.load(Ordering::Relaxed);
        could_have && caller.wait(&self.shares, &self.grant, bytes, are_few).await
    }

    /// What it has [waited for](MemoryLimit::wait_for) is there. The waits of a handler would else add up over all its turns.
    pub(crate) fn end_wait(&mut self) {
        self.caller.iter_mut().for_each(|caller| caller.holds(self.used));
    }

    /// Takes memory for what the host holds on the instance's behalf.
    pub(crate) fn lend(&self, bytes: u64) -> Result<Lent, RunError> {
        let mut lent = Lent::nothing(self.shares.clone(), self.grant.clone(), &self.wired);
        if lent.resize(bytes) { Ok(lent) } else { Err(self.shares.used_up()) }
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        self.shares.give_back_memory(&self.grant, self.used);
    }
}

#[async_trait::async_trait]
impl ResourceLimiterAsync for MemoryLimit {
    async fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> Result<bool, wasmtime::Error> {
        // What the guest's own module forbids is its own business: it sees a failed growth.
        if maximum.is_some_and(|max| desired > max) {
            return Ok(false);
        }
        self.memories += u32::from(current == 0);
        self.take_places()?;
        self.grow_when_free(desired.saturating_sub(current)).await?;
        Ok(true)
    }

    async fn table_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> Result<bool, wasmtime::Error> {
        if desired > maximum.unwrap_or(MAX_TABLE).min(MAX_TABLE) {
            return Ok(false);
        }
        self.tables += u32::from(current == 0);
        self.take_places()?;
        self.grow(desired.saturating_sub(current) * size_of::<usize>())?;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_policy::Policy;

    fn limit(quotas: &str, node: u64) -> MemoryLimit {
        let policy = Policy::parse(&format!("version = 1\n[quotas]\n{quotas}"), "test").unwrap();
        let grant = ModuleGrant::new("test".to_owned(), policy, None);
        MemoryLimit::new(Arc::new(Shares::new(10, node, 0)), Arc::new(grant), Wired::default())
    }

    #[tokio::test]
    async fn memories_and_tables_count_together() {
        let mut limit = limit("memory_max_mb = 1", 1 << 30);
        assert!(limit.memory_growing(0, 600 << 10, None).await.unwrap());
        let e = limit.memory_growing(0, 600 << 10, None).await.unwrap_err();
        assert!(e.to_string().contains("memory_max_mb"), "{e}");
        assert!(limit.memory_growing(600 << 10, 1 << 20, None).await.unwrap());
        limit.table_growing(0, 1, None).await.unwrap_err();
    }

    #[tokio::test]
    async fn a_module_s_own_maximum_is_a_plain_no() {
        assert!(!limit("", 1 << 30).memory_growing(0, 2 << 16, Some(1 << 16)).await.unwrap());
    }

    #[tokio::test]
    async fn instances_share_the_memory_of_the_node() {
        let mut first = limit("", 10 << 20);
        assert!(first.memory_growing(0, 6 << 20, None).await.unwrap());
        let mut second = MemoryLimit::new(first.shares.clone(), first.grant.clone(), Wired::default());
        let e = second.memory_growing(0, 6 << 20, None).await.unwrap_err();
        assert!(e.to_string().contains("10 MiB"), "{e}");
        drop(first);
        assert!(second.memory_growing(0, 6 << 20, None).await.unwrap());
    }

    #[test]
    fn instances_of_one_page_leave_room_for_their_stacks() {
        let node = limit("", 10 << 20);
        let another = |_| {
            let mut instance = MemoryLimit::new(node.shares.clone(), node.grant.clone(), Wired::default());
            instance.grow(1 << 16).is_ok().then_some(instance)
        };
        assert_eq!(Vec::from_iter((0..1000).map_while(another)).len(), 7);
    }

    #[test]
    fn instances_that_take_all_they_can_leave_room_for_an_answer() {
        let (mut by_steps, mut at_once) = (limit("", 64 << 20), limit("", 64 << 20));
        while by_steps.grow(1 << 16).is_ok() {}
        (1..1024).rev().find(|pages| at_once.grow(pages << 16).is_ok()).unwrap();
        assert!(by_steps.lend(1 << 20).is_ok() && at_once.lend(1 << 20).is_ok());
    }

    #[test]
    fn handlers_that_take_all_they_can_leave_room_for_a_request() {
        let mut resident = limit("[capabilities]\nnetwork.serve = true", 64 << 20);
        let (shares, grant) = (resident.shares.clone(), resident.grant.clone());
        let request = || MemoryLimit::new(shares.clone(), grant.clone(), Wired::default()).grow(10 << 20);
        request().unwrap();
        resident.set_caller(Some(super::super::Resident::of(&grant)));
        while resident.grow(1 << 16).is_ok() {}
        request().unwrap();
    }

    /// Counts how often it may linger.
    struct Impatient(Arc<std::sync::atomic::AtomicU64>);

    #[async_trait::async_trait]
    impl Caller for Impatient {
        fn holds(&mut self, _: u64) {}

        async fn wait(&mut self, _: &Shares, _: &Arc<ModuleGrant>, _: u64, may_linger: bool) -> bool {
            self.0.fetch_add(may_linger.into(), Ordering::Relaxed);
            false
        }
    }

    #[tokio::test]
    async fn a_guest_waits_only_for_memory_that_others_can_free() {
        let (mut limit, waits) = (limit("", 10 << 20), Arc::default());
        limit.caller = Some(Box::new(Impatient(Arc::clone(&waits))));
        let _others = limit.lend(6 << 20).unwrap();
        let mut places = Vec::new();
        for (instances, mib, expected) in [(1, 4, 0), (2, 9, 0), (2, 4, 1)] {
            places.resize_with(instances, || limit.shares.place(&limit.grant));
            limit.grow_when_free(mib << 20).await.unwrap_err();
            assert_eq!(waits.load(Ordering::Relaxed), expected, "{mib} MiB for one of {instances}");
        }
    }
}
