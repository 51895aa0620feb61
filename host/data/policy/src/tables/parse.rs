//! Reads `[tables]`, and checks its names and grants.

use std::collections::BTreeMap;

use super::{Column, ColumnType, Source, Table};
use crate::capability::Capability;
use crate::denial;
use crate::parse::pattern;
use crate::pattern::KeyPattern;
use crate::policy::Policy;
use crate::text::{quote, suggest};
use crate::toml_reader::{Section, Value};

/// Tables of one module. Each change of a value is compared with all of them.
pub(crate) const MAX_TABLES: usize = 64;

/// Declared columns of one table.
pub(crate) const MAX_COLUMNS: usize = 64;

/// Indexes of one table. Each write to the table updates all of them.
pub(crate) const MAX_INDEXES: usize = 16;

/// Bytes of the name of a table or column.
pub(crate) const MAX_NAME: usize = 63;

/// Suffixes of the tables in which FTS5 stores a full-text table.
const FTS_SUFFIXES: [&str; 5] = ["data", "idx", "content", "docsize", "config"];

/// Prefixes of SQLite's own tables.
const SQLITE_PREFIXES: [&str; 2] = ["sqlite_", "pragma_"];

/// SQLite's table-valued functions, which a table of the same name would hide.
const SQLITE_FUNCTIONS: [&str; 4] = ["json_each", "json_tree", "jsonb_each", "jsonb_tree"];

/// SQLite's names for the number of a row.
const ROWID_NAMES: [&str; 2] = ["rowid", "oid"];

/// Reads all tables, sorted by name. `policy` already has its grants.
pub(crate) fn read(value: &Value<'_>, policy: &Policy) -> Vec<Table> {
    let mut taken = TableNames::default();
    let entries = value.entries_up_to(MAX_TABLES);
    let mut tables = Vec::from_iter(entries.iter().filter_map(|(name, value)| {
        let table = table(name, value, policy)?;
        taken.add(&table, value);
        Some(table)
    }));
    tables.sort_by(|a, b| a.name.cmp(&b.name));
    tables
}

fn table(name: &str, value: &Value<'_>, policy: &Policy) -> Option<Table> {
    if !check_name("table", name, value) {
        return None;
    }
    let known = [&Source::ALL.map(Source::name)[..], &["columns", "indexes", "each", "search"]].concat();
    let section = value.section(&known)?;
    let (source, keys) = source(&section, value, policy)?;
    let columns = section.get("columns").map(|value| columns(&value, source)).unwrap_or_default();

    let names_of = |types: &[ColumnType]| {
        Vec::from_iter(columns.iter().filter(|column| types.contains(&column.ty)).map(|c| c.name.as_str()))
    };
    let all = [source.built_in_columns(), &names_of(&ColumnType::ALL)].concat();
    let indexes = section.get("indexes").map(|value| indexes(&value, &all)).unwrap_or_default();
    let each = section
        .get("each")
        .map(|value| column_list(&value, &names_of(&[ColumnType::Json]), "a json column"))
        .unwrap_or_default();
    let search = section
        .get("search")
        .map(|value| search(&value, name, &names_of(&[ColumnType::Text, ColumnType::Json])))
        .unwrap_or_default();
    Some(Table { name: name.to_owned(), source, keys, columns, indexes, each, search })
}

/// Reports a name that is not a plain identifier.
pub(crate) fn check_name(what: &str, name: &str, place: &Value<'_>) -> bool {
    let is_valid = name.len() <= MAX_NAME
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !is_valid {
        let help =
            format!("use up to {MAX_NAME} ASCII letters, digits and underscores, and start with a letter");
        place.report(format!("{} is not a valid {what} name", quote(name)), Some(&help));
    }
    is_valid
}

fn source(section: &Section<'_>, table: &Value<'_>, policy: &Policy) -> Option<(Source, KeyPattern)> {
    let mut given = Source::ALL.into_iter().filter_map(|source| Some((source, section.get(source.name())?)));
    let Some((source, value)) = given.next() else {
        let sources = Source::ALL.map(Source::name).join(", ");
        let help = format!("add a line such as `maps = \"article:*\"`; the sources are {sources}");
        table.report(format!("`{}` has no source", table.name()), Some(&help));
        return None;
    };
    for (_, second) in given {
        let message = format!("`{}` and `{}` are both set", value.name(), second.name());
        second.report(message, Some("a table has one source; declare a second table and join them"));
    }
    let keys = pattern(&value)?;
    let access = policy.access(source.kind());
    if !(access.read.cover(&keys) && access.can_read_some(&keys)) {
        let keys = keys.to_string();
        let line = denial::line(Capability::Read(source.kind().into()), &keys);
        let message =
            format!("`{}` needs read access to the {} {}", table.name(), source.kind(), quote(&keys));
        value.report(message, Some(&format!("add this under [capabilities]: {line}")));
    }
    Some((source, keys))
}

