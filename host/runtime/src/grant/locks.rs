//! Locks that the turns of one module take on this node, by name.
//!
//! Whoever waits is let in by order of arrival, but another client before the last holder's. Who would wait for itself, over others, is
//! refused at once; over a document that somebody holds, this shows only when the time is up.

use super::error::SessionError;
use crate::fair::ClientId;
use numax_replica::WriterId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;

/// The locks of a module.
#[derive(Debug, Default)]
pub(crate) struct Locks(Mutex<Table>);

#[derive(Debug, Default)]
struct Table {
    held: BTreeMap<String, Held>,
    /// Which lock a session waits for; at most one.
    waits: BTreeMap<WriterId, String>,
}

#[derive(Debug)]
struct Held {
    by: WriterId,
    client: ClientId,
    queue: VecDeque<(WriterId, ClientId, oneshot::Sender<Lock>)>,
}

impl Held {
    fn next(&mut self) -> Option<(WriterId, ClientId, oneshot::Sender<Lock>)> {
        let another = self.queue.iter().position(|(_, client, _)| *client != self.client);
        self.queue.remove(another.unwrap_or(0))
    }
}

/// A lock that is held, until it is dropped.
#[derive(Debug)]
pub(crate) struct Lock {
    locks: Arc<Locks>,
    name: String,
}

/// A place in a queue, given up when it is dropped.
struct Waiting<'a> {
    locks: &'a Locks,
    who: WriterId,
}

impl Locks {
    // A poisoned lock means that a thread panicked between two whole changes; the table is sound.
    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a lock that `who` does not hold.
    pub(crate) async fn take(
        self: &Arc<Locks>,
        who: WriterId,
        client: ClientId,
        name: String,
        patience: Duration,
    ) -> Result<Lock, SessionError> {
        let turn = {
            let mut table = self.table();
            let Some(held) = table.held.get(&name) else {
                table.held.insert(name.clone(), Held { by: who, client, queue: VecDeque::new() });
                return Ok(Lock { locks: self.clone(), name });
            };
            // Everybody waits for at most one, so the way ends or comes back here.
            let mut holder = held.by;
            while let Some(next) = table.waits.get(&holder).and_then(|name| table.held.get(name)) {
                holder = next.by;
                if holder == who {
                    return Err(SessionError::Unavailable(format!(
                        "whoever holds the lock {name:?} waits for one that is held here; take locks in the same order \
                         everywhere"
                    )));
                }
            }
            let (sender, turn) = oneshot::channel();
            table.waits.insert(who, name.clone());
            if let Some(held) = table.held.get_mut(&name) {
                held.queue.push_back((who, client, sender));
            }
            turn
        };
        let _place = Waiting { locks: self, who };
        match tokio::time::timeout(patience, turn).await {
            Ok(Ok(lock)) => Ok(lock),
            _ => Err(SessionError::Unavailable(format!(
                "the lock {name:?} was held by others for {} s; try again",
                patience.as_secs()
            ))),
        }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut table = self.locks.table();
        if let Some(name) = table.waits.remove(&self.who)
            && let Some(held) = table.held.get_mut(&name)
        {
            held.queue.retain(|(who, ..)| *who != self.who);
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        let next = {
            let mut table = self.locks.table();
            let next = table.held.get_mut(&self.name).and_then(Held::next);
            match &next {
                None => drop(table.held.remove(&self.name)),
                Some((who, client, _)) => {
                    table.waits.remove(who);
                    if let Some(held) = table.held.get_mut(&self.name) {
                        (held.by, held.client) = (*who, *client);
                    }
                }
            }
            next
        };
        if let Some((.., sender)) = next {
            // Whoever has gone meanwhile gives it on, by dropping what comes back here.
            drop(sender.send(Lock { locks: self.locks.clone(), name: std::mem::take(&mut self.name) }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    fn take(
        locks: &Arc<Locks>,
        who: WriterId,
        name: &str,
    ) -> tokio::task::JoinHandle<Result<Lock, SessionError>> {
        let (locks, name) = (locks.clone(), name.to_owned());
        tokio::spawn(async move { locks.take(who, ClientId(0), name, LONG).await })
    }

    async fn waits(locks: &Arc<Locks>, who: WriterId) {
        while !locks.table().waits.contains_key(&who) {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn locks_go_on_in_the_order_of_arrival() {
        let locks = Arc::<Locks>::default();
        let first = take(&locks, 1, "a").await.unwrap().unwrap();
        let second = take(&locks, 2, "a");
        waits(&locks, 2).await;
        let third = take(&locks, 3, "a");
        waits(&locks, 3).await;
        drop(take(&locks, 4, "b").await.unwrap().unwrap());
        drop(first);
        let second = second.await.unwrap().unwrap();
        assert!(!third.is_finished());
        drop(second);
        drop(third.await.unwrap().unwrap());
        assert!(locks.table().held.is_empty() && locks.table().waits.is_empty());
    }

    #[tokio::test]
    async fn who_would_wait_for_itself_is_refused_and_who_leaves_is_passed_over() {
        let locks = Arc::<Locks>::default();
        let (a, b) =
            (take(&locks, 1, "a").await.unwrap().unwrap(), take(&locks, 2, "b").await.unwrap().unwrap());
        let waiting = take(&locks, 1, "b");
        waits(&locks, 1).await;
        let refused = take(&locks, 2, "a").await.unwrap().unwrap_err();
        assert!(refused.to_string().contains("same order"), "{refused}");
        waiting.abort();
        assert!(waiting.await.is_err());
        drop(b);
        drop(take(&locks, 3, "b").await.unwrap().unwrap());
        drop(a);
        assert!(locks.table().held.is_empty() && locks.table().waits.is_empty());
    }

    #[tokio::test]
    async fn another_client_comes_before_the_holders_others() {
        let locks = Arc::new(Locks::default());
        let take = |who, client| Box::pin(locks.take(who, ClientId(client), "a".to_owned(), LONG));
        let (held, mut same, mut other) = (take(1, 1).await.unwrap(), take(2, 1), take(3, 2));
        let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
        assert!(same.as_mut().poll(&mut cx).is_pending() && other.as_mut().poll(&mut cx).is_pending());
        drop(held);
        assert!(same.as_mut().poll(&mut cx).is_pending());
        drop(other.await.unwrap());
        same.await.unwrap();
    }
}
