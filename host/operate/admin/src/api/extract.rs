//! Extractors whose rejections are problem responses.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRequest, FromRequestParts, Path, Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::request::Parts;
use http_body::Body as _;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use numax_api_types::{Problem, RuntimeControl};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::error::{ApiError, ApiResult, too_large};
use crate::tls::Certificate;

/// Enough for the largest value, 1 MiB, with every byte escaped.
pub(super) const MAX_JSON: usize = 8 << 20;

pub(super) type Node = State<Arc<dyn RuntimeControl>>;

/// How a request reached the node.
#[derive(Clone)]
pub(crate) enum Caller {
    ControlSocket,
    Tcp { address: SocketAddr, certificate: Option<Arc<Certificate>> },
}

impl Caller {
    /// Only the owner of the node's files may name paths on its machine.
    pub(super) fn require_local(&self, instead: &str) -> Result<(), Problem> {
        match self {
            Self::ControlSocket => Ok(()),
            Self::Tcp { .. } => Err(Problem {
                status: 403,
                detail: format!("only the control socket accepts paths on the node; {instead}"),
            }),
        }
    }
}

/// The route's one path parameter, percent-decoded; empty if the route has none.
pub(super) struct Segment<T = String>(pub T);

impl<S: Send + Sync, T: DeserializeOwned + Default + Send + 'static> FromRequestParts<S> for Segment<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> ApiResult<Self> {
        let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
        if !parts.uri.path().split('%').skip(1).all(is_escape) {
            return Err(Problem::usage("the path has an incomplete percent escape; write `%` as %25").into());
        }
        let path = Option::<Path<T>>::from_request_parts(parts, state).await;
        Ok(Self(
            path.map_err(|error| Problem::usage(error.body_text()))?.map(|path| path.0).unwrap_or_default(),
        ))
    }
}

/// The query string.
pub(super) struct Params<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for Params<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> ApiResult<Self> {
        let query = axum::extract::Query::try_from_uri(&parts.uri);
        Ok(Self(query.map_err(|error| Problem::usage(error.body_text()))?.0))
    }
}

/// Rejects any query parameter, so that a misplaced `?dry_run=true` changes nothing.
pub(super) type NoParams = Params<Empty>;

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Empty {}

/// A JSON body. `Content-Type` is ignored, so that `curl -d` works.
pub(super) struct JsonBody<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for JsonBody<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> ApiResult<Self> {
        Ok(Self(parse_json(&read_body(request.into_body(), MAX_JSON).await?)?))
    }
}

pub(super) fn parse_json<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(body)
        .map_err(|error| Problem::usage(format!("the body is not the expected JSON: {error}")))
}

/// Rejects a body by its `Content-Length`, before it is read.
pub(super) fn check_length(body: &Body, limit: usize) -> Result<(), Problem> {
    if body.size_hint().lower() > limit as u64 { Err(too_large(limit)) } else { Ok(()) }
}

pub(super) async fn read_body(body: Body, limit: usize) -> Result<Bytes, Problem> {
    check_length(&body, limit)?;
    match Limited::new(body, limit).collect().await {
        Ok(body) => Ok(body.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => Err(too_large(limit)),
        Err(error) => Err(Problem::usage(format!("the body is incomplete: {error}"))),
    }
}

/// The response format: JSON, or the command line's text for `Accept: text/plain`.
pub(super) enum Format {
    Json,
    Text,
}

impl<S: Send + Sync> FromRequestParts<S> for Format {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let wants_text = parts.headers.get(ACCEPT).is_some_and(|accept| accept == "text/plain");
        Ok(if wants_text { Self::Text } else { Self::Json })
    }
}

impl Format {
    pub(super) fn respond<T: Serialize + ?Sized>(
        &self,
        value: &T,
        text: impl FnOnce(&T) -> String,
    ) -> ApiResult {
        match self {
            Self::Text => Ok(text(value).into_response()),
            Self::Json => json(value),
        }
    }
}

/// Indented, because people read it in a terminal.
pub(super) fn json<T: Serialize + ?Sized>(value: &T) -> ApiResult {
    let text =
        serde_json::to_string_pretty(value).map_err(|error| Problem::unavailable(error.to_string()))?;
    Ok(json_text(text + "\n"))
}

pub(super) fn json_text(text: String) -> Response {
    ([(CONTENT_TYPE, "application/json")], text).into_response()
}
