//! Passes the replica's change notices to the feeds, documents and rechecks that they concern.

use bytes::Bytes;
use numax_crdt::{Batch, Kind};
use numax_replica::{Applied, Change};
use parking_lot::Mutex;
use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tokio::sync::{Notify, oneshot};

/// A change of one value.
pub(super) struct Notice<'a> {
    pub(super) change: &'a Change,
    pub(super) applied: &'a Applied,
    batch: &'a OnceCell<Option<Batch>>,
}

impl Notice<'_> {
    /// The batch with the change. A state transfer has none.
    pub(super) fn batch(&self) -> Option<&Batch> {
        self.batch.get_or_init(|| Batch::decode(self.applied.bytes.clone()).ok()).as_ref()
    }
}

/// Called with None if changes may have been missed, and for a node-local value. It must not block, or drop a subscription.
type Callback = Box<dyn Fn(Option<&Notice<'_>>) + Send>;

struct Subscriber {
    /// None for node-local values.
    kind: Option<Kind>,
    is_prefix: bool,
    callback: Callback,
}

#[derive(Default)]
struct Index {
    last_id: u64,
    /// By the length of a key or prefix, its bytes, and an id. A change costs one lookup for each length.
    subscribers: BTreeMap<usize, HashMap<Vec<u8>, HashMap<u64, Subscriber>>>,
}

impl Index {
    fn notify(&self, kind: Option<Kind>, key: &[u8], notice: Option<&Notice<'_>>) {
        for (&length, starts) in self.subscribers.range(..=key.len()) {
            for subscriber in starts.get(&key[..length]).into_iter().flat_map(HashMap::values) {
                if subscriber.kind == kind && (subscriber.is_prefix || length == key.len()) {
                    (subscriber.callback)(notice);
                }
            }
        }
    }
}

/// The subscriptions of one module. A prefix also selects reserved keys, and keys that are not text.
#[derive(Clone, Default)]
pub(super) struct Changes {
    index: Arc<Mutex<Index>>,
    waiting: Arc<Waiting>,
}

/// The calls of [`Changes::catch_up`] that wait for the task.
#[derive(Default)]
struct Waiting {
    callers: Mutex<Vec<oneshot::Sender<()>>>,
    wake: Notify,
}

/// Unsubscribes when it is dropped.
pub(crate) struct Subscription {
    changes: Changes,
    start: Vec<u8>,
    id: u64,
}

impl Changes {
    pub(super) fn subscribe(
        &self,
        kind: Option<Kind>,
        start: &[u8],
        is_prefix: bool,
        callback: impl Fn(Option<&Notice<'_>>) + Send + 'static,
    ) -> Subscription {
        let mut index = self.index.lock();
        index.last_id += 1;
        let id = index.last_id;
        let subscriber = Subscriber { kind, is_prefix, callback: Box::new(callback) };
        index
            .subscribers
            .entry(start.len())
            .or_default()
            .entry(start.to_vec())
            .or_default()
            .insert(id, subscriber);
        Subscription { changes: self.clone(), start: start.to_vec(), id }
    }

    /// Waits until the notices that the replica has sent by now are passed on. [`Changes::run`] must be running.
    pub(super) async fn catch_up(&self) {
        let (caller, done) = oneshot::channel();
        self.waiting.callers.lock().push(caller);
        self.waiting.wake.notify_one();
        let _ = done.await;
    }

    /// Passes notices on until the replica is closed.
    pub(super) async fn run(self, mut notices: Receiver<Arc<Applied>>, mut local: Receiver<Arc<[Bytes]>>) {
        loop {
            tokio::select! {
                notice = notices.recv() => match notice {
                    Err(RecvError::Closed) => return,
                    notice => self.dispatch_after(&mut local, notice.ok()),
                },
                () = self.waiting.wake.notified() => {
                    let callers = std::mem::take(&mut *self.waiting.callers.lock());
                    for _ in 0..notices.len() {
                        match notices.try_recv() {
                            Err(TryRecvError::Empty | TryRecvError::Closed) => break,
                            notice => self.dispatch_after(&mut local, notice.ok()),
                        }
                    }
                    // This wakes them.
                    drop(callers);
                }
                keys = local.recv() => match keys {
                    Ok(keys) => self.dispatch_local(&keys),
                    Err(RecvError::Lagged(_)) => self.miss(|kind| kind.is_none()),
                    Err(RecvError::Closed) => return,
                },
            }
        }
    }

    /// Passes on one notice. None stands for notices that were lost.
    fn dispatch_after(&self, local: &mut Receiver<Arc<[Bytes]>>, notice: Option<Arc<Applied>>) {
        // A node-local write can have revoked access before this batch.
        self.dispatch_waiting(local);
        match notice {
            Some(applied) => self.dispatch(&applied),
            None => self.miss(|kind| kind.is_some()),
        }
    }

    fn dispatch(&self, applied: &Applied) {
        if !applied.missed.is_empty() {
            self.miss(|kind| applied.missed.iter().any(|(missed, _)| Some(*missed) == kind));
        }
        let index = self.index.lock();
        let batch = OnceCell::new();
        for change in &applied.changes {
            let notice = Notice { change, applied, batch: &batch };
            index.notify(Some(change.kind), change.key.as_bytes(), Some(&notice));
        }
    }

    fn dispatch_local(&self, keys: &[Bytes]) {
        let index = self.index.lock();
        for key in keys {
            index.notify(None, key, None);
        }
    }

    fn dispatch_waiting(&self, local: &mut Receiver<Arc<[Bytes]>>) {
        for _ in 0..local.len() {
            match local.try_recv() {
                Ok(keys) => self.dispatch_local(&keys),
                Err(TryRecvError::Lagged(_)) => self.miss(|kind| kind.is_none()),
                Err(_) => return,
            }
        }
    }

    fn miss(&self, is_affected: impl Fn(Option<Kind>) -> bool) {
        let index = self.index.lock();
        let all = index.subscribers.values().flat_map(HashMap::values).flat_map(HashMap::values);
        all.filter(|subscriber| is_affected(subscriber.kind))
            .for_each(|subscriber| (subscriber.callback)(None));
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        let mut index = self.changes.index.lock();
        let Some(starts) = index.subscribers.get_mut(&self.start.len()) else { return };
        if starts.get_mut(&self.start).is_some_and(|ids| ids.remove(&self.id).is_some() && ids.is_empty()) {
            starts.remove(&self.start);
        }
        if starts.is_empty() {
            index.subscribers.remove(&self.start.len());
        }
    }
}
