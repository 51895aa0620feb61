//! Translates the working copy into the content of schema 1.

use bytes::Bytes;
use numax_crdt::{
    Dot, Hlc, Key, Kind, NodeId, Origin, Write,
    codec::Reader,
    family::{counters, named},
    rows::next,
    text::State,
};
use numax_store::{Table, for_each_row};

use super::{
    codec::{Cell, ENTRY, Element, Origins, parse_name, read_rest},
    lists,
    work::Work,
};
use crate::{
    error::{Result, damaged},
    job::Job,
};

/// Bytes of a document's updates that are merged at once.
const MERGE_BYTES: usize = 256 << 10;

/// A piece of the new datastore.
pub(super) enum Item<'a> {
    Row { kind: Kind, key: &'a Key, sub: Vec<u8>, writes: Vec<Write> },
    Document { key: &'a Key, state: State },
    Local { key: Bytes, value: Bytes },
}

type Visit<'a> = &'a mut dyn FnMut(Item<'_>) -> Result<()>;

/// The id of the batch that stands for the migration. It is the only head, and it writes the moves of list elements.
///
/// It is a hash of the version vector. Nodes that had converged get the same id and need no state transfer. Any other
/// two lack each other's batch, so each merges the other's rows and both end up with the same ones.
pub(super) fn migration_dot(work: &Work) -> Dot {
    let node = NodeId(blake3::derive_key("numax migration from schema 0", &work.vector.encode()));
    Dot { origin: Origin { node, start: 0 }, seq: 1 }
}

/// Prepares the loaded rows for [`each_item`].
pub(super) fn index(work: &mut Work, job: &Job<'_>) -> Result<()> {
    work.flush()?;
    for_each_row(&*work.engine.clone(), Table::Rows, |name, row| {
        let (kind, key, sub) = parse_name(&name)?;
        // Data restored from another node's snapshot can have writes of held batches that nothing else records.
        for write in translate(kind, &sub, row.clone(), &work.origins)?.1 {
            work.vector.set_max(write.dot.origin, write.dot.seq);
        }
        if let (Kind::List, [ENTRY, id @ ..]) = (kind, &sub[..]) {
            let id = id.try_into().map_err(damaged)?;
            let element = Element::decode(id, row.clone(), &work.origins)?;
            lists::index(work, &key, id, &element)?;
        }
        job.advance(name.len() + row.len())
    })?;
    work.flush()
}

/// Visits everything that the new datastore must hold.
pub(super) fn each_item(work: &Work, job: &Job<'_>, visit: Visit<'_>) -> Result<()> {
    let migration = migration_dot(work);
    if !work.vector.is_empty() {
        let writes = vec![untimed(migration, Bytes::new())];
        visit(Item::Row { kind: Kind::Heads, key: &Key::EMPTY, sub: Vec::new(), writes })?;
    }
    let mut last_list = None;
    let mut document = None::<Document>;
    for_each_row(&*work.engine, Table::Rows, |name, row| {
        job.advance(name.len() + row.len())?;
        let (kind, key, sub) = parse_name(&name)?;
        if kind == Kind::Doc {
            if let Some(previous) = document.take_if(|document| document.key != key) {
                previous.finish(visit)?;
            }
            return document.get_or_insert_with(|| Document::new(key)).add(&sub, row, &work.origins);
        }
        if kind == Kind::List && last_list.replace(key.clone()).as_ref() != Some(&key) {
            lists::moves(work, &key, |id, place| {
                let sub = named(kind, &next(&lists::position(id)));
                job.advance(name.len() + sub.len() + place.len())?;
                visit(Item::Row { kind, key: &key, sub, writes: vec![untimed(migration, place.into())] })
            })?;
        }
        let (sub, writes) = translate(kind, &sub, row, &work.origins)?;
        if writes.is_empty() { Ok(()) } else { visit(Item::Row { kind, key: &key, sub, writes }) }
    })?;
    document.map_or(Ok(()), |last| last.finish(visit))?;
    for_each_row(&*work.engine, Table::Local, |key, value| {
        job.advance(key.len() + value.len())?;
        visit(Item::Local { key, value })
    })
}

/// The new subkey and the writes of a row. Tombstones, derived rows and the rows of documents have no writes.
fn translate(kind: Kind, sub: &[u8], row: Bytes, origins: &Origins) -> Result<(Vec<u8>, Vec<Write>)> {
    Ok(match (kind, sub) {
        (Kind::Counter | Kind::PnCounter, [ENTRY, number @ ..]) => {
            let origin = origins.get(u32::from_be_bytes(number.try_into().map_err(damaged)?).into())?;
            let mut reader = Reader::new(row);
            let dot = Dot { origin, seq: reader.varint("a counter")? };
            (counters::subkey(&origin).to_vec(), vec![untimed(dot, read_rest(reader)?)])
        }
        (Kind::Register, []) | (Kind::Map, [ENTRY, ..]) => {
            let Cell { hlc, dot, value } = Cell::decode(row, origins)?;
            (sub.to_vec(), Vec::from_iter(value.map(|value| Write { dot, hlc, value })))
        }
        (Kind::Set, [ENTRY, ..]) => {
            let dots = origins.read_dots(&mut Reader::new(row))?;
            (sub.to_vec(), dots.into_iter().map(|dot| untimed(dot, Bytes::new())).collect())
        }
        (Kind::List, [ENTRY, id @ ..]) => {
            let id = id.try_into().map_err(damaged)?;
            let Element { dot, value, .. } = Element::decode(id, row, origins)?;
            (named(kind, &lists::position(id)), Vec::from_iter(value.map(|value| untimed(dot, value))))
        }
        _ => Default::default(),
    })
}

fn untimed(dot: Dot, value: Bytes) -> Write {
    Write { dot, hlc: Hlc::ZERO, value }
}

/// Collects the rows of one document. Today's stored form of a state is a superset of the old one.
struct Document {
    key: Key,
    folded: Vec<u8>,
    updates: Vec<State>,
    unmerged_bytes: usize,
}

impl Document {
    fn new(key: Key) -> Self {
        Self { key, folded: Vec::new(), updates: Vec::new(), unmerged_bytes: 0 }
    }

    fn add(&mut self, sub: &[u8], row: Bytes, origins: &Origins) -> Result<()> {
        match sub {
            [ENTRY, 0, ..] => self.folded.extend_from_slice(&row),
            [ENTRY, 1, ..] => {
                self.unmerged_bytes += row.len();
                let mut reader = Reader::new(row);
                origins.read_dot(&mut reader)?;
                self.updates.push(self.parse(&read_rest(reader)?)?);
            }
            _ => {}
        }
        if self.unmerged_bytes >= MERGE_BYTES {
            self.updates = vec![State::union(std::mem::take(&mut self.updates))];
            self.unmerged_bytes = 0;
        }
        Ok(())
    }

    fn finish(mut self, visit: Visit<'_>) -> Result<()> {
        if !self.folded.is_empty() {
            self.updates.push(self.parse(&self.folded)?);
        }
        visit(Item::Document { key: &self.key, state: State::union(self.updates) })
    }

    fn parse(&self, bytes: &[u8]) -> Result<State> {
        State::load(bytes).map_err(|error| damaged(format!("the document {}: {error}", self.key)))
    }
}
