//! Locks that the turns of one module take on this node, by name.
//!
//! Whoever waits is let in by order of arrival. Who would wait for itself, over others, is refused at once; over a document that
//! somebody holds, this shows only when the time is up.

use super::error::SessionError;
use numax_replica::WriterId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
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
    queue: VecDeque<(WriterId, oneshot::Sender<Lock>)>,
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
    pub(crate) async fn take(self: &Arc<Locks>, who: WriterId, name: String) -> Result<Lock, SessionError> {
        let turn = {
            let mut table = self.table();
            let Some(held) = table.held.get(&name) else {
                table.held.insert(name.clone(), Held { by: who, queue: VecDeque::new() });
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
                held.queue.push_back((who, sender));
            }
            turn
        };
        let _place = Waiting { locks: self, who };
        // The sender is in the queue until it sends, or this place is given up.
        turn.await.map_err(|error| SessionError::Unavailable(error.to_string()))
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut table = self.locks.table();
        if let Some(name) = table.waits.remove(&self.who)
            && let Some(held) = table.held.get_mut(&name)
        {
            held.queue.retain(|(who, _)| *who != self.who);
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        let next = {
            let mut table = self.locks.table();
            let next = table.held.get_mut(&self.name).and_then(|held| held.queue.pop_front());
            match &next {
                None => drop(table.held.remove(&self.name)),
                Some((who, _)) => {
                    table.waits.remove(who);
                    if let Some(held) = table.held.get_mut(&self.name) {
                        held.by = *who;
                    }
                }
            }
            next
        };
        if let Some((_, sender)) = next {
            // Whoever has gone meanwhile gives it on, by dropping what comes back here.
            drop(sender.send(Lock { locks: self.locks.clone(), name: std::mem::take(&mut self.name) }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(
        locks: &Arc<Locks>,
        who: WriterId,
        name: &str,
    ) -> tokio::task::JoinHandle<Result<Lock, SessionError>> {
        let (locks, name) = (locks.clone(), name.to_owned());
        tokio::spawn(async move { locks.take(who, name).await })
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
}
