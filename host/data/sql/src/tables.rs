//! The tables in one file.

use std::sync::Arc;

use numax_policy::tables::Table;

use crate::{
    schema,
    stored::{cache, schema::Schema},
};

#[derive(Debug, Clone, Default)]
pub(crate) struct Tables {
    /// Those of `[tables]`, followed by those of `schema`.
    pub all: Vec<Table>,
    pub schema: Option<Arc<Schema>>,
}

impl Tables {
    /// Those of `[tables]`.
    pub(crate) fn declared(&self) -> &[Table] {
        &self.all[..self.all.len() - self.schema.as_ref().map_or(0, |schema| schema.tables.len())]
    }

    /// A table's index in the schema, if it is one of `[database]`.
    pub(crate) fn stored(&self, table: usize) -> Option<usize> {
        table.checked_sub(self.declared().len())
    }

    /// The name of each table's full-text table.
    pub(crate) fn searches(&self) -> impl Iterator<Item = Option<String>> {
        let stored = self.schema.iter().flat_map(|schema| &schema.tables).map(|table| table.search_table());
        self.declared().iter().map(Table::search_table).chain(stored)
    }

    /// The statements that create them.
    pub(crate) fn create(&self) -> impl Iterator<Item = String> {
        let declared = self.declared().iter().map(|table| schema::Statements::new(table).create);
        declared.chain(self.schema.iter().flat_map(|schema| cache::create(schema)))
    }

    /// A text that differs whenever the files would differ.
    pub(crate) fn declaration(&self) -> String {
        let stored = self.schema.as_ref().map(|it| format!("{:?}\n{:?}\n", cache::create(it), it.tables));
        schema::declaration(self.declared()) + &stored.unwrap_or_default()
    }
}
