//! Rule 3: the node's pools of instances, memory and open files. Only idle instances are reclaimed for another module.

use crate::account::Account;
use crate::guarantee::Guarantee;
use crate::pool::{Bounds, Pool};
use crate::quota::Quota;
use parking_lot::Mutex;
use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Bytes of memory that an open socket or file counts as, for its buffers in the host and the kernel.
pub const FILE_BUFFERS: u64 = 256 << 10;

/// Instances leave 1/32 of their module's memory free, so that running guests can still build their responses.
const HOST_RESERVE: u64 = 32;

/// Queued requests that are woken at once. Each wakes more when it leaves the queue.
const MAX_WOKEN: usize = 16;

/// The memory that a module needs for instances of `bytes`, including what they leave free for host buffers.
pub fn with_host_reserve(bytes: u64) -> u64 {
    bytes.saturating_add(bytes / HOST_RESERVE)
}

/// The sizes of the pools.
#[derive(Clone, Copy, Debug)]
pub struct Capacity {
    /// Instances, running or idle.
    pub instances: u64,
    /// Bytes of guest memory and host buffers.
    pub memory: u64,
    /// Sockets and files of guests.
    pub open_files: u64,
}

/// Keeps instances of one module for reuse.
pub trait IdleInstances: Send + Sync {
    /// The module's account.
    fn account(&self) -> &Account;

    /// Drops the instance that has been idle longest. Returns false if none is idle.
    fn evict_idle_instance(&self) -> bool;
}

/// Selects a request to cancel when its own module is full.
pub trait EvictRequest: Send + Sync {
    /// Cancels one request of the module with this [id](Account::id), without blocking. Returns false if none may be cancelled.
    fn evict_request(&self, module: usize) -> bool;
}

/// The pools that all modules of a node share.
pub struct Pools {
    pub(crate) instances: Pool,
    pub(crate) memory: Pool,
    pub(crate) open_files: Pool,
    pub(crate) live_instances: AtomicU64,
    idle: Mutex<Vec<Weak<dyn IdleInstances>>>,
    evictor: Mutex<Option<Weak<dyn EvictRequest>>>,
}

impl Pools {
    /// Creates the pools, and sets the guarantees aside.
    pub fn new(capacity: Capacity, guarantees: &[Guarantee]) -> Pools {
        Pools {
            instances: Pool::new(capacity.instances, guarantees),
            memory: Pool::new(capacity.memory, guarantees),
            open_files: Pool::new(capacity.open_files, guarantees),
            live_instances: 0.into(),
            idle: Mutex::default(),
            evictor: Mutex::default(),
        }
    }

    /// Bytes of memory in the pool, including all guarantees.
    pub fn total_memory(&self) -> u64 {
        self.memory.total()
    }

    /// The number of instances of all modules.
    pub fn live_instances(&self) -> u64 {
        self.live_instances.load(Relaxed)
    }

    /// How many instances a module gets.
    pub fn instance_bounds(&self, account: &Account) -> Bounds {
        self.instances.bounds(account)
    }

    /// How many bytes of memory a module gets.
    pub fn memory_bounds(&self, account: &Account) -> Bounds {
        self.memory.bounds(account)
    }

    /// How many sockets and files a module gets. Each of them also takes memory.
    pub fn open_file_bounds(&self, account: &Account) -> Bounds {
        let files = self.open_files.bounds(account);
        let memory = self.memory.bounds(account);
        Bounds {
            guaranteed: files.guaranteed.min(memory.guaranteed / FILE_BUFFERS),
            max: files.max.min(memory.max / FILE_BUFFERS),
        }
    }

    /// Whether instances of `bytes` would fit into a module's share of an otherwise empty node.
    pub fn could_hold(&self, account: &Account, bytes: u64) -> bool {
        with_host_reserve(bytes) <= self.memory.bounds(account).max
    }

    /// The quota that keeps a full module from starting another instance.
    pub fn bottleneck(&self, account: &Account) -> Quota {
        match self.instances.available(account, account.usage().instances) {
            0 => Quota::Instances,
            _ => Quota::NodeMemory,
        }
    }

    /// Registers idle instances that may be evicted.
    pub fn register_idle(&self, instances: Weak<dyn IdleInstances>) {
        let mut idle = self.idle.lock();
        idle.retain(|other| other.strong_count() > 0);
        idle.push(instances);
    }

    /// Registers the server whose requests may be evicted.
    pub fn set_evictor(&self, evictor: Weak<dyn EvictRequest>) {
        *self.evictor.lock() = Some(evictor);
    }

    /// Tells a module's waiters that one of its instances has ended or become idle. Guests that wait for memory go first.
    pub fn wake_waiters(&self, account: &Account) {
        match account.growing() {
            0 => self.wake_queue(account),
            _ => account.shared.memory_freed.notify_one(),
        }
    }

    pub(crate) fn wake_queue(&self, account: &Account) {
        if !account.shared.queue.is_empty() {
            account.shared.queue.wake_first(self.vacancies(account).clamp(1, MAX_WOKEN));
        }
    }

