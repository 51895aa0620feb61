//! Change notices: what was applied, in the order of the log.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{Dot, Key, Kind, OpKind, family::lists};

use crate::draft::WriterId;

/// Entries that a change names; where there are more it names none.
const MAX_ENTRIES: usize = 1000;

/// A batch that was applied, or a state transfer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The log position after it.
    pub position: u64,
    /// The batch's dot; none for a state transfer.
    pub dot: Option<Dot>,
    /// The batch's bytes, as they go to peers; none for a state.
    pub bytes: Bytes,
    /// Whether it came from a peer.
    pub remote: bool,
    /// Which guest's instance wrote it, if it was written here.
    pub writer: Option<WriterId>,
    /// What changed for a reader: one entry per value.
    pub changes: Vec<Change>,
    /// More has changed than is listed: watchers have to look at everything.
    pub missed: bool,
}

/// One value has changed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Change {
    /// The value's kind.
    pub kind: Kind,
    /// The value's key.
    pub key: Key,
    /// The last operation on it.
    pub op: OpKind,
    /// Which of its entries: a map's fields, a set's elements, positions of a list's. Empty when more than 1,000 changed, and
    /// in other families.
    pub entries: Vec<Bytes>,
    /// Whether something was removed and nothing written in its place.
    pub removed: bool,
}

impl Change {
    /// Merges a later change of the same value into this one.
    pub fn join(&mut self, later: Self) {
        let all = self.entries.is_empty() || later.entries.is_empty();
        self.entries.extend(later.entries);
        // Most are in order already, of which only this sort makes use.
        self.entries.sort();
        self.entries.dedup();
        if all || self.entries.len() > MAX_ENTRIES {
            self.entries.clear();
        }
        // Who keeps changes counts their entries, not the room for them.
        self.entries.shrink_to(2 * self.entries.len());
        self.op = later.op;
        self.removed |= later.removed;
    }
}

/// The changes of a batch, one for each value.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// Most batches change one.
    first: Option<Change>,
    more: BTreeMap<(Kind, Key), Change>,
}

impl Changes {
    /// Adds a change of a row that readers can see.
    pub(crate) fn add(&mut self, kind: Kind, key: &Key, row: Option<&Bytes>, op: OpKind) {
        let removed = matches!(op, OpKind::Remove | OpKind::Clear);
        let entry = match kind {
            Kind::Map | Kind::Set => row.cloned(),
            Kind::List => row.map(lists::element_of),
            _ => None,
        };
        let new = || Change { kind, key: key.clone(), op, entries: Vec::new(), removed: false };
        let change = match &mut self.first {
            Some(first) if (first.kind, &first.key) == (kind, key) => first,
            Some(_) => self.more.entry((kind, key.clone())).or_insert_with(new),
            first => first.insert(new()),
        };
        change.op = op;
        change.removed |= removed;
        // One entry above the limit marks that there were too many.
        if change.entries.len() <= MAX_ENTRIES {
            change.entries.extend(entry.filter(|entry| change.entries.last() != Some(entry)));
        }
    }

    /// How many values have changed.
    pub(crate) fn len(&self) -> usize {
        self.more.len() + usize::from(self.first.is_some())
    }

    pub(crate) fn into_list(self) -> Vec<Change> {
        let mut list = Vec::with_capacity(self.len());
        list.extend(self.first);
        list.extend(self.more.into_values());
        for change in &mut list {
            if change.entries.len() > MAX_ENTRIES {
                change.entries = Vec::new();
            }
        }
        list
    }
}
