//! One module's limits and usage.

use crate::guarantee::Guarantee;
use crate::lock_waiters::LockWaiters;
use crate::queue::Queue;
use crate::quota::Quota;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use tokio::sync::Notify;

/// The limits of one version of a module. All versions share their usage, because requests finish on the old one after a reload.
#[derive(Debug)]
pub struct Account {
    id: usize,
    share_percent: Option<u64>,
    guarantee: Guarantee,
    /// Bytes that a new instance of this version needs. Zero until one has been instantiated for a request.
    pub(crate) initial_memory: AtomicU64,
    pub(crate) shared: Arc<Shared>,
}

/// The part of an account that survives reloads.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    pub(crate) instances: AtomicU64,
    pub(crate) memory: AtomicU64,
    pub(crate) open_files: AtomicU64,
    pub(crate) requests: AtomicU64,
    pub(crate) live_connections: AtomicU64,
    /// The part of `instances` and `memory` that handlers and commands hold.
    pub(crate) long_lived_instances: AtomicU64,
    pub(crate) long_lived_memory: AtomicU64,
    /// Bytes taken beyond the module's share, less all bytes released since.
    pub(crate) overdraft: AtomicU64,
    pub(crate) largest_instance: AtomicU64,
    /// Guests that wait for memory, and the signal that wakes one of them.
    pub(crate) growing: AtomicU64,
    pub(crate) memory_freed: Notify,
    /// The part of `growing` that serves requests.
    pub(crate) growing_requests: AtomicU64,
    pub(crate) queue: Queue,
    pub(crate) lock_waiters: LockWaiters,
    exceeded: [AtomicU64; Quota::ALL.len()],
}

/// What a module holds of the node's pools.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Instances, running or idle.
    pub instances: u64,
    /// Bytes of guest memory and host buffers.
    pub memory: u64,
    /// Sockets and files.
    pub open_files: u64,
    /// Requests, running or queued.
    pub requests: u64,
    /// Live connections.
    pub live_connections: u64,
}

impl Account {
    /// Opens an account for a new module.
    pub fn new(share_percent: Option<u64>, guarantee: Guarantee) -> Arc<Account> {
        static NEXT_ID: AtomicUsize = AtomicUsize::new(1);
        let id = NEXT_ID.fetch_add(1, Relaxed);
        Arc::new(Account { id, share_percent, guarantee, initial_memory: 0.into(), shared: Arc::default() })
    }

    /// The account of the version that replaces this one. It keeps the id, the guarantee and the usage.
    pub fn next_version(&self, share_percent: Option<u64>) -> Arc<Account> {
        Arc::new(Account { share_percent, initial_memory: 0.into(), shared: self.shared.clone(), ..*self })
    }

    /// Identifies the module within this process, across reloads.
    pub fn id(&self) -> usize {
        self.id
    }

    /// The part of each pool that is set aside for the module.
    pub fn guarantee(&self) -> Guarantee {
        self.guarantee
    }

    /// What `share_percent` allows of `total`. At least 2, so that a small percentage of a small pool stays usable.
    pub fn cap(&self, total: u64) -> u64 {
        self.share_percent.map_or(u64::MAX, |percent| (total.saturating_mul(percent) / 100).max(2))
    }

    /// The current usage of all versions together.
    pub fn usage(&self) -> Usage {
        Usage {
            instances: self.shared.instances.load(Relaxed),
            memory: self.shared.memory.load(Relaxed),
            open_files: self.shared.open_files.load(Relaxed),
            requests: self.shared.requests.load(Relaxed),
            live_connections: self.shared.live_connections.load(Relaxed),
        }
    }

    /// Bytes that a new instance needs, as far as is known.
    pub fn initial_memory(&self) -> u64 {
        self.initial_memory.load(Relaxed)
    }

    /// The most bytes that one instance has asked for within its limit.
    pub fn largest_instance(&self) -> u64 {
        self.shared.largest_instance.load(Relaxed)
    }

    /// Bytes that the module holds for requests: all but the instances of handlers and commands.
    pub fn request_memory(&self) -> u64 {
        self.usage().memory.saturating_sub(self.shared.long_lived_memory.load(Relaxed))
    }

    pub(crate) fn request_instances(&self) -> u64 {
        self.usage().instances.saturating_sub(self.shared.long_lived_instances.load(Relaxed))
    }

    pub(crate) fn growing(&self) -> u64 {
        self.shared.growing.load(Relaxed)
    }

    /// Counts that the module asked for more than a quota allows.
    pub fn count_exceeded(&self, quota: Quota) {
        self.shared.exceeded[quota as usize].fetch_add(1, Relaxed);
    }

    /// How often the module asked for more than a quota allows.
    pub fn times_exceeded(&self, quota: Quota) -> u64 {
        self.shared.exceeded[quota as usize].load(Relaxed)
    }

    /// Whether requests wait for an instance because the module is full.
    pub fn has_queued_requests(&self) -> bool {
        !self.shared.queue.is_empty()
    }

    /// A request awaits this while it waits for a lock. It resolves if the request must give up, because a lock holder needs its memory.
    pub async fn lock_wait_cancelled(&self) {
        self.shared.lock_waiters.cancelled().await;
    }
}
