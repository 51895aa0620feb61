//! Operations as a node applies them.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::format::{count, counted};

/// Selects operations. An empty field selects all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OperationQuery {
    /// Only keys with this prefix.
    pub prefix: String,
    /// Only operations written by the node with this name, or with this id. The first eight digits are enough.
    pub peer: String,
    /// Only this family.
    pub family: String,
}

/// The latest operations that match a filter.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct OperationPage {
    /// Up to 100 operations, newest first. The node samples at most 50 a second.
    pub operations: Vec<Operation>,
    /// The number of operations that have matched since the node began to record for this filter.
    pub matched: u64,
    /// How many of those were left out of the sample.
    pub omitted: u64,
    /// The number of batches that passed too quickly to be filtered.
    pub missed: u64,
}

/// The change of one value by one batch.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Operation {
    /// Grows with each recorded operation.
    pub seq: u64,
    /// When the writer committed it, in Unix milliseconds.
    pub time_ms: u64,
    /// The name of the node that wrote it.
    pub author: String,
    /// The id of that node.
    pub author_id: String,
    /// Whether it came from a peer.
    pub remote: bool,
    /// The family of the value.
    pub family: String,
    /// The escaped key, cut to 200 characters.
    pub key: String,
    /// The last 40 characters of a key that was cut.
    pub key_end: Option<String>,
    /// What happened, such as `set apple=3`.
    pub change: String,
}

impl Operation {
    /// The key. A long one has `…` in place of its middle.
    pub fn short_key(&self) -> String {
        format!("{}{}", self.key, self.key_end.as_deref().unwrap_or_default())
    }
}

impl OperationPage {
    /// Such as `1,184 operations, 20 sampled`.
    pub fn summary(&self) -> String {
        let mut text = counted(self.matched, "operation", "operations");
        if self.omitted > 0 {
            text += &format!(", {} sampled", count(self.matched.saturating_sub(self.omitted)));
        }
        if self.missed > 0 {
            text += &format!(", {} missed", counted(self.missed, "batch", "batches"));
        }
        text
    }
}
