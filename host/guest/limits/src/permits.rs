//! Permits for what a module holds of the pools. Dropping a permit releases it.

use crate::account::Account;
use crate::guarantee::Guarantee;
use crate::pool::Pool;
use crate::pools::{FILE_BUFFERS, Pools};
use crate::quota::Quota;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// A permit for one instance.
pub struct InstancePermit {
    pools: Arc<Pools>,
    account: Arc<Account>,
}

impl InstancePermit {
    /// Acquires a permit within the module's share.
    pub fn acquire(pools: &Arc<Pools>, account: &Arc<Account>) -> Option<InstancePermit> {
        let acquired = pools.acquire(&pools.instances, account, &account.shared.instances, 1);
        Self::new_if(acquired, pools, account)
    }

    /// Acquires a permit for a new request, if the module also has the memory to admit one.
    pub fn for_request(pools: &Arc<Pools>, account: &Arc<Account>) -> Option<InstancePermit> {
        if !pools.admits_request(account) {
            account.count_exceeded(Quota::NodeMemory);
            return None;
        }
        Self::acquire(pools, account)
    }

    /// Acquires any free permit for the module's handlers, so that a full module can be reloaded. A module holds at most two of these.
    pub fn for_handlers(pools: &Arc<Pools>, account: &Arc<Account>) -> Option<InstancePermit> {
        loop {
            let acquired = pools.instances.acquire_beyond_share(account, &account.shared.instances, 1);
            if acquired || !pools.evict_idle_instance(account, true) {
                return Self::new_if(acquired, pools, account);
            }
        }
    }

    fn new_if(acquired: bool, pools: &Arc<Pools>, account: &Arc<Account>) -> Option<InstancePermit> {
        if !acquired {
            account.count_exceeded(Quota::Instances);
            return None;
        }
        pools.live_instances.fetch_add(1, Relaxed);
        Some(InstancePermit { pools: pools.clone(), account: account.clone() })
    }
}

impl Drop for InstancePermit {
    fn drop(&mut self) {
        self.pools.instances.release(&self.account, &self.account.shared.instances, 1);
        self.pools.live_instances.fetch_sub(1, Relaxed);
        self.pools.wake_waiters(&self.account);
    }
}

/// Memory that the host holds for a module: a response, a batch, a buffer.
pub struct Reservation {
    pools: Arc<Pools>,
    account: Arc<Account>,
    bytes: u64,
    /// Bytes that are not counted.
    allowance: u64,
}

impl Reservation {
    /// An empty reservation.
    pub fn new(pools: Arc<Pools>, account: Arc<Account>) -> Reservation {
        Reservation { pools, account, bytes: 0, allowance: 0 }
    }

    /// An empty reservation for the same module, with the same allowance.
    pub fn another(&self) -> Reservation {
        self.another_with(self.allowance)
    }

    /// An empty reservation for the same module, whose first `allowance` bytes are not counted.
    pub fn another_with(&self, allowance: u64) -> Reservation {
        Reservation { pools: self.pools.clone(), account: self.account.clone(), bytes: 0, allowance }
    }

    /// How many more bytes it would have to acquire to hold `bytes`.
    pub fn short_of(&self, bytes: u64) -> u64 {
        bytes.saturating_sub(self.allowance + self.bytes)
    }

    /// Grows or shrinks to `bytes`. Returns false, and changes nothing, if the module has no memory for that.
    pub fn resize(&mut self, bytes: u64) -> bool {
        let bytes = bytes.saturating_sub(self.allowance);
        if bytes < self.bytes {
            self.pools.release_memory(&self.account, self.bytes - bytes);
        } else if bytes > self.bytes && !self.pools.acquire_host_memory(&self.account, bytes - self.bytes) {
            self.account.count_exceeded(Quota::NodeMemory);
            return false;
        }
        self.bytes = bytes;
        true
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

/// A permit for one open socket or file, with the memory for its buffers.
pub struct FilePermit(Reservation);

impl FilePermit {
    /// Acquires a permit that reserves `extra_bytes` on top of [`FILE_BUFFERS`].
    pub fn acquire(pools: &Arc<Pools>, account: &Arc<Account>, extra_bytes: u64) -> Option<FilePermit> {
        if !pools.open_files.acquire(account, &account.shared.open_files, 1) {
            return None;
        }
        let mut permit = FilePermit(Reservation::new(pools.clone(), account.clone()));
        permit.0.resize(extra_bytes.saturating_add(FILE_BUFFERS)).then_some(permit)
    }
}

impl Drop for FilePermit {
    fn drop(&mut self) {
        let Reservation { pools, account, .. } = &self.0;
        pools.open_files.release(account, &account.shared.open_files, 1);
    }
}

/// The concurrent requests of one server. A queued request holds a permit too, which bounds the queue.
pub struct RequestPool(Pool);

/// A permit for one concurrent request.
pub struct RequestPermit {
    pool: Arc<RequestPool>,
    account: Arc<Account>,
}

impl RequestPool {
    /// Creates a pool of `total` permits, and sets the guarantees aside.
    pub fn new(total: u64, guarantees: &[Guarantee]) -> Arc<RequestPool> {
        Arc::new(RequestPool(Pool::new(total, guarantees)))
    }

    /// Acquires a permit within the module's share.
    pub fn try_acquire(self: &Arc<Self>, account: &Arc<Account>) -> Option<RequestPermit> {
        let acquired = self.0.acquire(account, &account.shared.requests, 1);
        acquired.then(|| RequestPermit { pool: self.clone(), account: account.clone() })
    }
}

impl Drop for RequestPermit {
    fn drop(&mut self) {
        self.pool.0.release(&self.account, &self.account.shared.requests, 1);
    }
}
