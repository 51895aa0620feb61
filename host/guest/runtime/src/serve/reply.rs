//! Answers that the server gives by itself. They say what happened in a word; the details are in the log.

use crate::error::{RunError, TooFewCopies};
use crate::grant::{Cost, ModuleGrant};
use bytes::Bytes;
use http::{HeaderMap, Response, StatusCode, header};
use http_body_util::{BodyExt, Full};
use numax_http::BodyError;
use numax_policy::Capability;
use wasmtime_wasi_http::WasiBody;

/// The type of event streams.
pub(super) const EVENTS: &str = "text/event-stream";

/// The response header that says what the node lacks, if it has not called a module for that reason.
pub(super) const REFUSED: &str = "numax-refused";

/// A body that is all there.
pub(super) fn body_of(bytes: Bytes) -> WasiBody {
    Full::new(bytes).map_err(|never| match never {}).boxed_unsync()
}

/// A plain answer.
pub(super) fn plain(status: StatusCode, text: &str) -> Response<WasiBody> {
    let mut response = Response::new(body_of(format!("{text}\n").into()));
    *response.status_mut() = status;
    let kind = header::HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    if status == StatusCode::SERVICE_UNAVAILABLE {
        response.extensions_mut().insert(Passing);
        invite_retry(response.headers_mut());
    }
    response
}

/// A plain response to a request that another node may be able to serve, because this one `lacks` something.
pub(super) fn refusal(status: StatusCode, text: &str, lacks: &'static str) -> Response<WasiBody> {
    let mut response = plain(status, text);
    response.headers_mut().insert(REFUSED, header::HeaderValue::from_static(lacks));
    response
}

/// Adds `Retry-After` to the headers of a 503, unless they have it or are full.
pub(super) fn invite_retry(headers: &mut HeaderMap) {
    if let Ok(entry) = headers.try_entry(header::RETRY_AFTER) {
        let _ = entry.or_try_insert(header::HeaderValue::from_static("1"));
    }
}

/// Marks a 503 that is not a guest's.
#[derive(Clone)]
struct Passing;

/// An answer for a browser's `EventSource`, which gives up for good after any status but 200, and asks again when a stream has ended.
pub(super) fn for_event_source(answer: Response<WasiBody>) -> Response<WasiBody> {
    if answer.extensions().get::<Passing>().is_none() {
        return answer;
    }
    let mut empty = plain(StatusCode::OK, ": the node cannot serve this at present; try again\n");
    empty.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(EVENTS));
    empty.headers_mut().insert(header::CACHE_CONTROL, header::HeaderValue::from_static("no-store"));
    empty.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, header::HeaderValue::from_static("*"));
    empty
}

/// The answer of a module that may not give any.
pub(super) fn forbidden(grant: &ModuleGrant) -> Option<Response<WasiBody>> {
    let text = "the module is not allowed to serve HTTP; the node's log names the policy line";
    grant.authorise(Capability::Serve, "", Cost::Free).is_err().then(|| plain(StatusCode::FORBIDDEN, text))
}

/// The answer to a request whose body did not come as it should.
pub(super) fn refused(error: &BodyError) -> Response<WasiBody> {
    match error {
        BodyError::TooLarge(_) => plain(StatusCode::PAYLOAD_TOO_LARGE, "the request body is too large"),
        BodyError::Timeout => plain(StatusCode::REQUEST_TIMEOUT, "the request body arrived too slowly"),
        _ => plain(StatusCode::BAD_REQUEST, "the request body is malformed or incomplete"),
    }
}

/// The answer to a request whose guest failed before its response head was out.
pub(super) fn failed(error: &RunError) -> Response<WasiBody> {
    match error {
        RunError::Commit(_) => {
            plain(StatusCode::SERVICE_UNAVAILABLE, "the write is not confirmed, and may or may not be kept")
        }
        RunError::Unavailable(_) | RunError::LockLost(_) => {
            plain(StatusCode::SERVICE_UNAVAILABLE, "the node is temporarily unavailable")
        }
        RunError::Conflict(_) => {
            plain(StatusCode::SERVICE_UNAVAILABLE, "the data changed during the request; try again")
        }
        RunError::Copies(TooFewCopies::Unconfirmed { .. }) => {
            plain(StatusCode::GATEWAY_TIMEOUT, &error.to_string())
        }
        RunError::Copies(TooFewCopies::Refused { .. }) => {
            plain(StatusCode::SERVICE_UNAVAILABLE, &error.to_string())
        }
        RunError::LockUnconfirmed(_) => plain(
            StatusCode::GATEWAY_TIMEOUT,
            "the request was not confirmed in time, and may or may not have taken effect",
        ),
        RunError::Denied(_) => plain(StatusCode::FORBIDDEN, "denied"),
        // It has files alone.
        RunError::NoExport { .. } => plain(StatusCode::NOT_FOUND, "there is no such file"),
        RunError::Late(_) => plain(StatusCode::GATEWAY_TIMEOUT, "the module took too long"),
        RunError::Busy(_) => {
            plain(StatusCode::SERVICE_UNAVAILABLE, "the module is at capacity on this node; try again")
        }
        _ => plain(StatusCode::INTERNAL_SERVER_ERROR, "the module failed"),
    }
}
