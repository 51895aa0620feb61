//! The options and the result of an import.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// How to import JSON lines.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ImportOptions {
    /// Validates the lines and writes nothing.
    pub dry_run: bool,
    /// The number that error messages give to the first line, for a file that is sent in parts. The default is 1.
    pub first_line: Option<u32>,
    /// In a line without the field `escaped`, a backslash starts an escape. Exports of 0.2.2 and earlier need it. Without this or
    /// `plain_strings`, a line that can be read in both ways is refused.
    // Omitted when false, because nodes of 0.2.2 reject the parameter.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub escaped: bool,
    /// In a line without the field `escaped`, strings are taken as JSON defines them.
    pub plain_strings: bool,
    /// Writes nothing, and returns the outcome of each line. An invalid line does not fail the request.
    pub preview: bool,
    /// The `open_file` field of the previous part's result, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_file: Option<u32>,
}

/// The result of an import.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Imported {
    /// The number of keys in the request.
    pub keys: usize,
    /// With `preview`: the outcome of each line. Otherwise the claims that were refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lines: Vec<LinePreview>,
    /// Lines that may not be stored as their author meant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<ImportWarning>,
    /// Present if a request with `first_line` ends within a file's lines. Pass it with the next part within a minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_file: Option<u32>,
}

impl Imported {
    /// Adds a line to the warning with this message.
    pub fn warn(&mut self, line: u64, message: &str) {
        match self.warnings.iter_mut().find(|warning| warning.message == message) {
            Some(warning) => warning.lines.push(line),
            None => self.warnings.push(ImportWarning { lines: vec![line], message: message.to_owned() }),
        }
    }
}

/// A warning about some lines.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ImportWarning {
    /// The line numbers.
    pub lines: Vec<u64>,
    /// What happens to them, and what to do.
    pub message: String,
}

/// What an import would do with one line.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct LinePreview {
    /// The line number.
    pub line: u64,
    /// The result of comparing the line with the stored value.
    pub outcome: LineOutcome,
    /// The family and the escaped key, or why the line is refused.
    pub detail: String,
}

/// The effect of a line on its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LineOutcome {
    /// The key has no value, or an empty one.
    Added,
    /// The key has another value.
    Overwritten,
    /// The key has this value.
    Unchanged,
    /// The line cannot be stored.
    Refused,
}
