//! HTTP, with the types of the crate `http`.
//!
//! A handler takes a [`Request`] and returns a [`Result`] of whatever [becomes an answer](IntoResponse). A body of up to
//! 1 MiB is there before the handler runs; a larger one is read with [`RequestExt::chunks`]. A GET or HEAD has one only
//! with `content-length`. What the turn has written leaves with the answer, and is taken back by an error, whatever its status.

pub(crate) mod body;
mod fetch;
pub(crate) mod log;
#[cfg(target_arch = "wasm32")]
mod one_call;
#[cfg(target_arch = "wasm32")]
mod outgoing;
mod request;
mod response;
#[cfg(target_arch = "wasm32")]
mod wasi;

pub use body::Body;
pub use fetch::{Fetch, fetch};
#[cfg(target_arch = "wasm32")]
#[doc(hidden)]
pub use one_call::{Returned, respond};
pub use request::RequestExt;
pub use response::{HttpError, IntoResponse};
#[cfg(feature = "axum")]
pub(crate) use response::{parts, status_code};
#[cfg(target_arch = "wasm32")]
#[doc(hidden)]
pub use wasi::serve;

#[cfg(feature = "json")]
pub use crate::Json;
#[doc(no_inline)]
pub use ::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};

/// A request.
pub type Request = ::http::Request<Body>;

/// An answer.
pub type Response = ::http::Response<Body>;

/// What a handler returns. Every error becomes an answer: see [`HttpError`].
pub type Result<T = Response> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The answer of a handler.
#[doc(hidden)]
pub fn answer<T: IntoResponse>(handle: impl FnOnce(Request) -> Result<T>, request: Request) -> Response {
    log::begin(&request);
    match handle(request) {
        Ok(answer) => answer.into_response(),
        Err(error) => {
            crate::turn::rollback();
            response::of_error(error.as_ref())
        }
    }
}
