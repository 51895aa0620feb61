//! An operator's SQL query, its result, and the state of a module's tables.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

use crate::format::{counted, latency, printable};
use crate::grid;

/// A query on the tables of a module.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SqlQuery {
    /// One SELECT statement in SQLite's dialect.
    pub statement: String,
    /// A JSON array with one string, number or null for each placeholder.
    pub parameters: Option<String>,
    /// Returns the query plan and does not run the statement.
    #[serde(default)]
    #[param(required = false)]
    pub explain: bool,
}

/// The result of a query. A query plan has the column `plan`, with one indented step in each row.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SqlResult {
    /// The names of the columns.
    pub columns: Vec<String>,
    /// One array for each row. A cell is a string, a number or null. Bytes are `{"blob": "HEX"}`, and an infinite number is
    /// `{"real": "Inf"}` or `{"real": "-Inf"}`.
    pub rows: Vec<Vec<Value>>,
    /// The time that the node took, in microseconds.
    pub elapsed_us: u64,
}

/// The state of a module's SQL tables on one node.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct TablesFacts {
    /// The column names of each table.
    pub columns: BTreeMap<String, Vec<String>>,
    /// The rebuild that is in progress.
    pub rebuild: Option<RebuildFacts>,
    /// How far the tables are behind the node's values, in milliseconds.
    pub lag_ms: u64,
    /// The number of values that do not fit their column's type.
    pub misfits: u64,
    /// The number of rows of its database that no statement sees, because they break a rule of the schema.
    #[serde(default)]
    pub set_aside: u64,
    /// The number of rebuilds since the tables were opened.
    pub rebuilds: u64,
    /// The size of the database, in bytes.
    pub bytes: u64,
    /// Why the tables cannot be updated.
    pub failure: Option<String>,
}

/// The progress of a rebuild of a module's tables.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct RebuildFacts {
    /// The table that is being filled.
    pub table: String,
    /// The number of declared tables that are complete.
    pub tables_done: usize,
    /// The number of rows that have been written.
    pub rows: u64,
}

impl RebuildFacts {
    /// Such as `comments (table 2): 1,200 rows so far`.
    pub fn progress(&self) -> String {
        let number = self.tables_done + 1;
        let rows = counted(self.rows, "row", "rows");
        format!("{} (table {number}): {rows} so far", printable(&self.table))
    }
}

impl SqlResult {
    /// A cell as text. The text of users still needs escaping.
    pub fn cell(value: &Value) -> String {
        match (value, value["blob"].as_str(), value["real"].as_str()) {
            (Value::Null, ..) => "NULL".to_owned(),
            (Value::String(text), ..) => text.clone(),
            (_, Some(hex), _) => format!("x'{hex}'"),
            (_, _, Some(infinity)) => infinity.to_owned(),
            (number, ..) => number.to_string(),
        }
    }

    /// Whether a column has at least one number, and otherwise only NULL.
    pub fn is_numeric(&self, column: usize) -> bool {
        let cells = || self.rows.iter().filter_map(|row| row.get(column));
        cells().any(Value::is_number) && cells().all(|cell| cell.is_number() || cell.is_null())
    }

    /// Such as `20 rows in 0.42 ms`.
    pub fn summary(&self) -> String {
        format!("{} in {}", counted(self.rows.len() as u64, "row", "rows"), latency(self.elapsed_us))
    }

    /// The rows as a table for a terminal that is `width` columns wide.
    pub fn table(&self, width: usize) -> String {
        let columns = self.columns.iter().enumerate();
        let columns = columns.map(|(index, name)| grid::Column { name, is_numeric: self.is_numeric(index) });
        let rows = self.rows.iter().map(|row| row.iter().map(Self::cell).collect());
        let grid = grid::render(&Vec::from_iter(columns), &Vec::from_iter(rows), width);
        let note = if grid.is_shortened { "; --json prints the shortened values in full" } else { "" };
        format!("{}({}{note})\n", grid.text, self.summary())
    }

    /// A query plan as lines of text.
    pub fn plan(&self) -> String {
        self.rows.iter().flatten().map(|step| printable(&Self::cell(step)) + "\n").collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn result(columns: Value, rows: Value) -> SqlResult {
        serde_json::from_value(json!({ "columns": columns, "rows": rows, "elapsed_us": 420 })).unwrap()
    }

    #[test]
    fn every_type_has_a_text_and_numbers_align_right() {
        let rows = json!([[7, "a"], [null, { "blob": "00ff" }], [-1.5, { "real": "Inf" }]]);
        let table = result(json!(["n", "other"]), rows).table(80);
        assert_eq!(
            table,
            "   n  other\n----  -------\n   7  a\nNULL  x'00ff'\n-1.5  Inf\n(3 rows in 0.42 ms)\n"
        );
    }
}
