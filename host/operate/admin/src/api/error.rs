//! Error responses, as `application/problem+json` (RFC 9457).

use axum::Json;
use axum::response::{IntoResponse, Response};
use http::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{Method, StatusCode, Uri};
use numax_api_types::Problem;
use serde::Serialize;
use utoipa::ToSchema;

pub(super) type ApiResult<T = Response> = Result<T, ApiError>;

pub(crate) struct ApiError(Problem);

/// Why a request failed.
#[derive(Serialize, ToSchema)]
pub(super) struct ProblemDetails {
    /// The name of the HTTP status.
    title: &'static str,
    /// The HTTP status.
    status: u16,
    /// What is wrong, and what to do.
    detail: String,
}

impl From<Problem> for ApiError {
    fn from(problem: Problem) -> Self {
        Self(problem)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let Problem { status, detail } = self.0;
        let code = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let body = ProblemDetails { title: code.canonical_reason().unwrap_or_default(), status, detail };
        let challenge = (code == StatusCode::UNAUTHORIZED).then_some([(WWW_AUTHENTICATE, "Bearer")]);
        (code, challenge, [(CONTENT_TYPE, "application/problem+json")], Json(body)).into_response()
    }
}

pub(super) async fn not_found(uri: Uri) -> ApiError {
    let has_key = ["/api/v1/keys/", "/api/v1/claims/", "/api/v1/locks/"]
        .iter()
        .any(|route| uri.path().starts_with(route));
    let hint = if has_key { "; write `/` in a key as %2F" } else { "" };
    Problem::absent(format!("there is no route {}{hint}", uri.path())).into()
}

pub(super) async fn method_not_allowed(method: Method, uri: Uri) -> ApiError {
    Problem { status: 405, detail: format!("{} does not accept {method}", uri.path()) }.into()
}

pub(super) fn too_large(limit: usize) -> Problem {
    Problem { status: 413, detail: format!("the request body exceeds the limit of {} MiB", limit >> 20) }
}
