//! The changes of a key.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

use crate::format::printable;

/// Selects the latest changes of a key.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct HistoryQuery {
    /// The key. Write a backslash as `\\`, and any byte as `\xNN`.
    pub key: String,
    /// Only this family.
    pub family: Option<String>,
    /// Only changes at or after this time: RFC 3339, or a form such as `10m ago`. It shortens the search in a long archive.
    pub from: Option<String>,
    /// The number of changes, from 1 to 1000. The default is 20. The list also ends after about 16 MiB of values.
    pub limit: Option<usize>,
}

/// The latest changes of a key.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct KeyHistory {
    /// The key.
    pub key: String,
    /// The changes, newest first.
    pub changes: Vec<KeyChange>,
    /// The start of the period that was searched, in RFC 3339.
    pub from: String,
    /// Whether that period has earlier changes.
    pub more: bool,
    /// Warnings about gaps, clocks and time zones.
    pub notes: Vec<String>,
}

/// What one batch did to a value.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct KeyChange {
    /// The time by the writer's clock, in RFC 3339.
    pub time: String,
    /// The same in Unix milliseconds.
    pub time_ms: u64,
    /// The writer's name, or else the start of its id.
    pub node: String,
    /// The batch's id, which starts with the writer's id.
    pub batch: String,
    /// The family of the value.
    pub family: String,
    /// The whole value after the change. Null if it was removed.
    pub value: Option<Value>,
    /// The start of that value as text.
    pub preview: String,
    /// The first ten fields of a map, or elements of a set, that were written or removed.
    pub entries: Vec<String>,
}

impl KeyChange {
    /// The value and the entries that changed, on one line.
    #[must_use]
    pub fn summary(&self) -> String {
        match self.entries.is_empty() {
            true => self.preview.clone(),
            false => format!("{}  (changed: {})", self.preview, self.entries.join(", ")),
        }
    }
}

impl KeyHistory {
    /// One line for each change, for a terminal.
    #[must_use]
    pub fn lines(&self) -> String {
        let width = self.changes.iter().map(|change| change.node.chars().count()).max().unwrap_or(0);
        let line = |change: &KeyChange| {
            printable(&format!(
                "{}  {:width$}  {}  {}",
                change.time,
                change.node,
                change.family,
                change.summary()
            )) + "\n"
        };
        self.changes.iter().map(line).collect()
    }

    /// Says how far back the list goes.
    #[must_use]
    pub fn extent(&self) -> String {
        match (self.more, self.changes.is_empty()) {
            (true, _) => format!("there are earlier changes since {}", self.from),
            (false, true) => format!("no changes since {}", self.from),
            (false, false) => format!("these are all changes since {}", self.from),
        }
    }
}
