//! Applies log records of schema 0 to the working copy, by the merge rules of that schema.
//!
//! ```text
//! record = flags u8 | [batch] | [local writes] | [page of a state transfer] | [held batch]
//! batch  = version u8 | origins | seq | time u64 | dependencies | count | count x (tag u8 | key | fields)
//! ```
//! A node that had not caught up with its cluster *held* its own batches back. It later logged each one again under the
//! same id, with new times and list parents, to *release* it.

use bytes::Bytes;
use numax_crdt::{
    Dot, Hlc, Kind,
    codec::{Reader, put_varint},
};
use numax_store::Table;

use super::{
    codec::{Cell, Element, Origins, Uuid, entry_name, prefix, read_origin},
    work::{STAGED, TRANSFER, Work},
};
use crate::error::{Result, damaged};

const WHAT: &str = "a log record";
const HAS_BATCH: u8 = 1;
const IS_REMOTE: u8 = 2;
const HAS_LOCAL: u8 = 4;
const HAS_HELD: u8 = 16;
const HAS_PAGE: u8 = 32;

/// Applies the record that ends at `position`.
pub(super) fn record(work: &mut Work, record: Bytes, position: u64) -> Result<()> {
    let mut reader = Reader::new(record);
    let flags = reader.u8(WHAT)?;
    if flags & HAS_BATCH != 0 {
        batch(work, reader.bytes(WHAT, usize::MAX)?, flags, position)?;
    }
    if flags & HAS_LOCAL != 0 {
        for _ in 0..reader.varint(WHAT)? {
            let is_put = reader.u8(WHAT)? != 0;
            let key = reader.bytes(WHAT, usize::MAX)?;
            // Removing a staged page stands for merging it.
            if key.starts_with(STAGED) {
                return Err(TRANSFER);
            }
            let value = is_put.then(|| reader.bytes(WHAT, usize::MAX)).transpose()?;
            // A copy, so that the buffer does not keep the whole record in memory.
            work.put(Table::Local, key.to_vec(), value.as_deref().map(Bytes::copy_from_slice))?;
        }
    }
    if flags & HAS_PAGE != 0 {
        reader.bytes(WHAT, usize::MAX)?;
    }
    if flags & HAS_HELD != 0 {
        batch(work, reader.bytes(WHAT, usize::MAX)?, flags, position)?;
    }
    Ok(reader.finish()?)
}

fn batch(work: &mut Work, bytes: Bytes, flags: u8, position: u64) -> Result<()> {
    let mut reader = Reader::new(bytes);
    let mut origins = Origins::default();
    let _version = reader.u8(WHAT)?;
    for _ in 0..reader.varint(WHAT)? {
        origins.number(read_origin(&mut reader)?);
    }
    let dot = Dot { origin: origins.get(0)?, seq: reader.varint(WHAT)? };
    let hlc = Hlc::from_u64(reader.u64(WHAT)?);
    let _dependencies = origins.read_dots(&mut reader)?;
    let is_release = work.vector.covers(dot);
    if !is_release && !work.vector.advance(dot) {
        return Err(damaged(format!("the log lacks the batch before {dot}")));
    }
    if flags & IS_REMOTE == 0 {
        work.clock = work.clock.max(hlc);
    }
    let count = reader.varint(WHAT)?;
    let mut batch = Batch { work, reader, origins, dot, hlc, is_release, position };
    for _ in 0..count {
        batch.operation()?;
    }
    Ok(batch.reader.finish()?)
}

struct Batch<'a> {
    work: &'a mut Work,
    reader: Reader,
    /// The batch's own table of origins.
    origins: Origins,
    dot: Dot,
    hlc: Hlc,
    is_release: bool,
    position: u64,
}

