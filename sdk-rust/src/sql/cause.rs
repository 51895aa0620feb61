//! Tells a wrong query from a wrong value. Both are `Invalid`, so the start of the error's text says which it is.

use super::Value;
use crate::Error;
use crate::error::{IN_QUERY, IN_QUERY_VALUE};

/// How SQLite's errors begin for a search text, a pattern or a `LIMIT` that it cannot use.
const BAD_VALUES: [&str; 6] = [
    "fts5",
    "unterminated string",
    "unknown special query",
    "expected integer",
    "LIKE or GLOB pattern too complex",
    "datatype mismatch",
];

pub(super) fn with_cause(error: impl Into<Error>, parameters: &[Value]) -> Error {
    let detail = match error.into() {
        Error::Invalid(detail) => detail,
        other => return other,
    };
    // A search for `e-mail` or `to:ada` names a column.
    let is_searched = |column: &str| {
        parameters.iter().any(|value| matches!(value, Value::Text(text) if text.contains(column)))
    };
    let is_value = BAD_VALUES.iter().any(|start| detail.starts_with(start))
        || detail.strip_prefix("no such column: ").is_some_and(is_searched);
    let cause = if is_value && !parameters.is_empty() { IN_QUERY_VALUE } else { IN_QUERY };
    Error::Invalid(format!("{cause}{detail}"))
}
