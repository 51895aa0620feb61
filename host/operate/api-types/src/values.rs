//! Questions about keys and values, and their answers: of a running node and of a datastore that none has open.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

/// Selects a page of keys.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct KeyQuery {
    /// Only keys with this prefix.
    pub prefix: String,
    /// Only keys of this family. Without it, all replicated families; `local` selects the node-local keys.
    pub family: Option<String>,
    /// The `next` field of the previous page.
    pub cursor: Option<String>,
    /// The page size, from 1 to 1000. The default is 1000.
    pub limit: Option<usize>,
    /// Includes the values. A page then ends after about 4 MiB, and a file has one entry for each piece of its content. All pages
    /// show the same moment. A page fails with 409 if it is requested more than ten minutes after the previous one.
    pub values: bool,
    /// Without `family`: also lists the node-local keys, after the others.
    // Omitted when false, because nodes of 0.2.2 reject the parameter.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub local: bool,
    /// Lists the keys as they were at this time: RFC 3339, or a form such as `10m ago`. Later pages keep the time of the first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

/// A page of keys, ordered by family and then by key.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct KeyPage {
    /// The keys.
    pub keys: Vec<KeyFacts>,
    /// The cursor of the next page. Null on the last page.
    pub next: Option<String>,
    /// With `at`: the time that was read, in RFC 3339.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
    /// With `at`: warnings about gaps, clocks and time zones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// A key that has a value.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct KeyFacts {
    /// The family of the value.
    pub family: String,
    /// The key. Control characters and invalid UTF-8 are written `\xNN`, and a backslash is doubled.
    pub key: String,
    /// The value, if it was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Value>,
    /// In a page of keys, for a document whose value is a string: the document as a Yjs update, in base64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub update: Option<String>,
    /// In a page with values: true if the key or the value has an escape. An import needs it to tell escapes from plain backslashes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub escaped: Option<bool>,
}

/// Selects what to read under a key.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ValueQuery {
    /// Only this family.
    pub family: Option<String>,
    /// Returns the stored rows with their writers, times and sizes.
    pub rows: bool,
    /// With `rows`: only the row with this name.
    pub row: Option<String>,
    /// With `rows`: the maximum number of rows.
    pub limit: Option<usize>,
    /// Also returns families in which the key is unset.
    pub unset: bool,
    /// Reads the key as it was at this time: RFC 3339, or a form such as `10m ago`. Each value then has the fields `at` and
    /// `notes`, as a page of keys has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

/// The values of a key in every family that has it.
#[derive(Debug, Clone)]
pub struct ValueFacts {
    /// Formatted for a terminal.
    pub text: String,
    /// Formatted as JSON.
    pub json: String,
}

/// A value to write: one line of an export.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyWrite {
    /// The family of the value.
    pub family: String,
    /// The key, escaped as in [`KeyFacts`].
    pub key: String,
    /// The value, in the form that reads return.
    pub value: Value,
    /// For a document whose value is a string: a Yjs update in base64, which is merged before the text is set.
    #[serde(default)]
    pub update: Option<String>,
    /// Whether a backslash in the key and the value starts an escape. If absent, the options of the import decide.
    #[serde(default)]
    pub escaped: Option<bool>,
}
