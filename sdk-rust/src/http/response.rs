//! What becomes an answer.

use super::{Body, Response, StatusCode, header};
use crate::Error;
use std::error::Error as StdError;
use std::fmt;

/// An error that becomes this answer: `Err(HttpError(409, "not enough"))?`. What the turn wrote is taken back.
///
/// An [`Error`] of this crate becomes the status that fits it: denied 403, invalid 400, quota 429, unavailable 503. Any other
/// error is a 500, and its text goes to the log.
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
        *response.status_mut() = StatusCode::from_u16(self.0).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        response
    }
}

/// Status and text for the client of an error of numax. The line that the policy lacks is for the operator.
pub(crate) fn parts(error: &Error) -> (u16, String) {
    let (status, text) = match error {
        Error::Invalid(_) => return (400, format!("{error}\n")),
        Error::Quota(_) => return (429, format!("{error}\n")),
        Error::Unavailable(_) => return (503, format!("{error}\n")),
        Error::Denied(_) => (403, "denied\n"),
        Error::Json(_) => (500, "internal error\n"),
    };
    eprintln!("{error}");
    (status, text.to_owned())
}

/// The answer to an error.
pub(super) fn of_error(error: &(dyn StdError + 'static)) -> Response {
    if let Some(error) = error.downcast_ref() {
        parts(error)
    } else if let Some(HttpError::<&'static str>(status, text)) = error.downcast_ref() {
        (*status, format!("{text}\n"))
    } else if let Some(HttpError::<String>(status, text)) = error.downcast_ref() {
        (*status, format!("{text}\n"))
    } else {
        eprintln!("{error}");
        (500, "internal error\n".to_owned())
    }
    .into_response()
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
        assert_eq!(answer(Error::Quota("ops_per_sec".into())), (429, "over quota: ops_per_sec\n".into()));
        assert_eq!(answer(HttpError(409, "no")), (409, "no\n".into()));
        assert_eq!(answer(HttpError(409, "no".to_owned())), (409, "no\n".into()));
        assert_eq!(answer(Error::Denied("counters = [\"x\"]".into())), (403, "denied\n".into()));
        assert_eq!(answer("a secret"), (500, "internal error\n".into()));
        #[cfg(feature = "json")]
        assert_eq!(answer(crate::Value("{".into()).json::<u8>().unwrap_err()).0, 500);
        assert_eq!(().into_response().status(), 204);
    }
}
