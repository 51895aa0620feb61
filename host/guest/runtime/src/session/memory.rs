//! The memory of an instance: its limit, over all its memories and tables together, which wasmtime's own limiter does not do,
//! and its part of what all instances of the node may have.

use crate::error::RunError;
use crate::grant::ModuleGrant;
use numax_engine::{TABLE_ELEMENTS, TABLES_PER_SLOT};
use numax_limits::{
    Guarantee, InstanceMemory, InstancePermit, MemoryWait, Pools, Quota, Reservation, Role, with_host_reserve,
};
use numax_policy::Capability;
use std::sync::Arc;
use wasmtime::ResourceLimiterAsync;

/// Memory of an instance whose policy sets none. Python's interpreter with a few packages fits in it.
pub(crate) const DEFAULT_MEMORY: u64 = 256 << 20;

/// Bytes that any instance counts as: its stack and its table of own resources are in no count, and a guest of one page could have
/// twenty times its memory in those. Guests of the four languages have more anyway.
const LEAST: u64 = 1 << 20;

const NEVER_FITS: &str = "one instance needs more than the module's whole share of the memory, so retrying will not help. Raise \
    share_percent if its policy sets it. Otherwise raise guests.max_memory (--max-memory) or the module's \
    guarantee_percent in numax.toml, or lower other modules' guarantees, and restart";

const BEYOND_GUARANTEE: &str = "one instance needs more than the module's guarantee, and other modules are using the rest of the memory. Raise \
    guests.max_memory, or set at least this guarantee_percent under its [[module]] in numax.toml, and restart";

/// Counts an instance's memory, and stops the guest when it asks for more than it may have.
pub(crate) struct MemoryLimit {
    /// `memory_max_mb`, in bytes.
    limit: u64,
    /// Bytes that the instance has asked for. It holds at least [`LEAST`].
    requested: u64,
    memory: InstanceMemory,
    memories: u32,
    tables: u32,
    /// Permits beyond the one that every instance has.
    extra_permits: Vec<InstancePermit>,
    grant: Arc<ModuleGrant>,
    /// Whether the open turn holds a lock or a document.
    pub(super) holds_lock: bool,
}

impl MemoryLimit {
    /// The limit of the module's policy, or the default.
    pub(super) fn new(pools: Arc<Pools>, grant: Arc<ModuleGrant>, role: Role) -> MemoryLimit {
        let quota = grant.policy().quotas().memory_max_mb;
        MemoryLimit {
            limit: quota.map_or(DEFAULT_MEMORY, |mib| mib.saturating_mul(1 << 20)),
            requested: 0,
            memory: InstanceMemory::new(pools, grant.account().clone(), role),
            memories: 0,
            tables: 0,
            extra_permits: Vec::new(),
            grant,
            holds_lock: false,
        }
    }

    pub(crate) fn pools(&self) -> &Arc<Pools> {
        self.memory.pools()
    }

    pub(super) fn role(&self) -> Role {
        self.memory.role()
    }

    /// Marks the end of instantiation. From now on the guest waits if its module has no memory.
    pub(crate) fn started(&mut self) {
        self.memory.started();
    }

    /// The error of a call for which the module has no memory.
    pub(crate) fn used_up(&self) -> RunError {
        RunError::out_of_memory(self.pools().total_memory())
    }

    /// A slot of the engine has one memory and a few tables. An instance with more needs more permits, or one module could use
    /// all slots within its share.
    fn acquire_extra_permit(&mut self) -> Result<(), RunError> {
        if self.memories.max(self.tables.div_ceil(TABLES_PER_SLOT)) as usize > self.extra_permits.len() + 1 {
            let permit = InstancePermit::acquire(self.pools(), self.grant.account());
            self.extra_permits
                .push(permit.ok_or_else(|| RunError::Busy("so many memories and tables".to_owned()))?);
        }
        Ok(())
    }

    /// Whether an instance of `bytes` would fit on an empty node. The handlers of a module that serves HTTP leave memory for
    /// its requests, because their instance never shrinks.
    fn could_have(&self, bytes: u64) -> bool {
        let account = self.grant.account();
        let mut spare = 0;
        if self.role() == Role::LongLived && self.grant.policy().allows(Capability::Serve, "") {
            spare = (2 * account.initial_memory()).clamp(bytes / 8, bytes);
        }
        let wanted = bytes.saturating_add(spare);
        let fits = self.pools().could_hold(account, wanted);
        // The error alone would tell the operator to try again.
        if !fits && self.grant.is_new(NEVER_FITS) {
            let needs_mib = with_host_reserve(wanted).div_ceil(1 << 20);
            let share_mib = self.pools().memory_bounds(account).max >> 20;
            tracing::warn!(module = %self.grant.name(), needs_mib, share_mib, "{NEVER_FITS}");
        }
        fits
    }

    /// Adds `bytes` to the instance, without waiting.
    pub(crate) fn grow(&mut self, bytes: usize) -> Result<(), RunError> {
        let requested = self.requested.saturating_add(bytes as u64);
        let total = requested.max(LEAST);
        // A guest that is told "no" would abort in its allocator without saying why.
        if total > self.limit {
            self.grant.exceeded(Quota::Memory);
            return Err(RunError::Memory { limit: self.limit >> 20 });
        }
        // Checked first, so that no idle instance is evicted in vain.
        if !self.could_have(total) {
            self.grant.exceeded(Quota::NodeMemory);
            return Err(self.used_up());
        }
        let more = total.saturating_sub(self.memory.bytes());
        if !self.memory.grow_to(total) {
            return Err(self.used_up());
        }
        self.grant.count_allocated(more);
        self.requested = requested;
        Ok(())
    }

