//! The working copy of the old rows. It is on disk, so memory does not grow with the data.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use bytes::Bytes;
use numax_crdt::{Hlc, Kind, NodeId, VersionVector, codec::Reader};
use numax_store::{Engine, KvBackend, Table, WriteBatch};

use super::codec::{self, Element, Origins, Uuid, read_vector};
use crate::error::{Result, UpgradeError, damaged};

/// Bytes of writes that are kept in memory.
const BUFFER_BYTES: usize = 1 << 20;
/// What a buffered row costs besides its bytes.
const ROW_COST: usize = 128;
/// Local keys of batches that the node had applied but not yet released to its peers. Its vector lacks them.
const HELD: &[u8] = b"__nx/held/";
/// Local keys of the pages of a state transfer that were received but not merged.
pub(super) const STAGED: &[u8] = b"__nx/page/";
pub(super) const TRANSFER: UpgradeError = UpgradeError::Unfinished("a state transfer");

pub(super) struct Work {
    /// Has the buffered rows only after [`Work::flush`].
    pub engine: Arc<dyn KvBackend>,
    pub origins: Origins,
    /// The batches that the rows include.
    pub vector: VersionVector,
    pub clock: Hlc,
    /// The log position that the loaded rows include.
    pub position: u64,
    /// Rows loaded, not counting the engine's notes.
    pub loaded: u64,
    buffer: BTreeMap<(Table, Vec<u8>), Option<Bytes>>,
    buffered_bytes: usize,
}

impl Work {
    pub(super) fn create(dir: &Path) -> Result<Self> {
        Ok(Self {
            engine: numax_store::open(Engine::Redb, dir, None)?,
            origins: Origins::default(),
            vector: VersionVector::new(),
            clock: Hlc::ZERO,
            position: 0,
            loaded: 0,
            buffer: BTreeMap::new(),
            buffered_bytes: 0,
        })
    }

    /// Takes an old row of `node`. Tables had the same numbers as today.
    pub(super) fn load(&mut self, node: NodeId, table: u8, key: &[u8], value: Bytes) -> Result<()> {
        const WHAT: &str = "the engine's notes";
        let table = *Table::ALL.get(usize::from(table)).ok_or_else(|| damaged("a row is in no table"))?;
        self.loaded += u64::from(table != Table::Meta);
        let mut reader = Reader::new(value.clone());
        match (table, key) {
            (Table::Meta, b"position") => self.position = reader.u64(WHAT)?,
            (Table::Meta, b"clock") => self.clock = Hlc::from_u64(reader.u64(WHAT)?),
            (Table::Meta, b"vector") => self.vector.merge(&read_vector(&mut reader)?),
            (Table::Meta, b"transfer") => check_transfer(value)?,
            (Table::Meta, _) => {}
            (Table::Origins, _) => {
                let node = NodeId(reader.array(WHAT)?);
                let [epoch, nonce] = [reader.array(WHAT)?, reader.array(WHAT)?].map(u64::from_le_bytes);
                if key != self.origins.number(codec::origin(node, epoch, nonce)).to_be_bytes() {
                    return Err(damaged("the table of origins has a gap"));
                }
            }
            (Table::Local, _) if key.starts_with(STAGED) => {}
            (Table::Local, _) if key.starts_with(HELD) => {
                let mut dot = Reader::borrowing(&key[HELD.len()..]);
                self.vector.set_max(codec::origin(node, dot.u64(WHAT)?, dot.u64(WHAT)?), dot.u64(WHAT)?);
            }
            (Table::Rows | Table::Local, _) => self.put(table, key.to_vec(), Some(value))?,
        }
        Ok(())
    }

    /// Reads a replicated row.
    pub(super) fn row(&self, name: &[u8]) -> Result<Option<Bytes>> {
        match self.buffer.get(&(Table::Rows, name.to_vec())) {
            Some(row) => Ok(row.clone()),
            None => Ok(self.engine.get(Table::Rows, name)?),
        }
    }

    pub(super) fn element(&self, list: &[u8], id: Uuid) -> Result<Option<Element>> {
        let row = self.row(&codec::entry_name(Kind::List, list, &id))?;
        row.map(|row| Element::decode(id, row, &self.origins)).transpose()
    }

    /// Writes a row, or removes it if there is no value.
    pub(super) fn put(&mut self, table: Table, key: Vec<u8>, value: Option<Bytes>) -> Result<()> {
        self.buffered_bytes += ROW_COST + key.len() + value.as_ref().map_or(0, Bytes::len);
        self.buffer.insert((table, key), value);
        if self.buffered_bytes >= BUFFER_BYTES { self.flush() } else { Ok(()) }
    }

    pub(super) fn flush(&mut self) -> Result<()> {
        let mut batch = WriteBatch::new();
        for ((table, key), value) in std::mem::take(&mut self.buffer) {
            match value {
                Some(value) => batch.put(table, key, value),
                None => batch.delete(table, key),
            }
        }
        self.buffered_bytes = 0;
        self.engine.commit(batch)?;
        // The engine tracks unsynced pages in memory.
        Ok(self.engine.sync()?)
    }
}

/// Refuses rows into which a state transfer is partly merged, because no version vector describes them.
pub(super) fn check_transfer(note: Bytes) -> Result<()> {
    const WHAT: &str = "the note of a state transfer";
    const UNDER_WAY: u8 = 3;
    let mut reader = Reader::new(note);
    if reader.u8(WHAT)? != UNDER_WAY {
        return Ok(());
    }
    let _time = reader.u64(WHAT)?;
    if reader.u8(WHAT)? != 0 {
        let _last_transfer = (reader.u64(WHAT)?, read_vector(&mut reader)?);
    }
    let _sender = (reader.u8(WHAT)?, reader.array::<32>(WHAT)?, read_vector(&mut reader)?);
    let _cursor = (reader.bytes(WHAT, usize::MAX)?, reader.u64(WHAT)?);
    let _staged = (reader.varint(WHAT)?, reader.varint(WHAT)?);
    let merged_pages = reader.varint(WHAT)?;
    if merged_pages > 0 { Err(TRANSFER) } else { Ok(()) }
}