fn columns(value: &Value<'_>, source: Source) -> Vec<Column> {
    let built_in = source.built_in_columns();
    if !source.has_declared_columns() {
        let help = format!("remove it; the table has the columns {}", built_in.join(" and "));
        value.report(format!("a table of {} cannot declare columns", source.name()), Some(&help));
        return Vec::new();
    }
    let mut columns = Vec::<Column>::new();
    for (name, value) in value.entries_up_to(MAX_COLUMNS) {
        if !check_name("column", &name, &value) {
            continue;
        }
        if let Some(other) = built_in.iter().chain(&ROWID_NAMES).find(|it| it.eq_ignore_ascii_case(&name)) {
            let message = format!("`{}` collides with the built-in column `{other}`", value.name());
            value.report(message, Some("remove the column, or store the value under another name"));
        } else if let Some(other) = columns.iter().find(|other| other.name.eq_ignore_ascii_case(&name)) {
            let message = format!("`{}` collides with the column `{}`", value.name(), other.name);
            value.report(message, Some("SQL ignores the case of names; rename one of them"));
        } else if let Some(ty) = value.one_of(&ColumnType::ALL.map(|ty| (ty.name(), ty))) {
            columns.push(Column { name, ty });
        }
    }
    columns
}

fn indexes(value: &Value<'_>, columns: &[&str]) -> Vec<Vec<String>> {
    let mut indexes = Vec::new();
    for entry in value.list_up_to(MAX_INDEXES) {
        if entry.is_string() || entry.is_empty_list() {
            let help = "write each index as a list, such as indexes = [[\"author\", \"created\"]]";
            entry.report(format!("`{}` must be a list of one or more columns", entry.name()), Some(help));
            continue;
        }
        let index = column_list(&entry, columns, "a column");
        if !index.is_empty() && indexes.contains(&index) {
            entry.report(format!("`{}` repeats an earlier index", entry.name()), Some("remove it"));
        }
        indexes.push(index);
    }
    indexes
}

fn search(value: &Value<'_>, table: &str, columns: &[&str]) -> Vec<String> {
    let search = column_list(value, columns, "a declared text or json column");
    // FTS5 adds two hidden columns: `rank`, and one with the name of its table.
    let hidden = ["rank".to_owned(), format!("{table}_search")];
    for name in search.iter().filter(|name| hidden.iter().any(|it| it.eq_ignore_ascii_case(name))) {
        let help = "a full-text table has a built-in column of that name; rename the column";
        value.report(format!("`{}` cannot include `{name}`", value.name()), Some(help));
    }
    search
}

/// Reads a list of distinct names out of `allowed`. `what` describes those in an error.
fn column_list(value: &Value<'_>, allowed: &[&str], what: &str) -> Vec<String> {
    let mut names = Vec::new();
    for entry in value.list_up_to(MAX_COLUMNS) {
        let Some(name) = entry.string() else { continue };
        if !allowed.contains(&name.as_str()) {
            let help = match suggest(&name, allowed) {
                Some(near) => format!("did you mean {}?", quote(near)),
                None if allowed.is_empty() => "declare it under `columns`".to_owned(),
                None => format!("choose from: {}", allowed.join(", ")),
            };
            entry.report(format!("{} is not {what} of this table", quote(&name)), Some(&help));
        } else if names.contains(&name) {
            entry.report(format!("`{}` lists {} twice", value.name(), quote(&name)), Some("remove one"));
        } else {
            names.push(name);
        }
    }
    names
}

/// The names of all SQL tables so far, in lower case. Each has the policy key that creates it.
#[derive(Default)]
struct TableNames(BTreeMap<String, String>);

impl TableNames {
    /// Adds a table and those derived from it, and reports the first name that is taken.
    fn add(&mut self, table: &Table, place: &Value<'_>) {
        let key = |suffix: &str| format!("{}{suffix}", place.name());
        let mut names = vec![(table.name.clone(), key(""))];
        names.extend(table.each.iter().map(|column| (table.each_table(column), key(".each"))));
        if let Some(search) = table.search_table() {
            let storage = FTS_SUFFIXES.map(|suffix| format!("{search}_{suffix}"));
            names.extend([search].into_iter().chain(storage).map(|name| (name, key(".search"))));
        }
        for (name, key) in names {
            let lower = name.to_ascii_lowercase();
            let is_reserved = SQLITE_PREFIXES.iter().any(|prefix| lower.starts_with(prefix))
                || SQLITE_FUNCTIONS.contains(&lower.as_str());
            let message = if is_reserved {
                format!("`{key}` creates the table `{name}`, but SQLite reserves that name")
            } else if let Some(other) = self.0.insert(lower, key.clone()) {
                format!("`{key}` and `{other}` both create the table `{name}`")
            } else {
                continue;
            };
            return place.report(message, Some("rename the table or the column"));
        }
    }
}
