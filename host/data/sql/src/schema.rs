//! The SQL that creates and updates the tables of one declaration.
//!
//! Every statement takes the key columns as its first parameters, and then the other cells in their order.

use numax_policy::tables::{ColumnType, Source, Table};

/// The internal tables. A declared name cannot start with an underscore.
pub(crate) const INTERNAL: &str = "
    CREATE TABLE _state (one INTEGER PRIMARY KEY, declaration TEXT, generation INTEGER, vector BLOB);
    CREATE TABLE _misfits (number INTEGER, id BLOB, entry BLOB, count INTEGER, PRIMARY KEY (number, id, entry)) WITHOUT ROWID;";

/// Raise this whenever the same rows would give another file. Existing files are then rebuilt.
const LAYOUT_VERSION: u32 = 3;

/// A text that differs whenever the files of two declarations would differ.
pub(crate) fn declaration(tables: &[Table]) -> String {
    let lines = tables.iter().map(|table| format!("{} = {table}\n", table.name));
    // FTS5 deletes a row by splitting its text again, so a file needs the Unicode data that it was built with.
    let unicode = [char::UNICODE_VERSION, unicode_normalization::UNICODE_VERSION];
    format!("layout {LAYOUT_VERSION}, Unicode {unicode:?}\n{}", String::from_iter(lines))
}

/// The columns that identify a row.
pub(crate) fn key_columns(table: &Table) -> &'static [&'static str] {
    match table.source {
        Source::Fields | Source::Sets => table.source.built_in_columns(),
        _ => &["id"],
    }
}

/// The names of a declared table and of its `each` tables.
pub(crate) fn ordinary_tables(table: &Table) -> impl Iterator<Item = String> {
    std::iter::once(table.name.clone()).chain(table.each.iter().map(|column| table.each_table(column)))
}

pub(crate) fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// How many statements a connection needs to update these tables.
pub(crate) fn statement_count(tables: &[Table]) -> usize {
    tables.iter().map(|table| 6 + 2 * table.each.len()).sum()
}

/// The statements for one declared table.
pub(crate) struct Statements {
    pub create: String,
    /// Returns the rowid, and for each cell whether it is unchanged.
    pub find: String,
    pub insert: String,
    pub update: String,
    pub delete: String,
    pub each: Vec<Each>,
    pub search: Option<Search>,
}

/// The statements for an `each` table.
pub(crate) struct Each {
    /// The index of the cell with the array.
    pub cell: usize,
    /// Takes the key and one element.
    pub insert: String,
    pub delete: String,
}

/// The statements for a `search` table. It stores only its index, and reads the text from the declared table.
pub(crate) struct Search {
    /// The indexes of the indexed cells.
    pub cells: Vec<usize>,
    /// Takes the rowid and the indexed cells.
    pub insert: String,
    /// Takes the rowid. The declared table must still hold the old row.
    pub delete: String,
}

impl Statements {
    pub(crate) fn new(table: &Table) -> Self {
        let name = quote(&table.name);
        let keys = key_columns(table);
        let cells: Vec<(&str, &str)> = match table.source {
            Source::Counters | Source::PnCounters => vec![("value", "INTEGER")],
            _ => table.columns.iter().map(|column| (&*column.name, affinity(column.ty))).collect(),
        };
        let cell_index = |column: &String| cells.iter().position(|(name, _)| name == column);
        let key_list = join(keys.iter().map(|key| quote(key)));
        let key_definitions = join(keys.iter().map(|key| format!("{} TEXT NOT NULL", quote(key))));
        let matches = keys.iter().zip(1..).map(|(key, n)| format!("{} = ?{n}", quote(key)));
        let matches = Vec::from_iter(matches).join(" AND ");
        let numbered = || cells.iter().map(|(name, _)| quote(name)).zip(keys.len() + 1..);

        // Small rows are stored in their primary key, which saves an index. FTS5 needs a rowid.
        let has_rowid = table.source.has_declared_columns();
        let definitions = String::from_iter(cells.iter().map(|(name, ty)| format!(", {} {ty}", quote(name))));
        let options = if has_rowid { "" } else { "WITHOUT ROWID" };
        let mut create = format!(
            "CREATE TABLE {name} ({key_definitions}{definitions}, PRIMARY KEY ({key_list})) {options};"
        );
        for columns in &table.indexes {
            create += &create_index(&table.name, columns);
        }

        let mut each = Vec::new();
        for (column, cell) in table.each.iter().filter_map(|column| Some((column, cell_index(column)?))) {
            let each_table = table.each_table(column);
            let name = quote(&each_table);
            create += &format!(
                "CREATE TABLE {name} ({key_definitions}, value NOT NULL, PRIMARY KEY ({key_list}, value)) WITHOUT ROWID;"
            );
            create += &create_index(&each_table, &["value".to_string()]);
            each.push(Each {
                cell,
                insert: format!("INSERT OR IGNORE INTO {name} VALUES ({})", placeholders(keys.len() + 1)),
                delete: format!("DELETE FROM {name} WHERE {matches}"),
            });
        }

        let search = table.search_table().map(|search_table| {
            let search_name = quote(&search_table);
            let unindexed = join(keys.iter().map(|key| format!("{} UNINDEXED", quote(key))));
            let indexed = join(table.search.iter().map(|column| quote(column)));
            create += &format!("CREATE VIRTUAL TABLE {search_name} USING fts5({unindexed}, {indexed}, content={name}, content_rowid='_rowid_', tokenize=numax);");
            Search {
                cells: table.search.iter().filter_map(cell_index).collect(),
                insert: format!("INSERT INTO {search_name} (_rowid_, {indexed}) VALUES ({})", placeholders(table.search.len() + 1)),
                delete: format!("DELETE FROM {search_name} WHERE _rowid_ = ?"),
            }
        });

        let rowid = if has_rowid { "_rowid_" } else { "0" };
        let comparisons = String::from_iter(numbered().map(|(name, n)| format!(", {name} IS ?{n}")));
        let assignments = join(numbered().map(|(name, n)| format!("{name} = ?{n}")));
        Self {
            create,
            find: format!("SELECT {rowid}{comparisons} FROM {name} WHERE {matches}"),
            insert: format!("INSERT INTO {name} VALUES ({})", placeholders(keys.len() + cells.len())),
            update: format!("UPDATE {name} SET {assignments} WHERE {matches}"),
            delete: format!("DELETE FROM {name} WHERE {matches}"),
            each,
            search,
        }
    }
}

fn affinity(ty: ColumnType) -> &'static str {
    match ty {
        ColumnType::Text | ColumnType::Json => "TEXT",
        ColumnType::Integer => "INTEGER",
        ColumnType::Real => "REAL",
        ColumnType::Blob => "BLOB",
    }
}

/// The index's name appears in query plans, and cannot be the name of a declared table.
fn create_index(table: &str, columns: &[String]) -> String {
    let name = quote(&format!("{table}({})", columns.join(",")));
    let columns = join(columns.iter().map(|column| quote(column)));
    format!("CREATE INDEX IF NOT EXISTS {name} ON {} ({columns});", quote(table))
}

fn placeholders(count: usize) -> String {
    vec!["?"; count].join(", ")
}

fn join(items: impl Iterator<Item = String>) -> String {
    Vec::from_iter(items).join(", ")
}
