//! Histories: what several replicas wrote while they heard of each other now and then. Writers go through the same reads as
//! a real node: they name the writes that they see.

use bytes::Bytes;
use numax_crdt::{
    Batch, Dot, Hlc, HlcClock, Key, Kind, NodeId, Op, Origin, Position, Put, Range, RowName, VersionVector,
    Write,
    family::{counters, lists, named},
    position::{Insertion, Side},
    row, text,
};
use proptest::prelude::*;

use crate::rows::Store;

pub const REPLICAS: usize = 3;
pub const KEYS: [&str; 2] = ["", "k"];
const NAMES: [&[u8]; 3] = [b"", b"\x01", b"a longer name"];

/// One thing a guest does.
#[derive(Debug, Clone)]
pub struct Action {
    kind: Kind,
    key: usize,
    /// Field or element.
    name: usize,
    /// Amount or value, and where in a list.
    value: u8,
    what: u8,
}

#[derive(Debug, Clone)]
pub enum Step {
    /// A replica commits a turn at some wall-clock time.
    Turn { replica: usize, now_ms: u64, actions: Vec<Action> },
    /// A replica takes the next `count` batches that it lacks from another.
    Hear { replica: usize, from: usize, count: usize },
}

pub fn steps() -> impl Strategy<Value = Vec<Step>> {
    let kinds = [Kind::ALL.to_vec(), vec![Kind::List, Kind::List, Kind::Other(77)]].concat();
    let action = (proptest::sample::select(kinds), 0..KEYS.len(), 0..NAMES.len(), any::<u8>(), 0u8..4)
        .prop_map(|(kind, key, name, value, what)| Action { kind, key, name, value, what });
    // Few distinct times, so that equal ones from several origins are common, and one clock far ahead.
    let now = prop_oneof![4 => 5u64..8, 1 => Just(1_000_000)];
    let turn = (0..REPLICAS, now, prop::collection::vec(action, 1..4))
        .prop_map(|(replica, now_ms, actions)| Step::Turn { replica, now_ms, actions });
    let hear = (0..REPLICAS, 0..REPLICAS, 1..6usize).prop_map(|(replica, from, count)| Step::Hear {
        replica,
        from,
        count,
    });
    prop::collection::vec(prop_oneof![2 => turn, 1 => hear], 1..40)
}

pub fn origin(replica: usize) -> Origin {
    // A node is several origins in its life.
    Origin { node: NodeId([replica as u8 / 2; 32]), start: replica as u64 }
}

pub fn key(index: usize) -> Key {
    Key::new(KEYS[index]).unwrap()
}

/// What a replica has after its part of a history.
pub struct Replica {
    origin: Origin,
    pub store: Store,
    pub vector: VersionVector,
    heads: Vec<Dot>,
    clock: HlcClock,
    pub log: Vec<Batch>,
    inserted: i64,
}

/// Plays the steps.
pub fn play(steps: &[Step]) -> Vec<Replica> {
    let new = |replica| Replica {
        origin: origin(replica),
        store: Store::default(),
        vector: VersionVector::new(),
        heads: Vec::new(),
        clock: HlcClock::default(),
        log: Vec::new(),
        inserted: 0,
    };
    let mut replicas: Vec<_> = (0..REPLICAS).map(new).collect();
    for step in steps {
        match step {
            Step::Turn { replica, now_ms, actions } => replicas[*replica].turn(*now_ms, actions),
            Step::Hear { replica, from, count } => {
                let log = replicas[*from].log.clone();
                let replica = &mut replicas[*replica];
                let unknown = log.into_iter().filter(|batch| !replica.vector.covers(batch.dot()));
                let heard: Vec<_> = unknown.take(*count).collect();
                heard.into_iter().for_each(|batch| replica.take(batch));
            }
        }
    }
    replicas
}

