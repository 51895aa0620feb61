//! What becomes an answer.

use super::{Body, Response, StatusCode, header, log};
use crate::Error;
use crate::error::IN_QUERY_VALUE;
use std::error::Error as StdError;
use std::fmt;

/// An error that becomes this answer: `Err(HttpError(409, "not enough"))?`. What the turn wrote is taken back.
///
/// An [`Error`] of this crate becomes the status that fits it: denied 403, quota 429, unavailable 503, and 400 for a search text that
/// SQLite cannot parse. Any other error is a 500, also `Invalid`. Every error is logged with its causes, except an `HttpError` with a
/// status below 500.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpError<T = &'static str>(pub u16, pub T);

impl<T: fmt::Display> fmt::Display for HttpError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.1.fmt(f)
    }
}

impl<T: fmt::Display + fmt::Debug> StdError for HttpError<T> {}

/// What can be made into an answer.
pub trait IntoResponse {
    /// The answer.
    fn into_response(self) -> Response;
}

impl IntoResponse for Response {
    fn into_response(self) -> Response {
        self
    }
}

/// 204.
impl IntoResponse for () {
    fn into_response(self) -> Response {
        (204, Body::default()).into_response()
    }
}

impl IntoResponse for Body {
    fn into_response(self) -> Response {
        Response::new(self)
    }
}

impl IntoResponse for Vec<u8> {
    fn into_response(self) -> Response {
        Response::new(self.into())
    }
}

fn typed(body: impl Into<Body>, content_type: &'static str) -> Response {
    let mut response = Response::new(body.into());
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(content_type));
    response
}

impl IntoResponse for &str {
    fn into_response(self) -> Response {
        typed(self, "text/plain; charset=utf-8")
    }
}

impl IntoResponse for String {
    fn into_response(self) -> Response {
        typed(self, "text/plain; charset=utf-8")
    }
}

#[cfg(feature = "json")]
impl<T: serde::Serialize> IntoResponse for crate::Json<T> {
    fn into_response(self) -> Response {
        match serde_json::to_vec(&self.0) {
            Ok(json) => typed(json, "application/json"),
            Err(e) => of_error(&e),
        }
    }
}

/// An answer with another status: `(201, "made")`.
impl<T: IntoResponse> IntoResponse for (u16, T) {
    fn into_response(self) -> Response {
        let mut response = self.1.into_response();
        *response.status_mut() = status_code(self.0);
        response
    }
}

/// Status and text for the client of an error of numax. Details that can name nodes, flags, policy lines or SQL go only to the log.
pub(crate) fn parts(error: &Error) -> (u16, String) {
    log::error(error);
    match error {
        Error::Invalid(what) if what.starts_with(IN_QUERY_VALUE) => {
            (400, "invalid search text or value\n".to_owned())
        }
        Error::Quota(_) => (429, "over quota; try again later\n".to_owned()),
        Error::Unavailable(_) => (503, "temporarily unavailable; try again\n".to_owned()),
        Error::Denied(_) => (403, "denied\n".to_owned()),
        Error::Invalid(_) | Error::Json(_) | Error::Sql(_) => (500, "internal error\n".to_owned()),
    }
}

/// The answer to an error.
pub(super) fn of_error(error: &(dyn StdError + 'static)) -> Response {
    let borrowed = error.downcast_ref().map(|error: &HttpError<&'static str>| error.0);
    let status = borrowed.or(error.downcast_ref().map(|error: &HttpError<String>| error.0));
    if let Some(error) = error.downcast_ref() {
        return parts(error).into_response();
    }
    if status.is_none_or(|status| status >= 500) {
        log::error(error);
    }
    status
        .map_or((500, "internal error\n".to_owned()), |status| (status, format!("{error}\n")))
        .into_response()
}

/// This status, or 500 if the number is not one.
pub(crate) fn status_code(status: u16) -> StatusCode {
    StatusCode::from_u16(status).unwrap_or_else(|_| {
        log::message(&format!("{status} is not an HTTP status; responding with 500"));
        StatusCode::INTERNAL_SERVER_ERROR
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(error: impl Into<Box<dyn StdError + Send + Sync>>) -> (u16, String) {
        let response = of_error(error.into().as_ref());
        (response.status().as_u16(), String::from_utf8(response.into_body().read().unwrap()).unwrap())
    }

    #[test]
    fn errors_have_the_status_that_fits() {
        assert_eq!(answer(Error::Quota("ops_per_sec".into())), (429, "over quota; try again later\n".into()));
        assert_eq!(answer(HttpError(409, "no")), (409, "no\n".into()));
        assert_eq!(answer(HttpError(409, "no".to_owned())), (409, "no\n".into()));
        assert_eq!(answer(Error::Denied("counters = [\"x\"]".into())), (403, "denied\n".into()));
        assert_eq!(answer(Error::Invalid("the key is empty".into())), (500, "internal error\n".into()));
        assert_eq!(answer("a secret"), (500, "internal error\n".into()));
        #[cfg(feature = "json")]
        assert_eq!(answer(crate::Value("{".into()).json::<u8>().unwrap_err()).0, 500);
        assert_eq!(().into_response().status(), 204);
    }
}
