//! A query that a guest has left with a live connection, and the rules for its key.

use super::SessionError;
use crate::tables::Statement;
use numax_sql::{Answer, MAX_ROWS, Value};
use std::collections::HashSet;
use std::sync::Arc;

/// Rows in a result without a key. Each change sends all of them.
const MAX_UNKEYED_ROWS: usize = 1000;

/// How the errors about a key begin. They quote neither the statement nor a value, so a client may see them.
pub(crate) const BAD_KEY: &str = "the key of a live query";

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FollowedQuery {
    pub(crate) statement: Arc<Statement>,
    /// The column that identifies a row. With it, clients receive only the rows that differ.
    pub(crate) key: Option<Arc<str>>,
}

impl FollowedQuery {
    pub(crate) fn max_rows(&self) -> usize {
        if self.key.is_some() { MAX_ROWS } else { MAX_UNKEYED_ROWS }
    }

    /// The memory that it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.statement.bytes() + self.key.as_deref().map_or(0, str::len)
    }

    /// What must stay the same while a connection is open.
    pub(crate) fn without_parameters(&self) -> (&str, Option<&str>) {
        (&self.statement.text, self.key.as_deref())
    }

    /// The position of the key among the columns of a result. Fails unless the key identifies each row.
    pub(crate) fn key_column(&self, answer: &Answer) -> Result<Option<usize>, SessionError> {
        let Some(key) = self.key.as_deref() else { return Ok(None) };
        let invalid = |problem: &str| Err(SessionError::Invalid(format!("{BAD_KEY}, {key:?}, {problem}")));
        let mut columns = answer.columns.iter().enumerate().filter(|(_, name)| *name == key);
        let Some((column, _)) = columns.next() else {
            return invalid("is not a column of the result; select it");
        };
        if columns.next().is_some() {
            return invalid("names two columns; rename one with AS");
        }
        let mut seen = HashSet::with_capacity(answer.rows.len());
        for cell in answer.rows.iter().map(|row| &row[column]) {
            if matches!(cell, Value::Null | Value::Real(_)) {
                return invalid("must be an integer, text or a blob in every row");
            }
            if !seen.insert(Statement::identity(cell)) {
                return invalid("is not unique; choose a column that differs in every row");
            }
        }
        Ok(Some(column))
    }
}
