//! Log records as the API returns them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The severity of a log record, most severe first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the standard level names")]
pub enum Level {
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

/// One record of the node's log.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct LogRecord {
    /// The sequence number, counted from 1 since the node started.
    pub seq: u64,
    /// The time, in Unix milliseconds.
    pub time_ms: u64,
    /// The severity.
    pub level: Level,
    /// The module that the record is about, if any.
    pub module: Option<String>,
    /// The message, followed by the other fields as `name=value`.
    pub message: String,
}
