//! Errors that a guest sees and may handle. Everything else ends its run.

use numax_crdt::LimitError;
use numax_replica::DraftError;

/// What a call of a numax interface can answer instead of a result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// The policy does not grant it. Carries the policy line that would.
    #[error("denied; the policy line is {0}")]
    Denied(String),
    /// An argument is out of range.
    #[error("invalid: {0}")]
    Invalid(String),
    /// A quota is used up for now.
    #[error("quota: {0}")]
    Quota(String),
    /// The node cannot do it at present.
    #[error("unavailable: {0}")]
    Unavailable(String),
}

/// Like [`DraftError`], with the misses taken care of.
impl From<DraftError> for SessionError {
    fn from(e: DraftError) -> SessionError {
        match e {
            DraftError::Miss(_) => SessionError::Unavailable("a row could not be read".to_owned()),
            DraftError::Busy(_) => SessionError::Unavailable("the document is being edited".to_owned()),
            DraftError::Full => SessionError::Quota(e.to_string()),
            DraftError::Invalid(text) | DraftError::NotFound(text) => SessionError::Invalid(text),
            DraftError::Unavailable(text) => SessionError::Unavailable(text),
        }
    }
}

impl From<numax_sql::Error> for SessionError {
    fn from(error: numax_sql::Error) -> SessionError {
        match error {
            numax_sql::Error::Invalid(text) => SessionError::Invalid(text),
            numax_sql::Error::Interrupted => SessionError::Quota(
                "the query has used up the call's CPU time; narrow it, add an index, or raise cpu_ms_per_run"
                    .to_owned(),
            ),
            numax_sql::Error::Unavailable(text) => SessionError::Unavailable(text),
            numax_sql::Error::Busy => SessionError::Unavailable(error.to_string()),
            numax_sql::Error::Full => SessionError::Quota(error.to_string()),
            numax_sql::Error::Failed { .. } | numax_sql::Error::Ungranted(_) => {
                SessionError::Invalid(error.to_string())
            }
        }
    }
}

/// Refuses what no row can hold, before it is charged for.
pub(crate) fn fits(what: &'static str, size: usize, limit: usize) -> Result<(), SessionError> {
    if size > limit {
        return Err(SessionError::Invalid(LimitError { what, size, limit }.to_string()));
    }
    Ok(())
}
