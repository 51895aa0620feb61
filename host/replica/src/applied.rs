//! Change notices: what was applied, in the order of the log.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{Dot, Key, Kind, OpKind, Range, family::lists, limits::RESERVED_PREFIX, rows::past};

use crate::draft::WriterId;

/// Entries that a change names; where there are more it names none.
const MAX_ENTRIES: usize = 1000;

/// Bytes of memory that a change and an entry take beside their names, about.
const CHANGE_BYTES: usize = 256;
const ENTRY_BYTES: usize = 64;

/// Bytes of keys by which changes are told apart when some are [shed](Changes::shed).
const MAX_PREFIX: usize = 256;

/// Key-value stores that are told apart then, in all: each range is compared with the others, and with every watch.
const MAX_STORES: usize = 4096;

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
    /// Keys among which more has changed than is listed: their watchers have to look at everything.
    pub missed: Vec<(Kind, Range)>,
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

/// With its bytes of memory.
type Counted = (Change, usize);

/// The changes of a batch, one for each value.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// Most batches change one.
    first: Option<Counted>,
    more: BTreeMap<(Kind, Key), Counted>,
    bytes: usize,
    is_lasting: bool,
}

impl Changes {
    /// For those of many batches. It copies names, each of which would keep its whole batch in memory.
    pub(crate) fn lasting() -> Self {
        Self { is_lasting: true, ..Self::default() }
    }

    /// Adds a change of a row that readers can see.
    pub(crate) fn add(&mut self, kind: Kind, key: &Key, row: Option<&Bytes>, op: OpKind) {
        let removed = matches!(op, OpKind::Remove | OpKind::Clear);
        let entry = match kind {
            Kind::Map | Kind::Set => row.cloned(),
            Kind::List => row.map(lists::element_of),
            _ => None,
        };
        let copy = self.is_lasting.then(|| key.detached());
        let key = copy.as_ref().unwrap_or(key);
        let mut new = || {
            let bytes = CHANGE_BYTES + key.as_bytes().len();
            self.bytes += bytes;
            (Change { kind, key: key.clone(), op, entries: Vec::new(), removed: false }, bytes)
        };
        let (change, bytes) = match &mut self.first {
            Some(first) if (first.0.kind, &first.0.key) == (kind, key) => first,
            Some(_) => self.more.entry((kind, key.clone())).or_insert_with(new),
            first => first.insert(new()),
        };
        change.op = op;
        change.removed |= removed;
        // One entry above the limit marks that there were too many.
        if let Some(entry) = entry
            && change.entries.len() <= MAX_ENTRIES
            && change.entries.last() != Some(&entry)
        {
            *bytes += ENTRY_BYTES + entry.len();
            self.bytes += ENTRY_BYTES + entry.len();
            change.entries.push(if self.is_lasting { Bytes::copy_from_slice(&entry) } else { entry });
        }
    }

    /// If they take more than so many bytes, forgets those under the prefix that has most, and gives its keys. Modules are granted
    /// prefixes, so one that writes much costs the watchers of others nothing. So many ranges were given `before`.
    pub(crate) fn shed(&mut self, most: usize, before: usize) -> Option<Vec<(Kind, Range)>> {
        if self.bytes <= most {
            return None;
        }
        self.more.extend(self.first.take().map(|first| ((first.0.kind, first.0.key.clone()), first)));
        let all =
            Vec::from_iter(self.more.iter().map(|((kind, key), (_, bytes))| (*kind, key.as_bytes(), *bytes)));
        let weight = |part: &&[(Kind, &[u8], usize)]| part.iter().map(|(.., bytes)| bytes).sum::<usize>();
        let mut part = all.chunk_by(|a, b| a.0 == b.0).max_by_key(weight)?;
        let (least, mut prefix) = (weight(&part) / 8, Vec::new());
        while let at @ ..MAX_PREFIX = prefix.len()
            && let Some(narrower @ [(_, key, _), ..]) =
                part.chunk_by(|a, b| a.1.get(at) == b.1.get(at)).max_by_key(weight)
            && let Some(byte) = key.get(at).filter(|_| at == 0 || weight(&narrower) > least)
        {
            part = narrower;
            prefix.push(*byte);
        }
        let family = part.first()?.0;
        // The stores of all modules have one prefix, so only those go that are not far below the average.
        let stores = Vec::from_iter(part.chunk_by(|a, b| store_of(a.1) == store_of(b.1)));
        let light = weight(&part) / stores.len() / 2;
        let heavy = stores.iter().filter(|store| weight(store) >= light);
        let prefixes: Option<Vec<_>> =
            heavy.map(|store| Some(store_of(store.first()?.1)?.to_vec())).collect();
        let prefixes = prefixes
            .filter(|_| (2..=MAX_STORES.saturating_sub(before)).contains(&stores.len()))
            .unwrap_or(vec![prefix]);
        let is_shed = |key: &[u8]| {
            let before = prefixes.partition_point(|prefix| **prefix <= *key).checked_sub(1);
            before.and_then(|at| prefixes.get(at)).is_some_and(|prefix| key.starts_with(prefix))
        };
        self.more.retain(|(kind, key), _| *kind != family || !is_shed(key.as_bytes()));
        self.bytes = self.more.values().map(|(_, bytes)| bytes).sum();
        self.first = self.more.pop_first().map(|(_, first)| first);
        let keys = |prefix: Vec<u8>| (family, Range { to: past(&prefix), from: prefix.into(), back: false });
        Some(prefixes.into_iter().map(keys).collect())
    }

    pub(crate) fn into_list(self) -> Vec<Change> {
        let mut list = Vec::with_capacity(self.more.len() + usize::from(self.first.is_some()));
        list.extend(self.first.into_iter().chain(self.more.into_values()).map(|(change, _)| change));
        for change in &mut list {
            if change.entries.len() > MAX_ENTRIES {
                change.entries = Vec::new();
            }
        }
        list
    }
}

/// What a key of the system begins with up to its third slash, as in `__nx/kv/<store>/`.
fn store_of(key: &[u8]) -> Option<&[u8]> {
    let key = key.starts_with(RESERVED_PREFIX.as_bytes()).then_some(key)?;
    key.get(..key.split_inclusive(|byte| *byte == b'/').take(3).map(<[u8]>::len).sum())
        .filter(|it| it.ends_with(b"/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_heavy_stores_are_shed_without_a_light_one_among_them() {
        let mut changes = Changes::default();
        for store in 'a'..='z' {
            let key = Key::new(format!("__nx/kv/{store}/")).unwrap();
            let entry = Bytes::from(vec![0; if store == 'm' { 1 } else { 5000 }]);
            changes.add(Kind::Map, &key, Some(&entry), OpKind::Remove);
        }
        let missed = changes.shed(100_000, 0).unwrap();
        let is_missed = |key: &[u8; 10]| missed.iter().any(|(_, keys)| keys.contains(key));
        assert_eq!([b"__nx/kv/l/", b"__nx/kv/m/"].map(is_missed), [true, false]);
        assert_eq!((changes.shed(1000, 0), changes.into_list().len()), (None, 1));
    }
}
