//! Change notices: what was applied, in the order of the log.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::{
    Dot, Key, Kind, OpKind, Range,
    family::lists,
    rows::{next, past},
};

use crate::draft::WriterId;

/// Entries that a change names; where there are more it names none.
const MAX_ENTRIES: usize = 1000;

/// Bytes of memory that a change and an entry take beside their names, about.
const CHANGE_BYTES: usize = 256;
const ENTRY_BYTES: usize = 64;

/// Bytes of keys by which changes are told apart when some are [shed](Changes::shed).
const MAX_PREFIX: usize = 256;

/// Ranges from which on only whole prefixes are shed: each is compared with the others, and with every watch.
const MAX_RANGES: usize = 4096;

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
    /// The kinds of all operations on it. A state transfer can only guess them.
    pub ops: OpKinds,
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
        self.ops.0 |= later.ops.0;
        self.removed |= later.removed;
    }
}

/// A set of kinds of operations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct OpKinds(u8);

impl OpKinds {
    /// Adds a kind.
    pub fn insert(&mut self, op: OpKind) {
        self.0 |= 1 << op as u8;
    }

    /// The kinds in the set, removals first.
    pub fn iter(self) -> impl Iterator<Item = OpKind> {
        use OpKind::{Add, Clear, Decrement, Edit, Increment, Insert, Remove, Set};
        let all = [Remove, Clear, Add, Insert, Set, Edit, Increment, Decrement];
        all.into_iter().filter(move |op| self.0 & (1 << *op as u8) != 0)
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
        let (kind, op) = if kind == Kind::DOC_SEGMENTS { (Kind::Doc, OpKind::Edit) } else { (kind, op) };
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
            let ops = OpKinds::default();
            (Change { kind, key: key.clone(), op, ops, entries: Vec::new(), removed: false }, bytes)
        };
        let (change, bytes) = match &mut self.first {
            Some(first) if (first.0.kind, &first.0.key) == (kind, key) => first,
            Some(_) => self.more.entry((kind, key.clone())).or_insert_with(new),
            first => first.insert(new()),
        };
        // Removing a list element that was moved also removes the row with its place. That is not another move.
        let removes_place = (change.op, op) == (OpKind::Remove, OpKind::Insert)
            && change.entries.last() == entry.as_ref()
            && row != entry.as_ref();
        if !removes_place {
            change.ops.insert(op);
        }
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

