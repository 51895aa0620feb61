//! Rule 5: the memory of one instance, and how a running guest waits for more.

use crate::account::Account;
use crate::pools::{Pools, with_host_reserve};
use crate::queue::{EVICTION_GRACE, POLL_INTERVAL, QUEUE_TIMEOUT};
use crate::quota::{Quota, raise};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

/// What an instance is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It is being instantiated for a request. It never waits for memory, because the request can go back to the queue.
    Starting,
    /// It serves requests.
    Request,
    /// It runs a module's handlers, or a command.
    LongLived,
}

/// The memory that one instance holds of its module's share.
pub struct InstanceMemory {
    pools: Arc<Pools>,
    account: Arc<Account>,
    role: Role,
    bytes: u64,
}

/// One wait for memory, from the first [`InstanceMemory::wait`] until this is dropped. Meanwhile the guest goes before queued requests.
#[derive(Default)]
pub struct MemoryWait(Option<Waiting>);

struct Waiting {
    pools: Arc<Pools>,
    account: Arc<Account>,
    since: Instant,
    is_request: bool,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.account.shared.growing.fetch_sub(1, Relaxed);
        self.account.shared.growing_requests.fetch_sub(self.is_request.into(), Relaxed);
        self.pools.wake_waiters(&self.account);
    }
}

impl InstanceMemory {
    /// The memory of a new instance, which holds nothing yet.
    pub fn new(pools: Arc<Pools>, account: Arc<Account>, role: Role) -> InstanceMemory {
        if role == Role::LongLived {
            account.shared.long_lived_instances.fetch_add(1, Relaxed);
        }
        InstanceMemory { pools, account, role, bytes: 0 }
    }

    /// The pools that it draws from.
    pub fn pools(&self) -> &Arc<Pools> {
        &self.pools
    }

    /// What the instance is for.
    pub fn role(&self) -> Role {
        self.role
    }

    /// Bytes that it holds.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Marks the end of instantiation.
    pub fn started(&mut self) {
        if self.role == Role::Starting {
            self.role = Role::Request;
        }
    }

    /// Grows to `total` bytes. Returns false, and holds what it held, if the module has no memory for that now.
    pub fn grow_to(&mut self, total: u64) -> bool {
        let pools = &self.pools;
        let account = &self.account;
        let more = total.saturating_sub(self.bytes);
        raise(&account.shared.largest_instance, total);
        if self.role == Role::Starting {
            raise(&account.initial_memory, total);
        }
        if !(pools.free_instance_memory(account, more)
            && pools.acquire(&pools.memory, account, &account.shared.memory, more))
        {
            account.count_exceeded(Quota::NodeMemory);
            return false;
        }
        if self.role == Role::LongLived {
            account.shared.long_lived_memory.fetch_add(more, Relaxed);
        }
        self.bytes += more;
        true
    }

    /// Waits until it is worth asking again for `more` bytes. Returns false if the guest has to give up.
    pub async fn wait(&self, wait: &mut MemoryWait, more: u64, holds_lock: bool) -> bool {
        let pools = &self.pools;
        let account = &self.account;
        if self.role == Role::Starting {
            return false;
        }
        let waiting = wait.0.get_or_insert_with(|| {
            let is_request = self.role == Role::Request;
            account.shared.growing.fetch_add(1, Relaxed);
            account.shared.growing_requests.fetch_add(is_request.into(), Relaxed);
            Waiting { pools: pools.clone(), account: account.clone(), since: Instant::now(), is_request }
        });
        let waited = waiting.since.elapsed();
        if waited >= QUEUE_TIMEOUT {
            return false;
        }
        // The previous lock holder may be about to release enough, so lock waiters are not cancelled at once.
        let evicted = self.could_evictions_free(more)
            && (pools.evict_request(account)
                || holds_lock && waited >= EVICTION_GRACE && account.shared.lock_waiters.cancel_newest());
        if !evicted && self.is_deadlocked() {
            return false;
        }
        // A timeout only means that it is time to poll.
        let pause = if evicted { EVICTION_GRACE } else { POLL_INTERVAL };
        let _ = tokio::time::timeout(pause, account.shared.memory_freed.notified()).await;
        true
    }

    /// Whether `more` bytes would fit if all other requests of the module ended.
    fn could_evictions_free(&self, more: u64) -> bool {
        let own = if self.role == Role::Request { self.bytes } else { 0 };
        with_host_reserve(own.saturating_add(more)) <= self.pools.request_memory_limit(&self.account)
    }

    /// Whether all of the module's requests wait for each other's memory. One fails at once then, instead of all at the timeout.
    fn is_deadlocked(&self) -> bool {
        self.role == Role::Request
            && self.account.shared.growing_requests.load(Relaxed) >= self.account.request_instances().max(2)
    }
}

impl Drop for InstanceMemory {
    fn drop(&mut self) {
        self.pools.release_memory(&self.account, self.bytes);
        if self.role == Role::LongLived {
            self.account.shared.long_lived_instances.fetch_sub(1, Relaxed);
            self.account.shared.long_lived_memory.fetch_sub(self.bytes, Relaxed);
        }
    }
}
