//! Rows in memory, with their own origin numbers, and a state that two stores can be compared by.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::family::text::Folds;
use numax_crdt::{
    Batch, Dot, Hlc, Key, Kind, Op, OpKind, Origin, Put, Range, RowError, RowFacts, RowName, Rows,
    RowsInOrder, RowsMut, VersionVector, Write, apply,
    apply::replace,
    family::{self, Sum, describe, is_replicated, text},
    row,
};

/// All rows of one replica.
#[derive(Debug, Clone, Default)]
pub struct Store {
    rows: BTreeMap<(Kind, Key), BTreeMap<Bytes, Bytes>>,
    origins: Vec<Origin>,
    /// By the last batch.
    pub folds: Folds,
}

/// The rows of one value.
pub struct View<'a> {
    store: &'a mut Store,
    name: (Kind, Key),
}

/// What replicas have alike.
pub type State = BTreeMap<(Kind, Key, Bytes), Vec<Write>>;

impl Store {
    pub fn view(&mut self, kind: Kind, key: &Key) -> View<'_> {
        View { store: self, name: (kind, key.clone()) }
    }

    /// Applies a batch and answers what watchers are told. Heads are a row that every batch writes.
    pub fn apply(&mut self, batch: &Batch) -> Vec<Option<OpKind>> {
        self.folds.bytes = 0;
        let put = Put { hlc: Hlc::ZERO, value: Bytes::new() };
        let heads = Op {
            kind: Kind::Heads,
            key: Key::new("").unwrap(),
            row: RowName::Named(Bytes::new()),
            takes: batch.heads.clone(),
            put: Some(put),
        };
        let told = batch
            .ops
            .iter()
            .chain([&heads])
            .map(|op| apply(&mut self.view(op.kind, &op.key), batch.dot(), op).unwrap());
        told.collect()
    }

    /// Everything that is stored, in a form that is the same on every replica. Checks heads.
    pub fn export(&mut self) -> State {
        let mut out = BTreeMap::new();
        for ((kind, key), rows) in self.rows.clone() {
            let mut sum = Sum::new(kind);
            let view = self.view(kind, &key);
            for (sub, row) in &rows {
                let facts = describe(kind, &view, sub, row).unwrap();
                sum.add(&facts).unwrap();
                if let RowFacts::Writes { writes, .. } = facts {
                    assert_eq!(out.insert((kind, key.clone(), sub.clone()), writes), None);
                }
            }
            assert!(sum.fits(), "{kind} {key}: {sum:?}");
            if kind == Kind::Doc {
                let value = text::read(&view).unwrap().0.store().into();
                let dot = Dot { origin: Origin::default(), seq: 0 };
                out.insert((kind, key, Bytes::new()), vec![Write { dot, hlc: Hlc::ZERO, value }]);
            }
        }
        out
    }

    /// The rows that another replica and this one have together, in a new store.
    pub fn merged(&mut self, knows: &VersionVector, other: &mut Self, other_knows: &VersionVector) -> Self {
        let ours = self.export();
        let theirs = other.export();
        let mut out = Self::default();
        let names = ours.keys().chain(theirs.keys()).collect::<std::collections::BTreeSet<_>>();
        for (kind, key, sub) in names {
            let name = (*kind, key.clone(), sub.clone());
            let one = ours.get(&name).cloned();
            let two = theirs.get(&name).cloned();
            let one = one.unwrap_or_default();
            let two = two.unwrap_or_default();
            let mut view = out.view(*kind, key);
            let last = Dot { origin: Origin::default(), seq: 1 };
            if *kind == Kind::Doc {
                let states =
                    one.iter().chain(&two).map(|write| numax_crdt::text::State::load(&write.value).unwrap());
                let state = numax_crdt::text::State::union(states.collect());
                assert!(text::Union::of(None, state).unwrap().write(None, &mut view, key, last).unwrap());
                continue;
            }
            // What the other has as well is told without its content.
            let told = two
                .into_iter()
                .map(|write| (write.dot, (!knows.covers(write.dot)).then_some((write.hlc, write.value))));
            let writes = row::merged(&one, knows, told.collect(), other_knows).unwrap();
            let new = row::encode(&mut view, writes);
            replace(&mut view, *kind, sub, None, new, last).unwrap();
        }
        out
    }
}

impl View<'_> {
    fn rows(&self) -> Option<&BTreeMap<Bytes, Bytes>> {
        self.store.rows.get(&self.name)
    }
}

impl Rows for View<'_> {
    fn get(&self, sub: &[u8]) -> Result<Option<Bytes>, RowError> {
        Ok(self.rows().and_then(|rows| rows.get(sub)).cloned())
    }

    fn origin(&self, number: u32) -> Result<Origin, RowError> {
        self.store.origins.get(number as usize).copied().ok_or(RowError::UnknownOrigin(number))
    }
}

impl RowsInOrder for View<'_> {
    fn scan(&self, range: &Range, limit: usize) -> Result<Vec<(Bytes, Bytes)>, RowError> {
        let all = self.rows().into_iter().flatten().filter(|(sub, _)| range.contains(sub));
        let mut all: Vec<_> = all.map(|(sub, row)| (sub.clone(), row.clone())).collect();
        if range.back {
            all.reverse();
        }
        all.truncate(limit);
        Ok(all)
    }
}

impl RowsMut for View<'_> {
    fn put(&mut self, sub: &[u8], value: Bytes) -> Result<(), RowError> {
        let rows = self.store.rows.entry(self.name.clone()).or_default();
        rows.insert(Bytes::copy_from_slice(sub), value);
        Ok(())
    }

    fn add(&mut self, sub: &[u8], value: Bytes) -> Result<(), RowError> {
        assert_eq!(self.get(sub), Ok(None), "a row that is there is not a new one");
        self.put(sub, value)
    }

    fn delete(&mut self, sub: &[u8]) -> Result<(), RowError> {
        if let Some(rows) = self.store.rows.get_mut(&self.name) {
            rows.remove(sub);
        }
        Ok(())
    }

    fn lookup(&self, origin: &Origin) -> Option<u32> {
        self.store.origins.iter().position(|known| known == origin).map(|number| number as u32)
    }

    fn intern(&mut self, origin: &Origin) -> u32 {
        self.lookup(origin).unwrap_or_else(|| {
            self.store.origins.push(*origin);
            self.store.origins.len() as u32 - 1
        })
    }

    fn folds(&mut self) -> &mut Folds {
        &mut self.store.folds
    }
}

#[test]
fn what_follows_from_other_rows_is_not_replicated() {
    assert!(is_replicated(Kind::Register, family::HEAD) && !is_replicated(Kind::Set, family::HEAD));
    assert!(is_replicated(Kind::List, &[1, 0]) && !is_replicated(Kind::List, &[2, 0]));
    assert!(is_replicated(Kind::Doc, family::HEAD) && !is_replicated(Kind::Doc, &[1, 0]));
}
