//! How much memory the engines use for caches.

use std::sync::atomic::{AtomicU64, Ordering};

/// Enough for the inner pages of a tree and one batch of writes.
const SMALL: u64 = 4 << 20;

static LIMIT: AtomicU64 = AtomicU64::new(u64::MAX);

/// Gives small caches to all engines that this process opens from now on. A command that passes over each row once
/// gains nothing from large ones.
pub fn use_small_caches() {
    LIMIT.store(SMALL, Ordering::Relaxed);
}

/// The size in bytes of a cache that has `usual` bytes on a node with enough memory.
pub(super) fn size(usual: u64) -> u64 {
    numax_os::memory::for_storage(usual).min(LIMIT.load(Ordering::Relaxed))
}
