//! A view: all rows as of one moment, with their version vector, readable while writes go on.

use std::sync::Arc;

use bytes::Bytes;
use numax_crdt::{
    Key, Kind, Origin, Range, RowError, Rows, RowsInOrder, VersionVector,
    family::{HEAD, entries, text},
    rows::past,
};
use numax_store::{KvError, KvRead, Table, for_each_row};

use super::{
    name::{self, NameBuffer},
    notes::{Known, NOTES, Notes},
    scan::{engine_get, engine_scan},
    shared::row_error,
    sum,
};
use crate::{
    draft::amount,
    proposals::{LAST, parse_session},
};

/// See the module's text.
pub struct StateView {
    rows: Arc<dyn KvRead>,
    notes: Notes,
    known: Known,
}

impl StateView {
    /// What an engine's view has.
    ///
    /// # Errors
    /// The engine's.
    pub fn new(rows: Arc<dyn KvRead>) -> Result<Self, KvError> {
        let notes = Notes::load(&*rows)?;
        let known = Known::load(&*rows)?;
        Ok(Self { rows, notes, known })
    }

    /// The exact version vector of the rows.
    pub fn vector(&self) -> &VersionVector {
        &self.known.vector
    }

    /// The view itself.
    pub fn rows(&self) -> &dyn KvRead {
        &*self.rows
    }

    /// A handle of the view that can outlive this one.
    pub fn shared_rows(&self) -> Arc<dyn KvRead> {
        self.rows.clone()
    }

    /// Whether all rows can be read, and match their checksum. Reads everything.
    pub fn is_intact(&self) -> bool {
        self.verify(&Table::ALL, |_| Ok::<_, KvError>(())).is_ok()
    }

    /// Reads every row of some tables, [`Table::Rows`] among them, and compares the checksum. Blocks, long.
    ///
    /// # Errors
    /// The engine's, those of `visit`, and [`KvError::Corrupt`] when rows are lost.
    pub fn verify<E: From<KvError>>(
        &self,
        tables: &[Table],
        mut visit: impl FnMut((Table, Bytes, Bytes)) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut found = 0_u64;
        for &table in tables {
            for_each_row(&*self.rows, table, |key, value| {
                if table == Table::Rows {
                    found = found.wrapping_add(sum::of_key(&key, &value));
                }
                visit((table, key, value))
            })?;
        }
        if found != self.notes.sum || !self.notes.are_whole() {
            let detail =
                "the rows do not match their checksum; stop the node and run `numax repair`".to_string();
            return Err(KvError::Corrupt { detail }.into());
        }
        Ok(())
    }

    /// Like [`verify`](Self::verify) for all tables, but passes each text as a fold would leave it, and a checksum that matches.
    /// A copy of these rows has the same values, and none of the characters that were deleted from plain documents.
    ///
    /// # Errors
    /// As there.
    pub fn copy_folded<E: From<KvError>>(
        &self,
        mut visit: impl FnMut((Table, Bytes, Bytes)) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut notes = self.notes.clone();
        // The key of the head of the last text that was folded. The keys of its other rows start with it.
        let mut folded_head = None::<Bytes>;
        self.verify(&Table::ALL, |(table, key, value)| {
            if table == Table::Meta && key == NOTES {
                return Ok(());
            }
            if table != Table::Rows {
                return visit((table, key, value));
            }
            for (sub, row) in self.folded_text(&key).into_iter().flatten() {
                let name = Bytes::from([&key[..], &sub[..]].concat());
                notes.sum = notes.sum.wrapping_add(sum::of_key(&name, &row));
                folded_head = Some(key.clone());
                visit((table, name, row))?;
            }
            if folded_head.as_ref().is_some_and(|head| key.starts_with(head)) {
                notes.sum = notes.sum.wrapping_sub(sum::of_key(&key, &value));
                return Ok(());
            }
            visit((table, key, value))
        })?;
        visit((Table::Meta, Bytes::from_static(NOTES), notes.encode()))
    }

    /// The folded rows of the text whose head has this key. A damaged text is left as it is, so that it does not prevent a backup.
    fn folded_text(&self, row: &[u8]) -> Option<Vec<(Bytes, Bytes)>> {
        if row.first() != Some(&Kind::Doc.number()) {
            return None;
        }
        let name = [&[Table::Rows as u8], row].concat();
        let (kind, key, _) = name::parse(&name).filter(|(_, _, sub)| *sub == HEAD)?;
        text::folded_rows(&self.value(kind, &key)).ok()?
    }

    /// Like [`verify`](Self::verify) for [`Table::Rows`], but passes each row's family, key and subkey.
    ///
    /// # Errors
    /// As there.
    pub fn verify_rows<E: From<KvError>>(
        &self,
        mut visit: impl FnMut(Kind, &Key, &[u8], &Bytes) -> Result<(), E>,
    ) -> Result<(), E> {
        self.verify(&[Table::Rows], |(table, key, row)| {
            let name = [&[table as u8], &key[..]].concat();
            name::parse(&name).map_or(Ok(()), |(kind, key, sub)| visit(kind, &key, sub, &row))
        })
    }

