//! `[tables]`: the SQL tables that each node derives from a module's values.
//!
//! Every name in a parsed [`Table`] matches `[A-Za-z][A-Za-z0-9_]*`, and no two names of one scope differ only in case. A name
//! can still be an SQL keyword, so quote it in statements. Names that start with `_` are free for the database's own use.

mod parse;

use std::fmt;

use numax_crdt::Kind;
use numax_crdt::limits::RESERVED_PREFIX;

pub(crate) use self::parse::{MAX_COLUMNS, MAX_INDEXES, MAX_NAME, MAX_TABLES, check_name, read};
use crate::pattern::KeyPattern;
use crate::text::quote;

/// What a table has one row for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Source {
    /// Each map. The declared columns are its fields.
    Maps,
    /// Each field of a map. The declared columns are members of the field's JSON value.
    Fields,
    /// Each element of a set.
    Sets,
    /// Each register. The declared columns are members of its JSON value.
    Registers,
    /// Each counter.
    Counters,
    /// Each counter that can also decrease.
    PnCounters,
}

impl Source {
    /// All sources.
    pub const ALL: [Self; 6] =
        [Self::Maps, Self::Fields, Self::Sets, Self::Registers, Self::Counters, Self::PnCounters];

    /// Its key in `[tables.NAME]`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Maps => "maps",
            Self::Fields => "fields",
            Self::Sets => "sets",
            Self::Registers => "registers",
            Self::Counters => "counters",
            Self::PnCounters => "pn-counters",
        }
    }

    /// The family of the values that it reads.
    #[must_use]
    pub fn kind(self) -> Kind {
        match self {
            Self::Maps | Self::Fields => Kind::Map,
            Self::Sets => Kind::Set,
            Self::Registers => Kind::Register,
            Self::Counters => Kind::Counter,
            Self::PnCounters => Kind::PnCounter,
        }
    }

    /// The columns that every table of this source has, before the declared ones.
    #[must_use]
    pub fn built_in_columns(self) -> &'static [&'static str] {
        match self {
            Self::Maps | Self::Registers => &["id"],
            Self::Fields => &["id", "field"],
            Self::Sets => &["id", "element"],
            Self::Counters | Self::PnCounters => &["id", "value"],
        }
    }

    /// Whether a table of this source can declare `columns`.
    #[must_use]
    pub fn has_declared_columns(self) -> bool {
        matches!(self, Self::Maps | Self::Fields | Self::Registers)
    }
}

/// The type of a declared column. A value that does not fit keeps its own type, or is NULL in a `json` column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ColumnType {
    /// UTF-8 text.
    Text,
    /// A signed 64-bit integer, or a boolean as 1 or 0.
    Integer,
    /// Any JSON number.
    Real,
    /// Valid JSON, stored as text.
    Json,
    /// Bytes.
    Blob,
}

impl ColumnType {
    /// All types.
    pub const ALL: [Self; 5] = [Self::Text, Self::Integer, Self::Real, Self::Json, Self::Blob];

    /// Its name in a policy.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Integer => "integer",
            Self::Real => "real",
            Self::Json => "json",
            Self::Blob => "blob",
        }
    }
}

/// One entry of `columns`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Column {
    /// The name of the column, and of the field or JSON member that it comes from.
    pub name: String,
    /// Its type.
    pub ty: ColumnType,
}

/// One `[tables.NAME]`. Its [`Display`](fmt::Display) form is one line that differs whenever the declaration differs.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Table {
    /// The name of the table.
    pub name: String,
    /// What it has one row for.
    pub source: Source,
    /// The keys that it covers. The policy grants reading all of them.
    pub keys: KeyPattern,
    /// The declared columns, in the order of the policy file.
    pub columns: Vec<Column>,
    /// Each index as a list of built-in or declared columns.
    pub indexes: Vec<Vec<String>>,
    /// The `json` columns whose array elements get a table of their own.
    pub each: Vec<String>,
    /// The declared `text` or `json` columns of the full-text table. If it is empty, there is no such table.
    pub search: Vec<String>,
}

impl Table {
    /// The warning for a pattern such as `article:`, which names one key although it looks like a prefix.
    pub(crate) fn missing_star(&self) -> Option<String> {
        let key = self.keys.start();
        (!self.keys.is_prefix() && key.ends_with([':', '/', '.', '-', '_', '|', '#'])).then(|| {
            let one = quote(key);
            let all = quote(&format!("{key}*"));
            format!(
                "`tables.{}` covers only the key {one}; write {all} for all keys with that prefix",
                self.name
            )
        })
    }

    /// The value of the column `id` for a key of the source's family, or `None` if the table does not cover the key. Reserved
    /// keys are in no table. If the pattern has no `*`, the id is empty.
    #[must_use]
    pub fn id_of<'a>(&self, key: &'a [u8]) -> Option<&'a [u8]> {
        let covered = self.keys.matches(key) && !key.starts_with(RESERVED_PREFIX.as_bytes());
        key.get(self.keys.start().len()..).filter(|_| covered)
    }

    /// The name of the table for a column in [`Table::each`].
    #[must_use]
    pub fn each_table(&self, column: &str) -> String {
        format!("{}_{column}", self.name)
    }

    /// The name of the full-text table, if there is one.
    #[must_use]
    pub fn search_table(&self) -> Option<String> {
        (!self.search.is_empty()).then(|| format!("{}_search", self.name))
    }
}

/// The declaration as an inline TOML table, without the table's name.
impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list =
            |names: &[String]| format!("[{}]", Vec::from_iter(names.iter().map(|n| quote(n))).join(", "));
        write!(f, "{{ {} = {}", self.source.name(), quote(&self.keys.to_string()))?;
        if !self.columns.is_empty() {
            let columns = self.columns.iter().map(|c| format!("{} = {}", c.name, quote(c.ty.name())));
            write!(f, ", columns = {{ {} }}", Vec::from_iter(columns).join(", "))?;
        }
        if !self.indexes.is_empty() {
            let indexes = self.indexes.iter().map(|index| list(index));
            write!(f, ", indexes = [{}]", Vec::from_iter(indexes).join(", "))?;
        }
        for (key, names) in [("each", &self.each), ("search", &self.search)] {
            if !names.is_empty() {
                write!(f, ", {key} = {}", list(names))?;
            }
        }
        f.write_str(" }")
    }
}
