//! A draft's writes by value, with a journal of the values whose writes have changed.
//!
//! SQL keeps a copy of a turn's writes, and updates it before each statement. Without the journal, each update would compare all of them.

use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};
use std::sync::Arc;

use numax_crdt::{Key, Kind, limits::MAX_BATCH_OPS};

type Name = (Kind, Key);

/// It reads like a map. It keeps no journal until somebody makes a [`Snapshot`].
pub(super) struct Tracked<W> {
    writes: BTreeMap<Name, W>,
    journal: Option<Journal>,
}

struct Journal {
    /// The snapshot that was updated when the journal began has the same token.
    token: Arc<()>,
    changed: BTreeSet<Name>,
}

/// What a [`Tracked`] had at some time.
#[derive(Debug, Default)]
pub(super) struct Snapshot<W> {
    pub writes: BTreeMap<Name, W>,
    token: Arc<()>,
}

impl<W> std::ops::Deref for Tracked<W> {
    type Target = BTreeMap<Name, W>;

    fn deref(&self) -> &Self::Target {
        &self.writes
    }
}

impl<W> Tracked<W> {
    pub(super) fn new() -> Self {
        Self { writes: BTreeMap::new(), journal: None }
    }

    pub(super) fn entry(&mut self, name: Name) -> Entry<'_, Name, W> {
        self.note(&name);
        self.writes.entry(name)
    }

    pub(super) fn get_mut(&mut self, name: &Name) -> Option<&mut W> {
        self.note(name);
        self.writes.get_mut(name)
    }

    pub(super) fn insert(&mut self, name: Name, write: W) -> Option<W> {
        self.note(&name);
        self.writes.insert(name, write)
    }

    pub(super) fn remove(&mut self, name: &Name) -> Option<W> {
        self.note(name);
        self.writes.remove(name)
    }

    pub(super) fn take(&mut self) -> BTreeMap<Name, W> {
        self.journal = None;
        std::mem::take(&mut self.writes)
    }

    fn note(&mut self, name: &Name) {
        // A turn can write and take back any number of values.
        self.journal.take_if(|journal| journal.changed.len() >= MAX_BATCH_OPS);
        if let Some(journal) = &mut self.journal {
            journal.changed.insert(name.clone());
        }
    }

    /// Returns the values in which the snapshot can differ, and begins a new journal. The caller must update those values.
    pub(super) fn outdated<S>(&mut self, snapshot: &mut Snapshot<S>) -> BTreeSet<Name> {
        let journal = self.journal.take().filter(|journal| Arc::ptr_eq(&journal.token, &snapshot.token));
        snapshot.token = Arc::default();
        self.journal = Some(Journal { token: snapshot.token.clone(), changed: BTreeSet::new() });
        let all = || self.writes.keys().chain(snapshot.writes.keys()).cloned().collect();
        journal.map_or_else(all, |journal| journal.changed)
    }
}
