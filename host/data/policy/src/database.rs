//! `[database]`: a SQLite schema whose tables the module reads and writes.
//!
//! A project's policy names a schema file. Loading the policy appends that file's text as the section `[inlined]`, so that the built,
//! signed and deployed policy is one file. This crate does not parse SQL.

use std::ops::Range;
use std::path::Path;

use toml::de::DeTable;

use crate::pattern::KeyPattern;
use crate::tables::{MAX_COLUMNS, check_name};
use crate::text::quote;
use crate::toml_reader::{Section, Value};
use crate::toml_report::{Issue, TomlError};

/// What the keys of all databases begin with.
pub const PREFIX: &str = numax_crdt::limits::DATABASE_PREFIX;

/// Entries of `merge`, of `renamed` and of `search`.
pub(crate) const MAX_ENTRIES: usize = 1000;

/// Bytes of a schema. Its policy must stay within the limit for policies.
const MAX_SCHEMA: u64 = 512 << 10;

/// The section that holds the text of the schema file.
pub(crate) const INLINED: &str = "inlined";

/// The section `[database]`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Database {
    /// Modules that declare the same name share the rows.
    pub name: String,
    /// The schema file, as the policy names it.
    pub file: String,
    /// The text of that file.
    pub schema: String,
    /// The tables, and the columns as `TABLE.COLUMN`, that take writes without a majority.
    pub merge: Vec<String>,
    /// Each renamed column as `TABLE.COLUMN`, with the name under which its values are stored.
    pub renamed: Vec<(String, String)>,
    /// Each table that has a full-text table, with its indexed columns.
    pub search: Vec<(String, Vec<String>)>,
}

impl Database {
    /// The key of the map that holds the database's counters for ids.
    #[must_use]
    pub fn counters_key(&self) -> String {
        format!("{PREFIX}{}", self.name)
    }

    /// The keys of the maps that hold its rows.
    #[must_use]
    pub fn row_keys(&self) -> KeyPattern {
        KeyPattern::below(&format!("{PREFIX}{}:", self.name))
    }

    /// Whether a map belongs to the database.
    #[must_use]
    pub fn owns(&self, key: &str) -> bool {
        let rest = key.strip_prefix(PREFIX).and_then(|rest| rest.strip_prefix(&self.name));
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(':'))
    }
}

pub(crate) fn read(value: &Value<'_>, root: &Section<'_>) -> Option<Database> {
    let section = value.section(&["name", "schema", "merge", "renamed", "search"])?;
    let name_value = section.require("name", "the name under which the rows are stored, such as \"shop\"")?;
    let name = name_value.string().filter(|name| check_name("database", name, &name_value))?;
    let file_value =
        section.require("schema", "the file with the CREATE statements, such as \"schema.sql\"")?;
    let file = file_value.string()?;
    let inlined = root.get(INLINED).and_then(|value| value.section(&["schema"])?.get("schema"));
    let Some(schema) = inlined.and_then(|value| value.string()) else {
        let help = "use the policy that `numax build` puts beside the component";
        file_value.report(format!("this policy does not include the text of {}", quote(&file)), Some(help));
        return None;
    };

    let strings = |value: &Value<'_>, most| value.list_up_to(most).iter().filter_map(Value::string).collect();
    let entries = |key| section.get(key).into_iter().flat_map(|value| value.entries_up_to(MAX_ENTRIES));
    let merge = section.get("merge").map(|value| strings(&value, MAX_ENTRIES)).unwrap_or_default();
    let renamed = entries("renamed").filter_map(|(column, value)| Some((column, value.string()?))).collect();
    let search = entries("search").map(|(table, value)| (table, strings(&value, MAX_COLUMNS))).collect();
    Some(Database { name, file, schema, merge, renamed, search })
}

/// Returns the text of the policy in `file`, followed by the schema that it names. Any other text is returned as it is. Blocking.
///
/// # Errors
/// If the schema file cannot be read.
pub fn inline_schema(text: &str, file: &Path) -> Result<String, TomlError> {
    let Some((name, span)) = schema_file(text) else { return Ok(text.to_owned()) };
    let schema = read_schema(&file.with_file_name(&name)).map_err(|reason| {
        let issue = Issue::new(span, format!("cannot read the schema {}: {reason}", quote(&name)))
            .help("name a file that ends in .sql, relative to the policy");
        TomlError::new(&file.display().to_string(), text, vec![issue])
    })?;
    Ok(format!("{text}\n[{INLINED}]\nschema = {}\n", quote(&schema.replace("\r\n", "\n"))))
}

fn read_schema(path: &Path) -> std::io::Result<String> {
    // Errors quote the schema, so a policy must not be able to name any file.
    if path.canonicalize()?.extension().is_none_or(|end| !end.eq_ignore_ascii_case("sql")) {
        return Err(std::io::Error::other("it is not a .sql file"));
    }
    let bytes = numax_os::files::read_regular(path, MAX_SCHEMA)?;
    Ok(numax_text::decode(&bytes).strict()?)
}

/// The value of `database.schema`, unless the policy has its text already. The parser reports any mistake later.
fn schema_file(text: &str) -> Option<(String, Range<usize>)> {
    let root = DeTable::parse(text).ok()?.into_inner();
    let name = root.get("database")?.get_ref().as_table()?.get("schema")?;
    let file = name.get_ref().as_str().filter(|_| root.get(INLINED).is_none())?;
    Some((file.to_owned(), name.span()))
}
