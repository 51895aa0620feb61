//! Tokio's semaphore in the two shapes that the host needs. Both are FIFO.
//!
//! A permit is `None` only if its semaphore was closed, which never happens. Callers just hold the option.

use crate::weak_map::WeakMap;
use std::hash::Hash;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A fixed number of permits. Clones share them.
#[derive(Clone, Debug)]
pub struct Permits(Arc<Semaphore>);

impl Permits {
    /// Creates `count` permits.
    pub fn new(count: usize) -> Permits {
        Permits(Arc::new(Semaphore::new(count.min(Semaphore::MAX_PERMITS))))
    }

    /// Waits for one permit.
    pub async fn acquire(&self) -> Option<OwnedSemaphorePermit> {
        self.acquire_many(1).await
    }

    /// Waits for `count` permits. Does not yield if they are free.
    pub async fn acquire_many(&self, count: u32) -> Option<OwnedSemaphorePermit> {
        match self.0.clone().try_acquire_many_owned(count) {
            Ok(permit) => Some(permit),
            Err(_) => self.0.clone().acquire_many_owned(count).await.ok(),
        }
    }
}

/// One lock for each key.
#[derive(Debug)]
pub struct KeyedLock<K>(WeakMap<K, Semaphore>);

impl<K> Default for KeyedLock<K> {
    fn default() -> Self {
        KeyedLock(WeakMap::default())
    }
}

impl<K: Eq + Hash> KeyedLock<K> {
    /// Waits for the lock of `key`.
    pub async fn lock(&self, key: K) -> Option<OwnedSemaphorePermit> {
        self.0.get(key, || Semaphore::new(1)).acquire_owned().await.ok()
    }
}