impl Batch<'_> {
    fn operation(&mut self) -> Result<()> {
        let tag = self.reader.u8(WHAT)?;
        let key = self.bytes()?;
        match tag {
            1 => self.count(Kind::Counter, &key, 1),
            2 => self.count(Kind::PnCounter, &key, 2),
            3 | 4 => self.write_cell(prefix(Kind::Register, &key), tag == 3),
            5 | 6 => {
                let field = self.bytes()?;
                self.write_cell(entry_name(Kind::Map, &key, &field), tag == 5)
            }
            7 | 8 => self.change_set(&key, tag == 7),
            9 | 10 => self.insert_element(&key, tag == 10),
            11 => self.remove_element(&key),
            12 => self.edit_document(&key),
            _ => Err(damaged(format!("batch {} has the unknown operation {tag}", self.dot))),
        }
    }

    fn count(&mut self, kind: Kind, key: &[u8], totals: usize) -> Result<()> {
        let name = entry_name(kind, key, &self.work.origins.number(self.dot.origin).to_be_bytes());
        let mut old = Reader::new(self.work.row(&name)?.unwrap_or(Bytes::from_static(&[0; 3])));
        let _seq = old.varint(WHAT)?;
        let mut row = Vec::new();
        let mut has_grown = false;
        put_varint(&mut row, self.dot.seq);
        for _ in 0..totals {
            let before = old.varint(WHAT)?;
            let total = self.reader.varint(WHAT)?;
            has_grown |= total > before;
            put_varint(&mut row, total.max(before));
        }
        if has_grown { self.put(name, row) } else { Ok(()) }
    }

    fn write_cell(&mut self, name: Vec<u8>, has_value: bool) -> Result<()> {
        let zigzag = self.reader.varint(WHAT)?;
        let hlc = Hlc::from_u64(self.hlc.as_u64().wrapping_add((zigzag >> 1) ^ (zigzag & 1).wrapping_neg()));
        let new = Cell { hlc, dot: self.dot, value: has_value.then(|| self.bytes()).transpose()? };
        let old = self.work.row(&name)?.map(|row| Cell::decode(row, &self.work.origins)).transpose()?;
        let wins = if self.is_release {
            old.is_some_and(|old| old.dot == new.dot)
        } else {
            old.is_none_or(|old| (new.hlc, new.dot) > (old.hlc, old.dot))
        };
        let row = new.encode(&mut self.work.origins);
        if wins { self.put(name, row) } else { Ok(()) }
    }

    fn change_set(&mut self, key: &[u8], adds: bool) -> Result<()> {
        let name = entry_name(Kind::Set, key, &self.bytes()?);
        let removed = self.origins.read_dots(&mut self.reader)?;
        if self.is_release {
            return Ok(());
        }
        let mut dots = match self.work.row(&name)? {
            Some(row) => self.work.origins.read_dots(&mut Reader::new(row))?,
            None => Vec::new(),
        };
        dots.retain(|dot| !removed.contains(dot));
        if adds {
            dots.retain(|dot| dot.origin != self.dot.origin);
            dots.push(self.dot);
        }
        let mut row = Vec::new();
        put_varint(&mut row, dots.len() as u64);
        dots.iter().for_each(|dot| self.work.origins.put_dot(&mut row, *dot));
        self.work.put(Table::Rows, name, (!dots.is_empty()).then(|| row.into()))
    }

    fn insert_element(&mut self, key: &[u8], has_parent: bool) -> Result<()> {
        let id = self.reader.array(WHAT)?;
        let after = if has_parent { self.reader.array(WHAT)? } else { Element::ROOT };
        let value = Some(self.bytes()?);
        let parent = if self.work.element(key, after)?.is_some() { after } else { Element::ROOT };
        match (self.work.element(key, id)?, self.is_release) {
            (None, false) => self.put_element(key, id, &Element { dot: self.dot, parent, rank: id, value }),
            (Some(held), true) => self.put_element(key, id, &Element { parent, rank: id, ..held }),
            _ => Ok(()),
        }
    }

    fn remove_element(&mut self, key: &[u8]) -> Result<()> {
        let id = self.reader.array(WHAT)?;
        match self.work.element(key, id)? {
            Some(element) => self.put_element(key, id, &Element { value: None, ..element }),
            None => Ok(()),
        }
    }

    /// A document is the union of its updates, so the row only needs a name that no other update has.
    fn edit_document(&mut self, key: &[u8]) -> Result<()> {
        let entry = [&[1][..], &self.position.to_be_bytes(), &self.reader.remaining().to_be_bytes()].concat();
        let mut row = Vec::new();
        self.work.origins.put_dot(&mut row, self.dot);
        row.extend_from_slice(&self.bytes()?);
        self.put(entry_name(Kind::Doc, key, &entry), row)
    }

    fn bytes(&mut self) -> Result<Bytes> {
        Ok(self.reader.bytes(WHAT, usize::MAX)?)
    }

    fn put_element(&mut self, key: &[u8], id: Uuid, element: &Element) -> Result<()> {
        let row = element.encode(&mut self.work.origins);
        self.put(entry_name(Kind::List, key, &id), row)
    }

    fn put(&mut self, name: Vec<u8>, row: Vec<u8>) -> Result<()> {
        self.work.put(Table::Rows, name, Some(row.into()))
    }
}