    /// Estimates how many more requests a module could admit now.
    pub(crate) fn vacancies(&self, account: &Account) -> usize {
        if account.growing() > 0 {
            return 0;
        }
        let memory =
            admission_threshold(self.request_memory_limit(account)).saturating_sub(account.request_memory());
        let instances = self.instances.available(account, account.usage().instances);
        usize::try_from(instances.min(memory / account.initial_memory().max(1))).unwrap_or(usize::MAX)
    }

    /// Bytes that a module's requests hold or could still get, given what other modules hold now.
    pub(crate) fn request_memory_limit(&self, account: &Account) -> u64 {
        account.request_memory() + self.memory.available(account, account.usage().memory)
    }

    /// Rule 5: whether a module has the memory to start an instance for another request. Evicts idle instances if that helps.
    pub(crate) fn admits_request(&self, account: &Account) -> bool {
        while account.request_instances() > 0 {
            if account.growing() > 0 {
                return false;
            }
            let used = account.request_memory();
            if used <= admission_threshold(self.request_memory_limit(account)) {
                break;
            }
            let alone = self
                .memory
                .bounds(account)
                .max
                .saturating_sub(account.shared.long_lived_memory.load(Relaxed));
            if !self.evict_idle_instance(account, used <= admission_threshold(alone)) {
                return false;
            }
        }
        self.free_instance_memory(account, account.initial_memory())
    }

    /// Evicts idle instances until a module's instances can grow by `bytes`. Returns false if they cannot.
    pub(crate) fn free_instance_memory(&self, account: &Account, bytes: u64) -> bool {
        loop {
            let used = account.usage().memory;
            let wanted = used.saturating_add(bytes);
            if bytes == 0 || with_host_reserve(wanted) - used <= self.memory.available(account, used) {
                return true;
            }
            if !self.evict_idle_instance(account, self.could_hold(account, wanted)) {
                return false;
            }
        }
    }

    /// Acquires from one of the pools, and evicts idle instances if necessary.
    pub(crate) fn acquire(&self, pool: &Pool, account: &Account, used: &AtomicU64, amount: u64) -> bool {
        while !pool.acquire(account, used, amount) {
            let fits_alone = used.load(Relaxed).saturating_add(amount) <= pool.bounds(account).max;
            if !self.evict_idle_instance(account, fits_alone) {
                return false;
            }
        }
        true
    }

    /// Acquires memory for host buffers.
    pub(crate) fn acquire_host_memory(&self, account: &Account, bytes: u64) -> bool {
        let used = &account.shared.memory;
        self.memory.acquire(account, used, bytes)
            || self.overdraw(account, bytes)
            || self.acquire(&self.memory, account, used, bytes)
    }

    /// A module's share shrinks when a neighbour grows. Its running guests may have committed already, so they still get the host reserve.
    fn overdraw(&self, account: &Account, bytes: u64) -> bool {
        let used = account.usage().memory;
        let overdraft = &account.shared.overdraft;
        let acquired = overdraft.load(Relaxed).saturating_add(bytes) <= used / HOST_RESERVE
            && used + bytes <= self.memory.bounds(account).max
            && self.memory.acquire_beyond_share(account, &account.shared.memory, bytes);
        if acquired {
            overdraft.fetch_add(bytes, Relaxed);
        }
        acquired
    }

    pub(crate) fn release_memory(&self, account: &Account, bytes: u64) {
        self.memory.release(account, &account.shared.memory, bytes);
        let repay = |overdraft: u64| (overdraft > 0).then(|| overdraft.saturating_sub(bytes));
        // An error means that there is no overdraft.
        let _ = account.shared.overdraft.fetch_update(Relaxed, Relaxed, repay);
    }

    /// Evicts an idle instance of this module. Failing that, and if `of_others` is set, one of a module that is beyond its guarantee.
    pub(crate) fn evict_idle_instance(&self, account: &Account, of_others: bool) -> bool {
        let idle = self.idle.lock().clone();
        let all = || idle.iter().filter_map(Weak::upgrade);
        all().any(|it| it.account().id() == account.id() && it.evict_idle_instance())
            || of_others && all().any(|it| self.is_beyond_guarantee(it.account()) && it.evict_idle_instance())
    }

    fn is_beyond_guarantee(&self, account: &Account) -> bool {
        let usage = account.usage();
        self.instances.shared_part(account, usage.instances) > 0
            || self.memory.shared_part(account, usage.memory) > 0
    }

    pub(crate) fn evict_request(&self, account: &Account) -> bool {
        let evictor = self.evictor.lock().as_ref().and_then(Weak::upgrade);
        evictor.is_some_and(|evictor| evictor.evict_request(account.id()))
    }
}

/// Admission stops at three quarters of a memory limit. The rest is for running guests to grow: they cannot be run again.
fn admission_threshold(limit: u64) -> u64 {
    limit - limit / 4
}
