//! Short descriptions of values. Their size does not depend on the size of the value.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Selects a page of values. An empty field selects all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SummaryQuery {
    /// Only keys with this prefix.
    pub prefix: String,
    /// Only this replicated family.
    pub family: String,
    /// The `next` field of the previous page.
    pub cursor: String,
    /// Leaves out the keys under `__nx/`, unless the prefix asks for them. This is not a parameter of the API.
    #[serde(skip)]
    pub hide_reserved: bool,
}

/// Up to 50 values, ordered by family and then by key.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct SummaryPage {
    /// The values.
    pub values: Vec<ValueSummary>,
    /// The cursor of the next page. Null on the last page.
    pub next: Option<String>,
}

/// A value and its last change.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ValueSummary {
    /// The family of the value.
    pub family: String,
    /// The escaped key.
    pub key: String,
    /// The value as `numax get` prints it, cut to 200 characters.
    pub preview: String,
    /// The time of the last change, in Unix milliseconds. Null if it was not found in the rows or the log.
    pub changed_ms: Option<u64>,
    /// The name of the node that made the last change.
    pub author: String,
    /// The id of that node.
    pub author_id: String,
}

/// A value with its first rows.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ValueDetail {
    /// The value.
    pub summary: ValueSummary,
    /// Up to 50 rows.
    pub rows: Vec<RowSummary>,
    /// Whether the value has more rows.
    pub more: bool,
}

/// One part of a value: a field, an element, or one writer's share of a counter.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct RowSummary {
    /// The row, as `numax inspect` names it.
    pub row: String,
    /// The content, cut to 200 characters.
    pub content: String,
    /// The name of the node that wrote it.
    pub author: String,
    /// When it was written, in Unix milliseconds, if known.
    pub changed_ms: Option<u64>,
}
