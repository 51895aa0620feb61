//! When values last changed, for a reader that subscribes to changes only after it has read.
//!
//! Keys share a fixed number of slots, so the table can report a change of another key. It never misses one. A change is
//! recorded after readers see it and before its notice is sent.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
    time::Instant,
};

use bytes::Bytes;
use numax_crdt::Kind;
use parking_lot::Mutex;
use tokio::sync::broadcast;

use super::Replica;
use crate::applied::Applied;

/// With 10,000 changes a second, one in 400 questions about the last millisecond is wrongly answered with yes.
const SLOTS: usize = 4096;

/// Notices of node-local writes that a slow receiver may be behind before it loses some.
const LOCAL_NOTICES: usize = 1024;

pub(super) struct RecentChanges {
    times: Mutex<Times>,
    local: broadcast::Sender<Arc<[Bytes]>>,
}

struct Times {
    slots: Vec<Option<Instant>>,
    /// Of the latest notice that did not list all its changes.
    missed: Option<Instant>,
}

/// The slot of a key, or of its whole family. Node-local values have no `kind`.
fn slot(kind: Option<Kind>, key: Option<&[u8]>) -> usize {
    let mut hasher = DefaultHasher::new();
    (kind, key).hash(&mut hasher);
    hasher.finish() as usize % SLOTS
}

impl Times {
    fn record<'a>(&mut self, kind: Option<Kind>, keys: impl Iterator<Item = &'a [u8]>, now: Instant) {
        for key in keys.map(Some).chain([None]) {
            if let Some(time) = self.slots.get_mut(slot(kind, key)) {
                *time = Some(now);
            }
        }
    }
}

impl RecentChanges {
    pub(super) fn new() -> Self {
        let times = Times { slots: vec![None; SLOTS], missed: None };
        Self { times: Mutex::new(times), local: broadcast::Sender::new(LOCAL_NOTICES) }
    }

    pub(super) fn record(&self, notices: &[Arc<Applied>]) {
        if notices.is_empty() {
            return;
        }
        let mut times = self.times.lock();
        let now = Instant::now();
        for notice in notices {
            if !notice.missed.is_empty() {
                times.missed = Some(now);
            }
            for family in notice.changes.chunk_by(|a, b| a.kind == b.kind) {
                let kind = family.first().map(|change| change.kind);
                times.record(kind, family.iter().map(|change| change.key.as_bytes()), now);
            }
        }
    }

    /// Records node-local writes, and sends their notice.
    pub(super) fn announce_local(&self, keys: Arc<[Bytes]>) {
        let mut times = self.times.lock();
        times.record(None, keys.iter().map(|key| &key[..]), Instant::now());
        drop(times);
        // Nobody may be listening.
        drop(self.local.send(keys));
    }
}

impl Replica {
    /// Whether a notice about this key may have been sent since `since`. Without a `key`, it answers for the whole family.
    /// Without a `kind`, it answers for node-local values.
    pub fn may_have_changed(&self, kind: Option<Kind>, key: Option<&[u8]>, since: Instant) -> bool {
        let times = self.inner.recent.times.lock();
        let latest = times.slots.get(slot(kind, key)).copied().flatten();
        latest.max(times.missed).is_some_and(|time| time >= since)
    }

    /// The keys of the node-local values that each batch writes from now on. [`Replica::applied`] does not have them.
    pub fn local_changes(&self) -> broadcast::Receiver<Arc<[Bytes]>> {
        self.inner.recent.local.subscribe()
    }
}
