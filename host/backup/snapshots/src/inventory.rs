//! The snapshots that one node has in a location: which of them to prune, and whether the newest is still there.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use numax_crdt::{NodeId, VersionVector};

use crate::{Facts, LastCopies, Repository, Snapshot, SnapshotError, facts::Contents, quiet};

/// What a node remembers about a location between two checks. Calls that take a [`Repository`] block.
#[derive(Debug, Clone, Default)]
pub struct Inventory {
    /// The node's own snapshots by id, which sorts them by time.
    own: BTreeMap<String, Entry>,
    /// The ids of other nodes' snapshots and of renamed copies, which need not be read again.
    others: BTreeSet<String>,
    /// The place of the newest snapshot, if it has disappeared.
    lost: Option<String>,
}

#[derive(Debug, Clone)]
struct Entry {
    snapshot: Snapshot,
    /// None for a snapshot without `facts.json`, until pruning has opened it.
    writes: Option<VersionVector>,
    facts: Option<Facts>,
}

impl Inventory {
    /// Adds a snapshot that the node has just created.
    pub fn add_new(&mut self, snapshot: Snapshot, contents: Option<Contents>) {
        self.lost = None;
        self.add(snapshot, contents);
    }

    fn add(&mut self, snapshot: Snapshot, contents: Option<Contents>) {
        let (writes, facts) = contents.map_or((None, None), |it| (Some(it.writes), it.cluster));
        self.own.insert(snapshot.manifest.id.clone(), Entry { snapshot, writes, facts });
    }

    /// Lists the location, reads the snapshots that are new in it, and checks the files of the node's newest.
    ///
    /// # Errors
    /// The location cannot be read.
    pub fn refresh(&mut self, repository: &Repository, node: NodeId) -> Result<(), SnapshotError> {
        let ids = BTreeSet::from_iter(repository.ids()?);
        if let Some((id, newest)) = self.own.last_key_value() {
            match ids.contains(id).then(|| newest.snapshot.check_present()) {
                None | Some(Err(SnapshotError::Damaged { .. })) => self.lost = Some(newest.snapshot.place()),
                Some(other) => other?,
            }
        }
        self.own.retain(|id, _| ids.contains(id));
        self.others.retain(|id| ids.contains(id));
        for id in ids {
            if self.own.contains_key(&id) || self.others.contains(&id) {
                continue;
            }
            // A damaged snapshot is neither counted nor pruned.
            let Ok(snapshot) = repository.load(&id) else { continue };
            if !snapshot.is_original(&id) || snapshot.manifest.node != node.to_string() {
                self.others.insert(id);
            } else if let Ok(contents) = snapshot.contents() {
                self.add(snapshot, contents);
            }
        }
        Ok(())
    }

    /// When the node's newest snapshot began, in Unix milliseconds. It is 0 if there is none.
    #[must_use]
    pub fn newest_ms(&self) -> u64 {
        self.own.values().map(|entry| entry.snapshot.manifest.created_ms).max().unwrap_or(0)
    }

    /// The path or URL of the node's newest snapshot, if that is missing or incomplete.
    #[must_use]
    pub fn lost(&self) -> Option<&str> {
        self.lost.as_deref()
    }

    /// The newest snapshot with batches beyond `writes`. One from before a rollback counts only if it is not among the newest `keep`.
    #[must_use]
    pub fn last_copy(&self, keep: usize, writes: VersionVector) -> Option<&Snapshot> {
        let mut last_copies = LastCopies::beyond(writes);
        let newest = self.own.values().next_back()?;
        let found = self.own.values().rev().enumerate().find(|(newer, entry)| {
            let is_expected = newest
                .facts
                .as_ref()
                .is_some_and(|it| it.has_rollback_after(entry.snapshot.manifest.created_ms));
            entry.writes.as_ref().is_some_and(|it| last_copies.includes(it))
                && (*newer >= keep || !is_expected)
        });
        found.map(|(_, entry)| &entry.snapshot)
    }

    /// Removes the node's snapshots but the newest `keep`, and but those with the last copy of batches beyond `writes`. An older
    /// program's snapshot is copied to `scratch` to find that out.
    ///
    /// # Errors
    /// A snapshot cannot be read or removed.
    pub fn prune(
        &mut self,
        repository: &Repository,
        keep: usize,
        writes: VersionVector,
        scratch: &Path,
    ) -> Result<(), SnapshotError> {
        let mut last_copies = LastCopies::beyond(writes);
        let mut removable = Vec::new();
        for (newer, (id, entry)) in self.own.iter_mut().rev().enumerate() {
            if newer >= keep && entry.writes.is_none() {
                match entry.snapshot.writes(scratch, &quiet) {
                    Err(SnapshotError::Damaged { .. }) => continue,
                    writes => entry.writes = Some(writes?),
                }
            }
            let is_last_copy = entry.writes.as_ref().is_some_and(|it| last_copies.includes(it));
            removable.extend((newer >= keep && !is_last_copy).then(|| id.clone()));
        }
        for id in removable.iter().rev() {
            if let Some(entry) = self.own.remove(id) {
                repository.remove(&entry.snapshot)?;
                tracing::info!(id, "an old snapshot was removed");
            }
        }
        Ok(())
    }
}