/// Every batch of a history, in some causal order.
pub fn all(replicas: &[Replica]) -> Vec<Batch> {
    let mut vector = VersionVector::new();
    let mut out = Vec::new();
    let mut left = replicas.iter().flat_map(|replica| &replica.log).collect::<Vec<_>>();
    while !left.is_empty() {
        left.retain(|batch| {
            if ready(&vector, batch) {
                vector.advance(batch.dot());
                out.push((*batch).clone());
            }
            !vector.covers(batch.dot())
        });
    }
    out
}

impl Replica {
    fn turn(&mut self, now_ms: u64, actions: &[Action]) {
        let hlc = self.clock.tick(now_ms);
        let mut ops: Vec<Op> = Vec::new();
        for action in actions {
            for op in self.ops(action, hlc, &ops) {
                // One operation for each row: the last says what the turn comes to.
                ops.retain(|known| (known.kind, &known.key, &known.row) != (op.kind, &op.key, &op.row));
                ops.push(op);
            }
        }
        let seq = self.vector.get(&self.origin) + 1;
        self.take(Batch { origin: self.origin, seq, hlc, heads: self.heads.clone(), ops });
    }

    fn take(&mut self, batch: Batch) {
        assert!(ready(&self.vector, &batch), "a log is in causal order");
        assert_eq!(batch.check(), Ok(()));
        assert!(self.vector.advance(batch.dot()));
        self.clock.observe(batch.hlc, 6, 1000);
        self.heads.retain(|head| !batch.heads.contains(head));
        self.heads.push(batch.dot());
        self.store.apply(&batch);
        self.log.push(batch);
    }

    fn writes(&mut self, kind: Kind, key: &Key, name: &[u8]) -> Vec<Write> {
        let view = self.store.view(kind, key);
        let row = numax_crdt::Rows::get(&view, &named(kind, name)).unwrap();
        row.map_or(Vec::new(), |row| row::writes(kind, &view, &row).unwrap())
    }

    fn ops(&mut self, action: &Action, now: Hlc, turn: &[Op]) -> Vec<Op> {
        let kind = action.kind;
        let key = key(action.key);
        let value = vec![action.value; usize::from(action.value) % 3];
        let op = |row, takes, put| Op { kind, key: key.clone(), row, takes, put };
        let named = |name: &[u8]| RowName::Named(Bytes::copy_from_slice(name));
        let dots = |writes: &[Write]| writes.iter().map(|write| write.dot).collect::<Vec<_>>();
        match kind {
            Kind::Counter | Kind::PnCounter => {
                let view = self.store.view(kind, &key);
                let ([up, down], before) = match kind {
                    Kind::PnCounter => counters::own::<2>(&view, kind, &self.origin).unwrap(),
                    _ => {
                        let ([up], before) = counters::own::<1>(&view, kind, &self.origin).unwrap();
                        ([up, 0], before)
                    }
                };
                let by = u64::from(action.value);
                let put = match (kind, action.what) {
                    (Kind::Counter, _) => counters::put(&[up + by]),
                    (_, 0) => counters::put(&[up, down + by]),
                    _ => counters::put(&[up + by, down]),
                };
                vec![op(RowName::Own, before.into_iter().collect(), Some(put))]
            }
            Kind::Doc => {
                let mut document = text::Document::new(0);
                document.set_author(text::Author::of(&self.origin, &key));
                document.load(numax_crdt::family::text::read(&self.store.view(kind, &key)).unwrap().0);
                if turn.iter().any(|op| op.kind == Kind::Doc && op.key == key) {
                    return Vec::new();
                }
                let size = document.size();
                if action.what == 0 && size > 0 {
                    document.remove(u32::from(action.value) % size, 1).unwrap();
                } else {
                    document.insert(u32::from(action.value) % (size + 1), "ab").unwrap();
                }
                let value = document.take_written().write_update().into();
                vec![op(named(b""), Vec::new(), Some(Put { hlc: Hlc::ZERO, value }))]
            }
            Kind::List => self.list(action, now, &key, value.into()),
            _ => {
                let name = if kind == Kind::Register { b"" } else { NAMES[action.name] };
                let there = self.writes(kind, &key, name);
                let takes = dots(&there);
                let greatest = there.iter().map(|write| write.hlc).max();
                let put = match (kind, action.what) {
                    (_, 0) if there.is_empty() => return Vec::new(),
                    (_, 0) => None,
                    (Kind::Set, _) => Some(Put { hlc: Hlc::ZERO, value: Bytes::new() }),
                    // Written where there is nothing, it gives way.
                    (_, 1) if there.is_empty() => Some(Put { hlc: Hlc::ZERO, value: value.into() }),
                    _ => Some(Put { hlc: now.after(greatest), value: value.into() }),
                };
                vec![op(named(name), takes, put)]
            }
        }
    }

