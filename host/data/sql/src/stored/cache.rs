//! The SQL that creates and updates a database's tables in the cache file.

use super::{
    notes,
    schema::{Reference, Schema, StoredTable},
    tokens,
};
use crate::schema::quote;

/// The rows that break a rule. `waits_for` is a hash of an orphan's foreign key, and `content` has the row's cells.
const SET_ASIDE: &str = "
    CREATE TABLE _nx_aside (
        number INTEGER, key TEXT, kind TEXT, reason TEXT, id INTEGER, waits_for INTEGER, content BLOB, PRIMARY KEY (number, key)
    );
    CREATE INDEX _nx_aside_ids ON _nx_aside (number, id);
    CREATE INDEX _nx_aside_orphans ON _nx_aside (waits_for);
    CREATE INDEX _nx_aside_kinds ON _nx_aside (kind)";

/// The statements that create the tables in a new cache file.
pub(crate) fn create(schema: &Schema) -> Vec<String> {
    let mut statements = vec![SET_ASIDE.to_owned()];
    for (index, definition) in schema.definitions.iter().enumerate() {
        statements.push(match schema.tables.get(index) {
            Some(table) if table.has_id => tokens::with_autoincrement(definition),
            _ => definition.clone(),
        });
    }
    for (index, table) in schema.tables.iter().enumerate() {
        if table.has_unique {
            statements.push(notes::create_index(index, table));
        }
        if let Some(search) = create_search(table) {
            statements.push(search);
            statements
                .push(format!("CREATE TABLE _nx_search_{index} (id INTEGER PRIMARY KEY, key TEXT UNIQUE)"));
        }
    }
    // Without an index on a foreign key, each delete of a parent would scan the children.
    for (number, reference) in schema.references.iter().enumerate().filter(|(_, it)| !it.has_index) {
        let child = &schema.tables[reference.child];
        let columns = join(collated(child, reference), ", ");
        statements.push(format!("CREATE INDEX _nx_children_{number} ON {} ({columns})", quote(&child.name)));
    }
    statements
}

/// How many statements a connection needs to update these tables.
pub(crate) fn statement_count(schema: &Schema) -> usize {
    16 + 8 * schema.tables.len() + 2 * schema.references.len()
}

pub(crate) fn create_search(table: &StoredTable) -> Option<String> {
    let key = join(table.key().iter().map(|column| format!("{} UNINDEXED", quote(&column.name))), ", ");
    let texts = names(table, table.search.iter().copied());
    let name = quote(&table.search_table()?);
    Some(format!("CREATE VIRTUAL TABLE {name} USING fts5({key}, {texts}, tokenize=numax)"))
}

/// The statements for one table. Each takes a key or a whole row.
pub(super) struct TableStatements {
    /// Returns the row.
    pub find: String,
    /// Returns the key as the table has stored it.
    pub insert: String,
    /// Inserts a row, or else returns one that it conflicts with.
    pub find_rival: String,
    pub delete: String,
    pub search: Option<SearchStatements>,
}

pub(super) struct SearchStatements {
    /// These two take an encoded key, and return its id in the full-text table.
    pub add_key: String,
    pub remove_key: String,
    /// Takes the id, the key columns and the indexed columns.
    pub insert: String,
    pub delete: String,
}

impl TableStatements {
    pub(super) fn new(index: usize, table: &StoredTable) -> Self {
        let name = quote(&table.name);
        let all = names(table, 0..table.columns.len());
        let key = names(table, 0..table.key_length);
        let has_key = equal(table, 0..table.key_length);
        let first = quote(&table.columns[0].name);
        let insert =
            format!("INSERT OR ABORT INTO {name} ({all}) VALUES ({})", placeholders(table.columns.len()));
        let search = table.search_table().map(|search| SearchStatements {
            add_key: format!("INSERT INTO _nx_search_{index} (key) VALUES (?) RETURNING id"),
            remove_key: format!("DELETE FROM _nx_search_{index} WHERE key = ? RETURNING id"),
            insert: format!(
                "INSERT INTO {} (_rowid_, {key}, {}) VALUES ({})",
                quote(&search),
                names(table, table.search.iter().copied()),
                placeholders(1 + table.key_length + table.search.len())
            ),
            delete: format!("DELETE FROM {} WHERE _rowid_ = ?", quote(&search)),
        });
        Self {
            find: format!("SELECT {all} FROM {name} WHERE {has_key}"),
            find_rival: format!("{insert} ON CONFLICT DO UPDATE SET {first} = {first} RETURNING {all}"),
            insert: format!("{insert} RETURNING {key}"),
            delete: format!("DELETE FROM {name} WHERE {has_key}"),
            search,
        }
    }
}

/// The statements for one foreign key.
pub(super) struct ReferenceStatements {
    /// These two take the values of the foreign key.
    pub find_parent: String,
    pub find_children: String,
    /// Returns the keys of all rows without a parent.
    pub find_orphans: String,
}

impl ReferenceStatements {
    pub(super) fn new(schema: &Schema, reference: &Reference) -> Self {
        let child = &schema.tables[reference.child];
        let parent = &schema.tables[reference.parent];
        let [child_name, parent_name] = [child, parent].map(|table| quote(&table.name));
        let key = names(child, 0..child.key_length);
        // The cast makes a column without a type compare as a number, as it does in SQLite's own check.
        let value = if parent.has_id && reference.targets == [0] { "CAST(? AS INTEGER)" } else { "?" };
        let refers = join(collated(child, reference).map(|column| format!("{column} = {value}")), " AND ");
        let pairs = || {
            let name = |table: &StoredTable, column: &usize| quote(&table.columns[*column].name);
            reference
                .columns
                .iter()
                .zip(&reference.targets)
                .map(move |(a, b)| (name(child, a), name(parent, b)))
        };
        let is_set = join(pairs().map(|(column, _)| format!("c.{column} NOT NULL")), " AND ");
        let joins = join(pairs().map(|(column, target)| format!("p.{target} = +c.{column}")), " AND ");
        Self {
            find_parent: format!(
                "SELECT 1 FROM {parent_name} WHERE {}",
                equal(parent, reference.targets.iter().copied())
            ),
            find_children: format!("SELECT {key} FROM {child_name} WHERE {refers}"),
            find_orphans: format!(
                "SELECT {key} FROM {child_name} AS c WHERE {is_set} AND NOT EXISTS (SELECT 1 FROM {parent_name} AS p WHERE {joins})"
            ),
        }
    }
}

/// The columns of a foreign key, each with the collation of its target.
fn collated<'a>(child: &'a StoredTable, reference: &'a Reference) -> impl Iterator<Item = String> {
    let columns = reference.columns.iter().zip(&reference.collations);
    columns.map(|(column, collation)| {
        format!("{} COLLATE {}", quote(&child.columns[*column].name), quote(collation))
    })
}

fn names(table: &StoredTable, columns: impl Iterator<Item = usize>) -> String {
    join(columns.map(|column| quote(&table.columns[column].name)), ", ")
}

fn equal(table: &StoredTable, columns: impl Iterator<Item = usize>) -> String {
    join(columns.map(|column| format!("{} = ?", quote(&table.columns[column].name))), " AND ")
}

fn placeholders(count: usize) -> String {
    vec!["?"; count].join(", ")
}

fn join(items: impl Iterator<Item = String>, separator: &str) -> String {
    items.collect::<Vec<_>>().join(separator)
}
