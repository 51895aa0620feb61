//! What a call can answer instead of doing what it was asked to.

use crate::bindings::imports::numax::runtime::common as raw;
use std::fmt;

/// Why a call failed. It has changed nothing then. The case says who can help.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// The operator: the module's policy does not grant this. Here is the line that would.
    Denied(String),
    /// The caller: an oversized key, an overflow, a batch too large. It will not work later either.
    Invalid(String),
    /// Time: a quota of the module's policy is used up for now.
    Quota(String),
    /// The node, which cannot do this at present: its storage is full or read-only, or it is shutting down.
    Unavailable(String),
    /// The module's author: what is stored is not the JSON that was expected, or what is to be stored has no such form.
    Json(String),
    /// The caller: SQLite has refused a statement of [`sql::execute`](crate::sql::execute).
    Sql(crate::sql::Failure),
}

/// How the text of `Invalid` begins for a wrong query, and for a wrong parameter of a query.
pub(crate) const IN_QUERY: &str = "in a query: ";
pub(crate) const IN_QUERY_VALUE: &str = "in a parameter of a query: ";

/// A result with this crate's [`Error`].
pub type Result<T = (), E = Error> = std::result::Result<T, E>;

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Denied(line) => write!(f, "denied by the module's policy, which lacks: {line}"),
            Self::Invalid(what) => write!(f, "invalid: {what}"),
            Self::Quota(what) => write!(f, "over quota: {what}"),
            Self::Unavailable(why) => write!(f, "not available at present: {why}"),
            Self::Json(why) => f.write_str(why),
            Self::Sql(failure) => write!(f, "SQLite error {}: {}", failure.code, failure.message),
        }
    }
}

impl std::error::Error for Error {}

impl From<raw::Error> for Error {
    fn from(e: raw::Error) -> Self {
        match e {
            raw::Error::Denied(s) => Self::Denied(s),
            raw::Error::Invalid(s) => Self::Invalid(s),
            raw::Error::Quota(s) => Self::Quota(s),
            raw::Error::Unavailable(s) => Self::Unavailable(s),
        }
    }
}
