//! A queue for what a module has few of, in which clients take turns. In a plain one each slice of a visitor's call would wait for the
//! hundreds of calls that somebody else keeps going.

use crate::in_use::InUse;
use std::hash::Hash;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A number for one client; the default for all that no client has asked for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ClientId(pub(crate) usize);

impl ClientId {
    /// The same for a client and for its holders, which have its number inverted.
    pub(crate) fn itself(self) -> ClientId {
        ClientId(self.0.min(!self.0))
    }

    /// One that is not the default, and has no highest bit: [holders](crate::cpu::CpuMeter::client) have that.
    pub(crate) fn of_hash(hash: u64) -> ClientId {
        ClientId(usize::try_from(hash % (usize::MAX as u64 / 2)).unwrap_or_default() + 1)
    }
}

/// So many permits for each key.
#[derive(Debug)]
pub(crate) struct PerKey<K> {
    count: usize,
    permits: InUse<K, Semaphore>,
}

impl<K: Eq + Hash> PerKey<K> {
    pub(crate) fn new(count: usize) -> PerKey<K> {
        PerKey { count, permits: InUse::default() }
    }

    /// None would mean that a semaphore was closed, which nobody does.
    pub(crate) async fn acquire(&self, key: K, count: u32) -> Option<OwnedSemaphorePermit> {
        self.permits.get(key, || Semaphore::new(self.count)).acquire_many_owned(count).await.ok()
    }
}

/// Permits, of which one client's calls queue for no more than there are. Its others wait in a line of their own.
#[derive(Debug)]
pub(crate) struct FairQueue {
    permits: Arc<Semaphore>,
    lines: PerKey<ClientId>,
}

impl FairQueue {
    pub(crate) fn new(count: usize) -> FairQueue {
        FairQueue { permits: Arc::new(Semaphore::new(count)), lines: PerKey::new(count) }
    }

    pub(crate) async fn acquire(&self, client: ClientId) -> Option<OwnedSemaphorePermit> {
        self.acquire_many(client, 1).await
    }

    pub(crate) async fn acquire_many(&self, client: ClientId, count: u32) -> Option<OwnedSemaphorePermit> {
        if let Ok(free) = self.permits.clone().try_acquire_many_owned(count) {
            return Some(free);
        }
        let _ahead = self.lines.acquire(client, count).await;
        self.permits.clone().acquire_many_owned(count).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;

    #[tokio::test]
    async fn a_call_waits_behind_few_of_a_client_with_many() {
        let (queue, order) = (Arc::new(FairQueue::new(2)), Arc::new(Mutex::new(Vec::new())));
        let mut calls = tokio::task::JoinSet::new();
        for client in [1; 100].into_iter().chain([2]) {
            let (queue, order) = (queue.clone(), order.clone());
            calls.spawn(async move {
                let _slice = queue.acquire(ClientId(client)).await;
                order.lock().unwrap().push(client);
                tokio::time::sleep(std::time::Duration::from_millis(1)).await;
            });
        }
        calls.join_all().await;
        let place = order.lock().unwrap().iter().position(|client| *client == 2);
        assert!(place < Some(50), "{place:?}");
    }
}
