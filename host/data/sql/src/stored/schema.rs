//! What the host knows about the tables of a database.

use bytes::Bytes;
use numax_crdt::Key;
use numax_policy::{
    KeyPattern, database,
    tables::{Column, ColumnType, Source, Table},
};

use super::format::{self, PRESENCE};
use crate::{error::Error, query::Value};

/// The values of a table's key columns, followed by those of its other stored columns.
pub(crate) type Row = Vec<Value>;

/// A compiled `[database]`.
#[derive(Debug)]
pub(crate) struct Schema {
    pub declaration: database::Database,
    /// The CREATE statements of the tables, in the order of `tables`, and then those of all other objects.
    pub definitions: Vec<String>,
    pub tables: Vec<StoredTable>,
    pub views: Vec<String>,
    pub references: Vec<Reference>,
}

#[derive(Debug)]
pub(crate) struct StoredTable {
    pub name: String,
    /// What the keys of its maps begin with.
    pub prefix: String,
    /// The key columns, and then the others. Generated columns are left out.
    pub columns: Vec<StoredColumn>,
    pub key_length: usize,
    /// Whether the key is an INTEGER PRIMARY KEY, whose values SQLite generates.
    pub has_id: bool,
    /// Whether two rows with different keys can conflict.
    pub has_unique: bool,
    pub has_triggers: bool,
    /// Whether its inserts and deletes merge.
    pub merges: bool,
    /// The columns of its full-text table, as indexes into `columns`.
    pub search: Vec<usize>,
}

#[derive(Debug)]
pub(crate) struct StoredColumn {
    pub name: String,
    /// The field of the map that holds it.
    pub field: String,
    /// The value of a row that lacks the field: the default if that is constant, and otherwise NULL.
    pub missing: Value,
    pub is_required: bool,
    /// Whether its updates merge.
    pub merges: bool,
}

/// A foreign key. Tables and columns are named by their indexes.
#[derive(Debug)]
pub(crate) struct Reference {
    pub child: usize,
    pub columns: Vec<usize>,
    pub parent: usize,
    pub targets: Vec<usize>,
    /// The collation of each target.
    pub collations: Vec<String>,
    pub cascades: bool,
    /// Whether an index of the schema begins with its first column.
    pub has_index: bool,
}

impl Schema {
    pub(crate) fn table(&self, name: &str) -> Option<usize> {
        self.tables.iter().position(|table| table.name.eq_ignore_ascii_case(name))
    }
}

impl StoredTable {
    pub(crate) fn column(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name))
    }

    pub(crate) fn key(&self) -> &[StoredColumn] {
        &self.columns[..self.key_length]
    }

    /// The columns that are stored in fields.
    pub(crate) fn fields(&self) -> &[StoredColumn] {
        &self.columns[self.key_length..]
    }

    pub(crate) fn search_table(&self) -> Option<String> {
        (!self.search.is_empty()).then(|| format!("{}_search", self.name))
    }

    /// The map of the row with this encoded key.
    pub(crate) fn map(&self, key: &str) -> Result<Key, Error> {
        Key::new(format!("{}{key}", self.prefix))
            .map_err(|error| Error::Invalid(format!("a primary key of {} is too long: {error}", self.name)))
    }

    /// A declaration that covers this table's maps, so that they are followed like those of `[tables]`.
    pub(crate) fn source(&self) -> Table {
        let fields = [PRESENCE].into_iter().chain(self.fields().iter().map(|column| &*column.field));
        Table {
            name: self.name.clone(),
            source: Source::Maps,
            keys: KeyPattern::below(&self.prefix),
            columns: fields.map(|name| Column { name: name.to_owned(), ty: ColumnType::Blob }).collect(),
            indexes: Vec::new(),
            each: Vec::new(),
            search: Vec::new(),
        }
    }

    /// Decodes a row from its key and from the fields that follow the presence in [`StoredTable::source`].
    pub(crate) fn decode(&self, key: &str, fields: &[Option<Bytes>]) -> Option<Row> {
        let mut row = format::decode_key(key).filter(|key| key.len() == self.key_length)?;
        for (column, field) in self.fields().iter().zip(fields) {
            row.push(match field {
                Some(cell) => format::decode_cell(cell)?,
                None => column.missing.clone(),
            });
        }
        Some(row)
    }
}