    /// Whether they replaced a datastore's rows, and it was not opened since: then its log restarts.
    pub fn is_handed_over(&self) -> bool {
        self.notes.node.is_none() && self.notes.position > 0
    }

    /// The log position that the rows include.
    pub fn position(&self) -> u64 {
        self.notes.position
    }

    /// The node's clock when it had these rows. A batch can be later only if it came by a state transfer, or if its writer's
    /// clock was too far ahead to be adopted.
    pub fn clock(&self) -> numax_crdt::Hlc {
        self.notes.clock
    }

    /// Whether some batches in the rows came by a state transfer or a migration, and not through a log.
    pub fn has_unlogged(&self) -> bool {
        !self.known.unlogged.is_empty()
    }

    /// The first key of a family behind `after` (none: of all) that begins with `prefix`.
    ///
    /// # Errors
    /// The engine's.
    pub fn next_key(&self, kind: Kind, prefix: &[u8], after: Option<&Key>) -> Result<Option<Key>, KvError> {
        let all = name::key_prefix(kind, prefix);
        let from = after.map(|key| name::past_value(&name::value_prefix(kind, key.as_bytes())));
        let range = Range { from: from.unwrap_or_else(|| all.clone().into()), to: past(&all), back: false };
        let page = engine_scan(&*self.rows, &range, 1)?;
        let Some((row, _)) = page.rows.first() else { return Ok(None) };
        let key = name::parse(row).map(|(_, key, _)| key);
        key.map(Some).ok_or_else(|| KvError::Corrupt { detail: "a row has an invalid name".to_string() })
    }

    /// The batches in the rows, and the [proposals](crate::Proposal) that a node with these rows may publish without hearing from a peer.
    ///
    /// # Errors
    /// The engine's, or a row is damaged.
    pub fn vector_with_proposals(&self) -> Result<VersionVector, KvError> {
        let mut vector = self.vector().clone();
        let mut after = None;
        while let Some(key) = self.next_key(Kind::Register, LAST.as_bytes(), after.as_ref())? {
            let last = entries::get(&self.value(Kind::Register, &key), Kind::Register, b"")
                .map_err(|error| KvError::Corrupt { detail: error.to_string() })?;
            let session = key.as_str().and_then(|key| parse_session(key.strip_prefix(LAST)?));
            if let Some((session, last)) = session.zip(last) {
                vector.set_max(session, amount(&last));
            }
            after = Some(key);
        }
        Ok(vector)
    }

    /// The number of keys and the bytes of rows of each family, in the order of [`Kind::ALL`] and then [`Kind::EXTENDED`]. Reads
    /// every row.
    ///
    /// # Errors
    /// The engine's.
    pub fn sizes(&self) -> Result<[(u64, u64); Kind::ALL.len() + Kind::EXTENDED.len()], KvError> {
        let mut sizes = [(0, 0); Kind::ALL.len() + Kind::EXTENDED.len()];
        let mut previous = None;
        for_each_row(&*self.rows, Table::Rows, |row, value| {
            let name = [&[Table::Rows as u8], &row[..]].concat();
            if let Some((kind, key, _)) = name::parse(&name)
                && let Some(index) =
                    Kind::ALL.iter().chain(&Kind::EXTENDED).position(|family| *family == kind.public())
            {
                let current = Some((kind, key));
                sizes[index].0 += u64::from(previous != current && kind == kind.public());
                sizes[index].1 += (row.len() + value.len()) as u64;
                previous = current;
            }
            Ok::<_, KvError>(())
        })?;
        Ok(sizes)
    }

    /// The rows of one value.
    pub fn value(&self, kind: Kind, key: &Key) -> Value<'_> {
        Value { view: self, name: NameBuffer::new(kind, key) }
    }
}

/// The rows of one value, for a family to read.
pub struct Value<'a> {
    view: &'a StateView,
    name: NameBuffer,
}

impl Rows for Value<'_> {
    fn get(&self, sub: &[u8]) -> Result<Option<Bytes>, RowError> {
        self.name.with(sub, |row| engine_get(&*self.view.rows, row)).map_err(|error| row_error(&error))
    }

    fn origin(&self, number: u32) -> Result<Origin, RowError> {
        self.view.known.origins.origin(number).ok_or(RowError::UnknownOrigin(number))
    }
}

impl RowsInOrder for Value<'_> {
    fn scan(&self, range: &Range, limit: usize) -> Result<Vec<(Bytes, Bytes)>, RowError> {
        let prefix = self.name.with(b"", Bytes::copy_from_slice);
        let page = engine_scan(&*self.view.rows, &range.within(&prefix), limit);
        let rows = page.map_err(|error| row_error(&error))?.rows;
        Ok(rows.into_iter().map(|(row, value)| (row.slice(prefix.len()..), value)).collect())
    }
}
