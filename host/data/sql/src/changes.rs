//! The rows of tables that have to be read again.

use std::collections::BTreeSet;

use bytes::Bytes;
use numax_crdt::{Batch, Key, Kind, RowName};
use numax_policy::tables::{Source, Table};
use numax_replica::Applied;

use crate::error::Fault;

/// The memory that a row's name takes beside its bytes, about.
const OVERHEAD: usize = 160;

/// One row of a declared table.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RowId {
    /// The index of the table.
    pub table: usize,
    pub key: Key,
    /// The field or element, if the table has a row for each. Empty otherwise.
    pub entry: Bytes,
}

impl RowId {
    /// About how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        OVERHEAD + self.key.as_bytes().len() + self.entry.len()
    }
}

/// The tables that cover a value.
pub(crate) fn tables_of(tables: &[Table], kind: Kind, key: &[u8]) -> impl Iterator<Item = usize> {
    let covers = move |table: &Table| table.source.kind() == kind && table.id_of(key).is_some();
    tables.iter().enumerate().filter(move |(_, table)| covers(table)).map(|(index, _)| index)
}

pub(crate) fn has_row_per_entry(table: &Table) -> bool {
    matches!(table.source, Source::Fields | Source::Sets)
}

/// A set of rows. A row that changes many times is read once.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    rows: BTreeSet<RowId>,
    bytes: usize,
}

impl Changes {
    pub(crate) fn add_notice(&mut self, tables: &[Table], notice: &Applied) -> Result<(), Fault> {
        for change in &notice.changes {
            for table in tables_of(tables, change.kind, change.key.as_bytes()) {
                if !has_row_per_entry(&tables[table]) {
                    self.add(table, &change.key, b"");
                } else if change.entries.is_empty() {
                    // The notice omits the entries if there are many. The batch names all of them.
                    self.add_batch(tables, &Batch::decode(notice.bytes.clone())?);
                    return Ok(());
                } else {
                    change.entries.iter().for_each(|entry| self.add(table, &change.key, entry));
                }
            }
        }
        Ok(())
    }

    pub(crate) fn add_batch(&mut self, tables: &[Table], batch: &Batch) {
        for op in &batch.ops {
            let row = match &op.row {
                RowName::Named(name) => &name[..],
                RowName::Own => b"",
            };
            self.add_row(tables, op.kind, &op.key, row);
        }
    }

    /// Adds the rows of tables that one row of a value belongs to.
    pub(crate) fn add_row(&mut self, tables: &[Table], kind: Kind, key: &Key, row: &[u8]) {
        for table in tables_of(tables, kind, key.as_bytes()) {
            self.add(table, key, if has_row_per_entry(&tables[table]) { row } else { b"" });
        }
    }

    /// Copies the names, because each would keep its whole batch in memory.
    fn add(&mut self, table: usize, key: &Key, entry: &[u8]) {
        self.insert(RowId { table, key: key.detached(), entry: Bytes::copy_from_slice(entry) });
    }

    pub(crate) fn insert(&mut self, row: RowId) {
        let bytes = row.bytes();
        if self.rows.insert(row) {
            self.bytes += bytes;
        }
    }

    /// Moves all rows of `other` into this set.
    pub(crate) fn append(&mut self, other: &mut Self) {
        while let Some(row) = other.pop() {
            self.insert(row);
        }
    }

    pub(crate) fn contains(&self, row: &RowId) -> bool {
        self.rows.contains(row)
    }

    pub(crate) fn pop(&mut self) -> Option<RowId> {
        self.rows.pop_first().inspect(|row| self.bytes -= row.bytes())
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// About how much memory the set takes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}