    /// If they take more than so many bytes, forgets some under the prefix that has most, and gives their keys. So many ranges were given `before`.
    /// Who looks at all values there finds no removal, so removals keep up to half of the bytes of those ranges, [in fair shares](spare).
    pub(crate) fn shed(&mut self, most: usize, before: usize) -> Option<Vec<(Kind, Range)>> {
        if self.bytes <= most {
            return None;
        }
        self.more.extend(self.first.take().map(|first| ((first.0.kind, first.0.key.clone()), first)));
        let all = Vec::from_iter(self.more.values());
        let mut part = all.chunk_by(|a, b| a.0.kind == b.0.kind).max_by_key(|it| weight(it))?;
        let least = weight(part) / 8;
        let mut prefix = Vec::new();
        while let at @ ..MAX_PREFIX = prefix.len()
            && let Some(narrower @ [(change, _), ..]) = branches(part, at).max_by_key(|it| weight(it))
            && let Some(byte) = change.key.as_bytes().get(at).filter(|_| at == 0 || weight(narrower) > least)
        {
            part = narrower;
            prefix.push(*byte);
        }
        // Several modules may write there, as under the prefix of all stores: so branches stay that are far below the average.
        let light = weight(part) / branches(part, prefix.len()).count() / 2;
        let heavy = Vec::from_iter(branches(part, prefix.len()).filter(|it| weight(it) >= light));
        let ranges = match before < MAX_RANGES {
            true => heavy.iter().filter_map(|it| span(it)).collect(),
            false => vec![(
                part.first()?.0.kind,
                Range { to: past(&prefix), from: prefix.clone().into(), back: false },
            )],
        };
        let heavy = heavy.concat();
        let mut spared = BTreeSet::new();
        let removals = Vec::from_iter(heavy.iter().copied().filter(|(change, _)| change.removed));
        spare(&removals, prefix.len(), weight(&heavy) / 2, &mut spared);
        let names = heavy.iter().map(|(change, _)| (change.kind, change.key.clone()));
        for name in Vec::from_iter(names.filter(|(_, key)| !spared.contains(key))) {
            self.more.remove(&name);
        }
        self.bytes = self.more.values().map(|(_, bytes)| bytes).sum();
        self.first = self.more.pop_first().map(|(_, first)| first);
        Some(ranges)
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

fn weight(changes: &[&Counted]) -> usize {
    changes.iter().map(|(_, bytes)| bytes).sum()
}

/// The keys from the first of some changes to the last.
fn span(changes: &[&Counted]) -> Option<(Kind, Range)> {
    let (first, _) = changes.first()?;
    let (last, _) = changes.last()?;
    Some((
        first.kind,
        Range { from: first.key.bytes().clone(), to: Some(next(last.key.as_bytes())), back: false },
    ))
}

/// Splits changes, which are in the order of their keys, by the byte behind a common prefix of so many.
fn branches<'a>(changes: &'a [&'a Counted], at: usize) -> impl Iterator<Item = &'a [&'a Counted]> {
    changes.chunk_by(move |a, b| a.0.key.as_bytes().get(at) == b.0.key.as_bytes().get(at))
}

/// Chooses changes that fit into some `room`, and gives what they take. At each byte of the keys the branches share it by max-min fairness.
fn spare(changes: &[&Counted], at: usize, room: usize, spared: &mut BTreeSet<Key>) -> usize {
    if weight(changes) <= room {
        spared.extend(changes.iter().map(|(change, _)| change.key.clone()));
        return weight(changes);
    }
    if changes.len() == 1 || at == MAX_PREFIX {
        return 0;
    }
    let mut all = Vec::from_iter(branches(changes, at));
    all.sort_by_cached_key(|it| weight(it));
    let with_the_rest = all.iter().zip((1..=all.len()).rev());
    with_the_rest
        .fold(0, |taken, (branch, rest)| taken + spare(branch, at + 1, (room - taken) / rest, spared))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Removes three values under one prefix and floods others. Gives how many of the three are listed, and how many are missed.
    fn beside_floods(own: &str, others: &[String], op: OpKind, before: usize) -> (usize, usize) {
        let mut changes = Changes::default();
        let mut missed = Vec::new();
        let key = |(n, prefix): (usize, &str)| Key::new(format!("{prefix}/{n}")).unwrap();
        let few = Vec::from_iter([own; 3].into_iter().enumerate().map(key));
        let many = Vec::from_iter(others.iter().map(String::as_str).cycle().take(3000).enumerate().map(key));
        few.iter().for_each(|key| changes.add(Kind::Set, key, None, OpKind::Remove));
        for key in &many {
            changes.add(Kind::Set, key, None, op);
            missed.extend(std::iter::from_fn(|| changes.shed(300_000, before)).flatten());
        }
        let listed = BTreeSet::from_iter(changes.into_list().into_iter().map(|change| change.key));
        let is_missed = |key: &&Key| missed.iter().any(|(_, keys)| keys.contains(key.as_bytes()));
        assert!(listed.len() < 1200 && many.iter().all(|key| listed.contains(key) || is_missed(&key)));
        (few.iter().filter(|key| listed.contains(key)).count(), few.iter().filter(is_missed).count())
    }

    #[test]
    fn many_heavy_prefixes_are_shed_without_a_light_one_among_them() {
        for beginning in ["s", "__nx/kv/"] {
            let others = Vec::from_iter(('a'..'m').chain('n'..'z').map(|it| format!("{beginning}{it}")));
            for (before, missed) in [(0, 0), (MAX_RANGES, 3)] {
                assert_eq!(
                    beside_floods(&format!("{beginning}m"), &others, OpKind::Remove, before),
                    (3, missed)
                );
            }
        }
    }

    #[test]
    fn a_few_removals_outlast_a_flood_on_both_sides_of_them() {
        let others = Vec::from_iter(('a'..='z').flat_map(|it| [format!("s{it}a"), format!("s{it}z")]));
        for op in [OpKind::Add, OpKind::Remove] {
            assert_eq!(beside_floods("shop", &others, op, 0), (3, 3));
        }
    }
}
