//! Logs failed requests, and links each 500 response to its log line.

use super::reply::{failed, plain};
use crate::error::{RunError, TooFewCopies};
use crate::grant::ModuleGrant;
use crate::runtime::{FRAME, with_stderr};
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Response, StatusCode, Uri};
use wasmtime_wasi_http::WasiBody;

const ERROR_ID: &str = "numax-error-id";

/// Reports the failures of one request.
pub(super) struct FailureLog<'a> {
    pub(super) grant: &'a ModuleGrant,
    pub(super) target: &'a Uri,
}

impl FailureLog<'_> {
    /// Logs an error, and returns the response for it.
    pub(super) fn respond(&self, error: &RunError, show_errors: bool) -> Response<WasiBody> {
        let id = self.log(error);
        let response = failed(error);
        let Some(id) = id.filter(|_| response.status() == StatusCode::INTERNAL_SERVER_ERROR) else {
            return response;
        };
        let mut text = format!("the module failed; the node's log has the reason under the id {id}");
        if show_errors {
            text = format!("{text}\n\n{}", error.to_string().replace(FRAME, "\n    at "));
        }
        with_id(plain(response.status(), &text), Some(id))
    }

    /// Logs why the guest's response cannot be sent, and returns the response for that.
    pub(super) fn respond_to_mistake(&self, mistake: &str) -> Response<WasiBody> {
        with_id(
            plain(StatusCode::INTERNAL_SERVER_ERROR, "the module's response is not valid"),
            self.log_text(mistake),
        )
    }

    /// Logs an error. Returns the id of the log line if the request has a line of its own.
    pub(super) fn log(&self, error: &RunError) -> Option<String> {
        match error {
            // The session logs a failed commit. A missing export means a 404 from a module that has only files.
            RunError::Commit(_) | RunError::NoExport { .. } => None,
            RunError::Busy(_) | RunError::Copies(TooFewCopies::Refused { .. }) => {
                let requests = self.grant.turned_away()?;
                tracing::warn!(module = self.grant.name(), requests, %error, "requests were rejected with 503");
                None
            }
            _ => self.log_text(&error.to_string()),
        }
    }

    /// Logs a 500 that the guest itself has returned, and returns the id of the log line.
    pub(super) fn log_status_500(&self, stderr: &str) -> Option<String> {
        self.log_text(&with_stderr("the guest responded with 500".to_owned(), stderr))
    }

    fn log_text(&self, error: &str) -> Option<String> {
        self.grant.may_log(&[error]).then(|| {
            let id = format!("{:016x}", rand::random::<u64>());
            // The query may contain secrets.
            let path = format!("{:.200}", self.target.path());
            tracing::warn!(module = self.grant.name(), id, path, %error, "a request failed");
            id
        })
    }
}

/// Whether a 500 looks like the plain response that SDKs and routers return for an exception.
pub(super) fn is_generic(response: &Response<WasiBody>) -> bool {
    response.headers().get(CONTENT_TYPE).is_none_or(|kind| kind.as_bytes().starts_with(b"text/plain"))
}

pub(super) fn with_id(mut response: Response<WasiBody>, id: Option<String>) -> Response<WasiBody> {
    if let Some(id) = id.and_then(|id| HeaderValue::try_from(id).ok()) {
        // This fails if the guest has filled the header map.
        let _ = response.headers_mut().try_insert(ERROR_ID, id);
    }
    response
}
