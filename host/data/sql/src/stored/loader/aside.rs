//! The rows that break a rule, and are therefore kept outside their tables.

use rusqlite::{Connection, OptionalExtension, Result, params};

use crate::{
    query::Value,
    stored::{
        format,
        schema::{Row, Schema},
    },
};

/// A stored row that no statement sees, because it breaks a rule of the schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetAside {
    /// The name of its table.
    pub table: String,
    /// Its primary key, as a JSON array.
    pub key: String,
    /// The rule that it breaks.
    pub reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// It breaks a rule by itself, so no change of another row helps.
    Misfit,
    /// A row with a smaller key has the same UNIQUE value.
    Duplicate,
    /// Its parent is missing. The number is the [`hash`] of its foreign key.
    Orphan(i64),
    /// The same in a table that merges. Its parent's delete has cascaded late, so nothing is wrong.
    Cascade(i64),
}

pub(super) fn add(
    sqlite: &Connection,
    (table, key): (usize, &str),
    kind: Kind,
    reason: &str,
    row: &[Value],
) -> Result<()> {
    let (kind, waits_for) = match kind {
        Kind::Misfit => ("misfit", None),
        Kind::Duplicate => ("duplicate", None),
        Kind::Orphan(hash) => ("orphan", Some(hash)),
        Kind::Cascade(hash) => ("cascade", Some(hash)),
    };
    let id = key.trim_matches(['[', ']']).parse::<i64>().ok();
    let mut content = Vec::new();
    for cell in row.iter().map(format::encode_cell) {
        content.extend((cell.len() as u32).to_be_bytes());
        content.extend(cell);
    }
    let mut insert =
        sqlite.prepare_cached("INSERT OR REPLACE INTO _nx_aside VALUES (?, ?, ?, ?, ?, ?, ?)")?;
    insert.execute(params![table as i64, key, kind, reason, id, waits_for, content]).map(drop)
}

/// Removes a row, and returns its values.
pub(super) fn take(sqlite: &Connection, table: usize, key: &str) -> Result<Option<Row>> {
    let mut delete =
        sqlite.prepare_cached("DELETE FROM _nx_aside WHERE number = ? AND key = ? RETURNING content")?;
    let content: Option<Vec<u8>> =
        delete.query_row(params![table as i64, key], |row| row.get(0)).optional()?;
    Ok(content.map(|content| {
        let mut rest = &content[..];
        let next = || {
            let (length, after) = rest.split_first_chunk()?;
            let (cell, after) = after.split_at_checked(u32::from_be_bytes(*length) as usize)?;
            rest = after;
            format::decode_cell(cell)
        };
        std::iter::from_fn(next).collect()
    }))
}

pub(super) fn has_any(sqlite: &Connection) -> Result<bool> {
    sqlite.prepare_cached("SELECT 1 FROM _nx_aside")?.exists([])
}

/// Why a row is set aside, and whether that is only a late cascade.
pub(super) fn reason(sqlite: &Connection, table: usize, key: &str) -> Result<Option<(String, bool)>> {
    let mut find = sqlite
        .prepare_cached("SELECT reason, kind = 'cascade' FROM _nx_aside WHERE number = ? AND key = ?")?;
    find.query_row(params![table as i64, key], |row| row.try_into()).optional()
}

/// The keys of a table's rows that a change of other rows can bring back.
pub(super) fn waiting_in(sqlite: &Connection, table: usize) -> Result<Vec<String>> {
    let mut find =
        sqlite.prepare_cached("SELECT key FROM _nx_aside WHERE number = ? AND kind != 'misfit'")?;
    find.query_map([table as i64], |row| row.get(0))?.collect()
}

/// The keys of a table's orphans whose foreign key has this hash.
pub(super) fn waiting_for(sqlite: &Connection, table: usize, hash: i64) -> Result<Vec<String>> {
    let mut find = sqlite.prepare_cached("SELECT key FROM _nx_aside WHERE waits_for = ? AND +number = ?")?;
    find.query_map([hash, table as i64], |row| row.get(0))?.collect()
}

pub(crate) fn greatest_id(sqlite: &Connection, table: usize) -> Result<i64> {
    let mut find = sqlite.prepare_cached("SELECT coalesce(max(id), 0) FROM _nx_aside WHERE number = ?")?;
    find.query_row([table as i64], |row| row.get(0))
}

const NEEDS_ATTENTION: &str = "FROM _nx_aside WHERE kind IN ('misfit', 'duplicate', 'orphan')";

/// How many rows are set aside, without the late cascades.
pub(crate) fn count(sqlite: &Connection) -> Result<u64> {
    let mut count = sqlite.prepare_cached(&format!("SELECT count(*) {NEEDS_ATTENTION}"))?;
    count.query_row([], |row| row.get(0)).map(i64::unsigned_abs)
}

/// The first of those rows, or of all that are set aside.
pub(crate) fn list(
    sqlite: &Connection,
    schema: &Schema,
    with_cascades: bool,
    limit: u32,
) -> Result<Vec<SetAside>> {
    let rows = if with_cascades { "FROM _nx_aside" } else { NEEDS_ATTENTION };
    let mut list = sqlite.prepare(&format!("SELECT number, key, reason {rows} ORDER BY 1, id, 2 LIMIT ?"))?;
    let read = |row: &rusqlite::Row<'_>| {
        let table = schema.tables.get(row.get::<_, u32>(0)? as usize).map(|table| table.name.clone());
        Ok(SetAside { table: table.unwrap_or_default(), key: row.get(1)?, reason: row.get(2)? })
    };
    list.query_map([limit], read)?.collect()
}

/// A hash that is the same for all values that SQLite can take as equal, under any affinity and collation.
pub(super) fn hash(values: &[Value]) -> i64 {
    let mut hasher = blake3::Hasher::new();
    for value in values {
        let number = match value {
            Value::Integer(number) => Some(*number as f64),
            Value::Real(number) => Some(*number),
            Value::Text(text) => text.trim().parse().ok(),
            Value::Null | Value::Blob(_) => None,
        };
        match (number, value) {
            // The sum turns -0 into 0.
            (Some(number), _) => hasher.update(&(number + 0.0).to_be_bytes()),
            (None, Value::Text(text)) => hasher.update(text.trim_end().to_ascii_lowercase().as_bytes()),
            (None, other) => hasher.update(&format::encode_cell(other)),
        };
    }
    let mut bytes = [0; 8];
    hasher.finalize_xof().fill(&mut bytes);
    i64::from_be_bytes(bytes)
}