    /// Adds `bytes` to the instance, and waits for them up to the queue timeout.
    async fn grow_when_free(&mut self, bytes: usize) -> Result<(), RunError> {
        let mut wait = MemoryWait::default();
        loop {
            let grown = self.grow(bytes);
            if !matches!(grown, Err(RunError::Busy(_))) {
                return grown;
            }
            if !self.wait_for(&mut wait, bytes as u64).await {
                self.advise_guarantee(bytes as u64);
                return grown;
            }
        }
    }

    /// Logs once if only other modules kept the instance from growing by `more`. The error alone looks like a passing burst.
    fn advise_guarantee(&self, more: u64) {
        let account = self.grant.account();
        let needs = account.usage().memory.saturating_add(more);
        let is_alone = account.request_memory() < self.memory.bytes() + LEAST;
        if is_alone
            && account.guarantee() != Guarantee::NONE
            && self.could_have(self.memory.bytes().saturating_add(more))
            && self.pools().could_hold(account, needs)
            && self.grant.is_new(BEYOND_GUARANTEE)
        {
            let guarantee_percent =
                (100 * with_host_reserve(needs)).div_ceil(self.pools().total_memory().max(1));
            let needs_mib = needs.div_ceil(1 << 20);
            tracing::warn!(module = %self.grant.name(), needs_mib, guarantee_percent, "{BEYOND_GUARANTEE}");
        }
    }

    /// Waits until it is worth asking again for `bytes` that were refused. Returns false if the guest has to give up.
    pub(crate) async fn wait_for(&self, wait: &mut MemoryWait, bytes: u64) -> bool {
        // Boxed, because every call holds this future and few of them wait.
        self.could_have(self.memory.bytes().saturating_add(bytes))
            && Box::pin(self.memory.wait(wait, bytes, self.holds_lock)).await
    }

    /// Reserves memory that the host holds for the instance.
    pub(crate) fn reserve(&self, bytes: u64) -> Result<Reservation, RunError> {
        let mut reservation = Reservation::new(self.pools().clone(), self.grant.account().clone());
        if reservation.resize(bytes) { Ok(reservation) } else { Err(self.used_up()) }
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
        self.acquire_extra_permit()?;
        self.grow_when_free(desired.saturating_sub(current)).await?;
        Ok(true)
    }

    async fn table_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> Result<bool, wasmtime::Error> {
        if desired > maximum.unwrap_or(TABLE_ELEMENTS).min(TABLE_ELEMENTS) {
            return Ok(false);
        }
        self.tables += u32::from(current == 0);
        self.acquire_extra_permit()?;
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
        let capacity = numax_limits::Capacity { instances: 10, memory: node, open_files: 0 };
        MemoryLimit::new(Arc::new(Pools::new(capacity, &[])), Arc::new(grant), Role::Starting)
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
        let mut second = MemoryLimit::new(first.pools().clone(), first.grant.clone(), Role::Starting);
        let e = second.memory_growing(0, 6 << 20, None).await.unwrap_err();
        assert!(e.to_string().contains("10 MiB"), "{e}");
        drop(first);
        assert!(second.memory_growing(0, 6 << 20, None).await.unwrap());
    }

    #[test]
    fn granted_memory_stays_counted_and_refused_memory_is_not_counted() {
        let mut instance = limit("memory_max_mb = 8", 1 << 30);
        let grant = instance.grant.clone();
        assert_eq!([2, 3, 4].map(|mib| instance.grow(mib << 20).is_ok()), [true, true, false]);
        drop(instance);
        assert_eq!((grant.counters().memory, grant.counters().allocated), (0, 5 << 20));
    }

    #[test]
    fn instances_of_one_page_leave_room_for_their_stacks() {
        let node = limit("", 10 << 20);
        let another = |_| {
            let mut instance = MemoryLimit::new(node.pools().clone(), node.grant.clone(), Role::Starting);
            instance.grow(1 << 16).is_ok().then_some(instance)
        };
        assert_eq!(Vec::from_iter((0..1000).map_while(another)).len(), 7);
    }

    #[test]
    fn instances_that_take_all_they_can_leave_room_for_an_answer() {
        let mut by_steps = limit("", 64 << 20);
        let mut at_once = limit("", 64 << 20);
        while by_steps.grow(1 << 16).is_ok() {}
        (1..1024).rev().find(|pages| at_once.grow(pages << 16).is_ok()).unwrap();
        assert!(by_steps.reserve(1 << 20).is_ok() && at_once.reserve(1 << 20).is_ok());
    }

    #[test]
    fn handlers_that_take_all_they_can_leave_room_for_a_request() {
        let node = limit("[capabilities]\nnetwork.serve = true", 64 << 20);
        let instance = |role| MemoryLimit::new(node.pools().clone(), node.grant.clone(), role);
        let mut handlers = instance(Role::LongLived);
        let request = || instance(Role::Starting).grow(10 << 20);
        request().unwrap();
        while handlers.grow(1 << 16).is_ok() {}
        request().unwrap();
    }
}
