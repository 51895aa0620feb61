//! The encodings of origins, row names and rows in schema 0. Integers are varints unless a size is given.
//!
//! ```text
//! name     = family u8 | key, with 0x00 as 0x00 0xff | 0x00 0x01 | subkey
//! dot      = origin number | seq
//!
//! family     subkey                     row
//! counters   1 | origin number u32      seq | one or two totals
//! registers  empty                      cell = time u64 | dot | 0, or 1 and the value
//! maps       1 | field                  cell
//! sets       1 | element                count | dots
//! lists      1 | UUID                   flags u8 | dot | [parent UUID] | [rank UUID] | value
//! docs       1 | 0 | number u32         a part of the folded state
//!            1 | 1 | number u64         dot | Yjs update
//! ```
//! All other rows are derived from these.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{
    Dot, Hlc, Key, Kind, NodeId, Origin, VersionVector,
    codec::{Reader, put_varint},
};

use crate::error::{Result, damaged};

/// The first byte of most subkeys.
pub(super) const ENTRY: u8 = 1;

/// The id of a list element: a UUID of version 7, so ids sort by time.
pub(super) type Uuid = [u8; 16];

/// The origin that stands for an old one on every node. The epoch stays in front, because it breaks ties between writes.
pub(super) fn origin(node: NodeId, epoch: u64, nonce: u64) -> Origin {
    Origin { node, start: epoch << 48 | nonce & (u64::MAX >> 16) }
}

pub(super) fn read_origin(reader: &mut Reader) -> Result<Origin> {
    Ok(origin(NodeId(reader.array("a node id")?), reader.varint("an epoch")?, reader.u64("a nonce")?))
}

pub(super) fn read_vector(reader: &mut Reader) -> Result<VersionVector> {
    let count = reader.varint("a vector")?;
    (0..count).map(|_| Ok((read_origin(reader)?, reader.varint("a vector")?))).collect()
}

pub(super) fn read_rest(mut reader: Reader) -> Result<Bytes> {
    Ok(reader.take(reader.remaining(), "a value")?)
}

/// The start of the names of all rows of a value.
pub(super) fn prefix(kind: Kind, key: &[u8]) -> Vec<u8> {
    let mut name = vec![kind.number()];
    for &byte in key {
        name.push(byte);
        name.extend((byte == 0).then_some(0xff));
    }
    name.extend([0, 1]);
    name
}

pub(super) fn entry_name(kind: Kind, key: &[u8], entry: &[u8]) -> Vec<u8> {
    [&prefix(kind, key)[..], &[ENTRY], entry].concat()
}

/// Splits a row's name into family, key and subkey.
pub(super) fn parse_name(name: &Bytes) -> Result<(Kind, Key, Bytes)> {
    const WHAT: &str = "a row name";
    let mut reader = Reader::new(name.clone());
    let kind = Kind::from_number(reader.u8(WHAT)?);
    let mut key = Vec::new();
    if !Kind::ALL.contains(&kind) {
        return Err(damaged(format!("a row has the unknown family {}", kind.number())));
    }
    loop {
        let byte = reader.u8(WHAT)?;
        if byte == 0 && reader.u8(WHAT)? == 1 {
            return Ok((kind, Key::new(key).map_err(damaged)?, read_rest(reader)?));
        }
        key.push(byte);
    }
}

/// The numbers by which rows name origins.
#[derive(Default)]
pub(super) struct Origins {
    by_number: Vec<Origin>,
    numbers: BTreeMap<Origin, u32>,
}

impl Origins {
    /// Returns an origin's number, and assigns the next one if it has none.
    pub(super) fn number(&mut self, origin: Origin) -> u32 {
        *self.numbers.entry(origin).or_insert_with(|| {
            self.by_number.push(origin);
            self.by_number.len() as u32 - 1
        })
    }

    pub(super) fn get(&self, number: u64) -> Result<Origin> {
        self.by_number.get(number as usize).copied().ok_or_else(|| damaged("a row names an unknown origin"))
    }

    pub(super) fn read_dot(&self, reader: &mut Reader) -> Result<Dot> {
        Ok(Dot { origin: self.get(reader.varint("a dot")?)?, seq: reader.varint("a dot")? })
    }

    pub(super) fn read_dots(&self, reader: &mut Reader) -> Result<Vec<Dot>> {
        (0..reader.varint("a count")?).map(|_| self.read_dot(reader)).collect()
    }

    pub(super) fn put_dot(&mut self, out: &mut Vec<u8>, dot: Dot) {
        put_varint(out, self.number(dot.origin).into());
        put_varint(out, dot.seq);
    }
}

/// A register or a map field. A removed one has no value.
pub(super) struct Cell {
    pub hlc: Hlc,
    pub dot: Dot,
    pub value: Option<Bytes>,
}

impl Cell {
    pub(super) fn decode(row: Bytes, origins: &Origins) -> Result<Self> {
        let mut reader = Reader::new(row);
        let hlc = Hlc::from_u64(reader.u64("a time")?);
        let dot = origins.read_dot(&mut reader)?;
        let is_live = reader.u8("a cell")? != 0;
        Ok(Self { hlc, dot, value: is_live.then_some(read_rest(reader)?) })
    }

    pub(super) fn encode(&self, origins: &mut Origins) -> Vec<u8> {
        let mut row = self.hlc.as_u64().to_be_bytes().to_vec();
        origins.put_dot(&mut row, self.dot);
        row.push(self.value.is_some().into());
        row.extend_from_slice(self.value.as_deref().unwrap_or_default());
        row
    }
}

/// A list element. A removed one has no value.
pub(super) struct Element {
    pub dot: Dot,
    /// The element that it was inserted after, or [`Element::ROOT`].
    pub parent: Uuid,
    /// Orders siblings. It is the element's id, or that of a removed ancestor whose place it took.
    pub rank: Uuid,
    pub value: Option<Bytes>,
}

impl Element {
    /// The start of a list. No UUID of version 7 is all zeros.
    pub(super) const ROOT: Uuid = [0; 16];
    const HAS_VALUE: u8 = 1;
    const HAS_PARENT: u8 = 2;
    const HAS_RANK: u8 = 4;

    pub(super) fn decode(id: Uuid, row: Bytes, origins: &Origins) -> Result<Self> {
        const WHAT: &str = "a list element";
        let mut reader = Reader::new(row);
        let flags = reader.u8(WHAT)?;
        let dot = origins.read_dot(&mut reader)?;
        let parent = if flags & Self::HAS_PARENT != 0 { reader.array(WHAT)? } else { Self::ROOT };
        let rank = if flags & Self::HAS_RANK != 0 { reader.array(WHAT)? } else { id };
        // This also rules out cycles.
        if parent >= rank || rank > id {
            return Err(damaged("a list element is older than its parent"));
        }
        Ok(Self { dot, parent, rank, value: (flags & Self::HAS_VALUE != 0).then_some(read_rest(reader)?) })
    }

    pub(super) fn encode(&self, origins: &mut Origins) -> Vec<u8> {
        let has_value = if self.value.is_some() { Self::HAS_VALUE } else { 0 };
        let mut row = vec![has_value | Self::HAS_PARENT | Self::HAS_RANK];
        origins.put_dot(&mut row, self.dot);
        row.extend(self.parent);
        row.extend(self.rank);
        row.extend_from_slice(self.value.as_deref().unwrap_or_default());
        row
    }
}