    fn list(&mut self, action: &Action, now: Hlc, key: &Key, value: Bytes) -> Vec<Op> {
        let view = self.store.view(Kind::List, key);
        let all = lists::list(&view, &Range::default(), usize::MAX >> 1, &|_| false).unwrap();
        let op = |name: &Bytes, takes, put| {
            let row = RowName::Named(name.clone());
            Op { kind: Kind::List, key: key.clone(), row, takes, put }
        };
        let at = usize::from(action.value) % (all.len() + 1);
        let place = |replica: &mut Self| {
            replica.inserted += 1;
            let left = at.checked_sub(1).map(|at| &all[at].place);
            let right = all.get(at).map(|e| &e.place);
            let side = if action.name == 0 { Side::Before } else { Side::Behind };
            let writer = replica.origin.start;
            let fresh = replica.inserted;
            let at = Insertion { side, left, right, writer, fresh, again: false };
            Position::between(at, |_| false).unwrap()
        };
        let chosen = all.get(at).map(|element| element.id.clone());
        match (action.what, chosen) {
            (0, Some(id)) => [id.bytes().clone(), lists::place_row(&id)]
                .into_iter()
                .filter_map(|name| {
                    let there = self.writes(Kind::List, key, &name);
                    let takes: Vec<Dot> = there.iter().map(|write| write.dot).collect();
                    (!takes.is_empty()).then(|| op(&name, takes, None))
                })
                .collect(),
            (1 | 2, Some(id)) => {
                let (name, value) = match action.what {
                    1 => (id.bytes().clone(), value),
                    _ => (lists::place_row(&id), place(self).bytes().clone()),
                };
                let there = self.writes(Kind::List, key, &name);
                let hlc = now.after(there.iter().map(|write| write.hlc).max());
                vec![op(&name, there.iter().map(|write| write.dot).collect(), Some(Put { hlc, value }))]
            }
            _ => vec![op(place(self).bytes(), Vec::new(), Some(Put { hlc: Hlc::ZERO, value }))],
        }
    }
}

/// Whether a replica that knows `vector` may apply a batch.
pub fn ready(vector: &VersionVector, batch: &Batch) -> bool {
    let known = batch.heads.iter().all(|head| vector.covers(*head));
    vector.get(&batch.origin) + 1 == batch.seq && known
}

/// The batches in another causal order, which `choices` picks.
pub fn reorder(batches: &[Batch], choices: &[u16]) -> Vec<Batch> {
    let mut left: Vec<Batch> = batches.to_vec();
    let mut vector = VersionVector::new();
    let mut out = Vec::new();
    let mut choices = choices.iter().cycle();
    while !left.is_empty() {
        let able: Vec<usize> = (0..left.len()).filter(|i| ready(&vector, &left[*i])).collect();
        let choice = choices.next().map_or(0, |choice| usize::from(*choice));
        let batch = left.remove(able[choice % able.len()]);
        vector.advance(batch.dot());
        out.push(batch);
    }
    out
}
