//! What the engine keeps beside the rows: the log position and the version vector that they include.

use bytes::Bytes;
use numax_crdt::{
    Hlc, NodeId, VersionVector,
    codec::{Reader, put_bytes, put_varint},
};
use numax_store::{KvError, KvRead, Table, WriteBatch, for_each_row};

use super::{
    name::{end, table_and_key},
    origins::{OriginRow, Origins},
    overlay::Overlay,
};
use crate::error::OpenError;

pub(super) const NOTES: &[u8] = b"notes";
/// The version of their form.
const VERSION: u8 = 1;

/// The notes at one log position.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Notes {
    /// Whose rows these are; none for rows that were not open yet.
    pub node: Option<NodeId>,
    /// The log position that the rows include.
    pub position: u64,
    /// The datastore's clock there.
    pub clock: Hlc,
    /// The [sum](crate::rows::sum) of all replicated rows.
    pub sum: u64,
    /// Of rows that a state transfer is making.
    pub filled: Option<Filled>,
}

/// How far a state transfer has filled rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Filled {
    /// All rows are there whose names come before this one.
    pub until: Bytes,
    pub rule: Rule,
}

/// What a state transfer does with the old rows. The numbers are on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// They are [merged](numax_crdt::row::merged) with the sender's.
    Merge = 0,
    /// They did not match their checksum, and are left out.
    Replace = 1,
    /// They differed from the sender's under equal vectors, and are [united](numax_crdt::row::united) with them.
    Unite = 2,
}

/// The version vector and the numbers of origins.
#[derive(Debug, Default)]
pub(crate) struct Known {
    pub origins: Origins,
    pub vector: VersionVector,
    pub unlogged: VersionVector,
}

impl Notes {
    /// Whether all rows are there, and not only what a state transfer has brought so far.
    pub fn are_whole(&self) -> bool {
        self.filled.as_ref().is_none_or(|filled| filled.until >= end())
    }

    pub(super) fn encode(&self) -> Bytes {
        let mut out = vec![VERSION, u8::from(self.node.is_some())];
        out.extend_from_slice(self.node.as_ref().map_or(&[], |node| &node.0[..]));
        put_varint(&mut out, self.position);
        out.extend_from_slice(&self.clock.as_u64().to_be_bytes());
        out.extend_from_slice(&self.sum.to_be_bytes());
        if let Some(filled) = &self.filled {
            out.push(filled.rule as u8);
            put_bytes(&mut out, &filled.until);
        }
        out.into()
    }

    fn decode(bytes: Bytes) -> Result<Self, numax_crdt::CodecError> {
        const WHAT: &str = "notes";
        let mut reader = Reader::new(bytes);
        match reader.u8(WHAT)? {
            VERSION => {}
            found => return Err(numax_crdt::CodecError::Version { found, known: VERSION }),
        }
        let node = if reader.u8(WHAT)? > 0 { Some(NodeId(reader.array(WHAT)?)) } else { None };
        let position = reader.varint(WHAT)?;
        let clock = Hlc::from_u64(reader.u64(WHAT)?);
        let sum = reader.u64(WHAT)?;
        let filled = match reader.remaining() {
            0 => None,
            _ => {
                let rule = match reader.u8(WHAT)? {
                    0 => Rule::Merge,
                    1 => Rule::Replace,
                    2 => Rule::Unite,
                    tag => return Err(numax_crdt::CodecError::Tag { what: WHAT, tag }),
                };
                Some(Filled { rule, until: reader.bytes(WHAT, usize::MAX)? })
            }
        };
        reader.finish().map(|()| Self { node, position, clock, sum, filled })
    }

    /// The notes as an engine has them; those of position 0 when it is new.
    ///
    /// # Errors
    /// The engine's, and [`KvError::Corrupt`] when they cannot be read.
    pub fn load(engine: &dyn KvRead) -> Result<Self, KvError> {
        let notes = engine.get(Table::Meta, NOTES)?.map(Self::decode).transpose();
        Ok(notes.map_err(damaged)?.unwrap_or_default())
    }

    /// The engine's batch: rows, the notes that go with them, and what has changed about origins, by number.
    pub(crate) fn batch(&self, rows: &Overlay, origins: &[(u32, OriginRow)]) -> WriteBatch {
        let mut batch = WriteBatch::new();
        for (row, cell) in rows.iter() {
            let Some((table, key)) = table_and_key(row) else { continue };
            let key = row.slice_ref(key);
            match cell {
                Some(value) => batch.put(table, key, value.clone()),
                None => batch.delete(table, key),
            }
        }
        for (number, row) in origins {
            batch.put(Table::Origins, Bytes::copy_from_slice(&number.to_be_bytes()), row.encode());
        }
        batch.put(Table::Meta, NOTES, self.encode());
        batch
    }
}

impl Known {
    /// What an engine knows of origins.
    pub(crate) fn load(engine: &dyn KvRead) -> Result<Self, KvError> {
        let mut known = Self::default();
        for_each_row(engine, Table::Origins, |key, value| {
            let row = OriginRow::decode(value).map_err(damaged)?;
            if key[..] != known.origins.next().to_be_bytes() {
                return Err(damaged(numax_crdt::CodecError::Malformed { what: "number of an origin" }));
            }
            known.origins.push(row.origin);
            known.vector.set_max(row.origin, row.seq);
            known.unlogged.set_max(row.origin, row.unlogged);
            Ok::<_, KvError>(())
        })?;
        Ok(known)
    }
}

fn damaged(error: numax_crdt::CodecError) -> KvError {
    KvError::Corrupt { detail: format!("cannot read the storage engine's metadata: {error}") }
}

/// `Ok` when rows are this node's, or nobody's yet.
pub(crate) fn check_owner(notes: &Notes, node: NodeId) -> Result<(), OpenError> {
    match notes.node {
        Some(found) if found != node => Err(OpenError::Foreign {
            path: "rows".to_string(),
            detail: format!("the rows belong to node {found}, this is node {node}"),
        }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_lead_back_and_are_frozen() {
        let notes = Notes {
            node: Some(NodeId([1; 32])),
            position: 300,
            clock: Hlc::from_u64(2),
            sum: 3,
            filled: Some(Filled { until: Bytes::from_static(b"\x01x"), rule: Rule::Merge }),
        };
        let numbers = [0xac, 2, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3];
        let want = [&[1, 1][..], &[1; 32], &numbers, &[0, 2, 1, b'x']].concat();
        assert_eq!(notes.encode(), want);
        assert_eq!(Notes::decode(want.into()), Ok(notes.clone()));
        let plain = Notes { filled: None, node: None, ..notes };
        assert_eq!(Notes::decode(plain.encode()), Ok(plain));
        assert!(Notes::decode(Bytes::from_static(&[2])).is_err());
    }
}
