//! The memory of an instance: its limit, over all its linear memories together, which wasmtime's own limiter does not do,
//! and its part of what all instances of the node may have.

use crate::error::RunError;
use crate::session::ModuleGrant;
use crate::shares::Shares;
use std::sync::Arc;
use wasmtime::ResourceLimiter;

/// Memory of an instance whose policy sets none. Python's interpreter with a few packages fits in it.
pub(crate) const DEFAULT_MEMORY: u64 = 256 << 20;

/// Entries of one table. The largest known guest has 7,836.
const MAX_TABLE: usize = 20_000;

/// Counts what the instance has, and ends it when it wants more than it may have.
pub(crate) struct MemoryLimit {
    limit: u64,
    used: u64,
    shares: Arc<Shares>,
    grant: Arc<ModuleGrant>,
}

impl MemoryLimit {
    /// The limit of the module's policy, or the default.
    pub(crate) fn new(shares: Arc<Shares>, grant: Arc<ModuleGrant>) -> MemoryLimit {
        let quota = grant.policy().quotas().memory_max_mb;
        let limit = quota.map_or(DEFAULT_MEMORY, |mib| mib.saturating_mul(1 << 20));
        MemoryLimit { limit, used: 0, shares, grant }
    }
}

impl MemoryLimit {
    /// Takes memory for what the host holds on the instance's behalf.
    pub(crate) fn lend(&self, bytes: u64) -> Result<Lent, RunError> {
        if !self.shares.take_memory(&self.grant, bytes) {
            return Err(used_up(&self.shares));
        }
        Ok(Lent { shares: self.shares.clone(), grant: self.grant.clone(), bytes })
    }
}

/// See [`MemoryLimit::lend`]; free again when this is dropped.
pub(crate) struct Lent {
    shares: Arc<Shares>,
    grant: Arc<ModuleGrant>,
    bytes: u64,
}

impl Drop for Lent {
    fn drop(&mut self) {
        self.shares.give_back_memory(&self.grant, self.bytes);
    }
}

fn used_up(shares: &Shares) -> RunError {
    RunError::Busy(format!("{} MiB of guests' memory", shares.memory() >> 20))
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        self.shares.give_back_memory(&self.grant, self.used);
    }
}

impl ResourceLimiter for MemoryLimit {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> Result<bool, wasmtime::Error> {
        // What the guest's own module forbids is its own business: it sees a failed growth.
        if maximum.is_some_and(|max| desired > max) {
            return Ok(false);
        }
        let more = u64::try_from(desired.saturating_sub(current)).unwrap_or(u64::MAX);
        let total = self.used.saturating_add(more);
        // A guest told "no" would stop in its allocator without a word about why.
        if total > self.limit {
            return Err(RunError::Memory { limit: self.limit >> 20 }.into());
        }
        if !self.shares.take_memory(&self.grant, more) {
            return Err(used_up(&self.shares).into());
        }
        self.used = total;
        Ok(true)
    }

    fn table_growing(
        &mut self,
        _current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> Result<bool, wasmtime::Error> {
        Ok(desired <= MAX_TABLE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_policy::Policy;

    fn limit(quotas: &str, node: u64) -> MemoryLimit {
        let policy = Policy::parse(&format!("version = 1\n[quotas]\n{quotas}"), "test").unwrap();
        let grant = ModuleGrant::new("test".to_owned(), policy, None);
        MemoryLimit::new(Arc::new(Shares::new(1, node, 0)), Arc::new(grant))
    }

    #[test]
    fn memories_count_together() {
        let mut limit = limit("memory_max_mb = 1", 1 << 30);
        assert!(limit.memory_growing(0, 600 << 10, None).unwrap());
        let e = limit.memory_growing(0, 600 << 10, None).unwrap_err();
        assert!(e.to_string().contains("memory_max_mb"), "{e}");
        assert!(limit.memory_growing(600 << 10, 1 << 20, None).unwrap());
    }

    #[test]
    fn a_module_s_own_maximum_is_a_plain_no() {
        assert!(!limit("", 1 << 30).memory_growing(0, 2 << 16, Some(1 << 16)).unwrap());
    }

    #[test]
    fn instances_share_the_memory_of_the_node() {
        let mut first = limit("", 10 << 20);
        assert!(first.memory_growing(0, 6 << 20, None).unwrap());
        let mut second = MemoryLimit::new(first.shares.clone(), first.grant.clone());
        let e = second.memory_growing(0, 6 << 20, None).unwrap_err();
        assert!(e.to_string().contains("10 MiB"), "{e}");
        drop(first);
        assert!(second.memory_growing(0, 6 << 20, None).unwrap());
    }
}
