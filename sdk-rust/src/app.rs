//! Apps of axum.

use crate::Error;
use crate::http::{Body, HttpError, Request, Result, body::part, log, status_code};
use ::axum::Router;
use ::axum::body::{Bytes, HttpBody};
use ::axum::response::IntoResponse;
use http_body::Frame;
use http_body_util::BodyExt as _;
use std::cell::RefCell;
use std::io::{self, Read};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use tower_service::Service as _;

/// Marks the answer to an error that takes back: axum makes one of it before we see the error.
#[derive(Clone)]
struct TakeBack;

impl IntoResponse for Error {
    fn into_response(self) -> ::axum::response::Response {
        let (status, text) = crate::http::parts(&self);
        taking_back(status, text)
    }
}

impl<T: ToString> IntoResponse for HttpError<T> {
    fn into_response(self) -> ::axum::response::Response {
        let text = self.1.to_string();
        if self.0 >= 500 {
            log::message(&text);
        }
        taking_back(self.0, text)
    }
}

fn taking_back(status: u16, text: String) -> ::axum::response::Response {
    let mut response = (status_code(status), text).into_response();
    response.extensions_mut().insert(TakeBack);
    response
}

/// What a guest waits for, it waits for in the host: a future is ready when it is polled.
fn now<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return output;
        }
    }
}

/// A request's body that is still coming.
struct Coming<R>(R);

impl<R: Read + Unpin> HttpBody for Coming<R> {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        Poll::Ready(part(&mut self.0).map(|part| Ok(Frame::data(part?.into()))))
    }
}

/// A body of axum as a stream, for example for [`blobs::put`](crate::blobs::put): `Body::from(body).into_reader()`.
impl From<::axum::body::Body> for Body {
    fn from(frames: ::axum::body::Body) -> Self {
        let mut body = Self::default();
        body.rest = Some(RefCell::new(Box::new(Frames { frames, current: Bytes::new() })));
        body
    }
}

/// Reads a body of axum.
struct Frames {
    frames: ::axum::body::Body,
    /// The unread part of the latest frame.
    current: Bytes,
}

impl Read for Frames {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            let Some(frame) = now(self.frames.frame()) else { return Ok(0) };
            self.current = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
        }
        let part = self.current.split_to(into.len().min(self.current.len()));
        (&part[..]).read(into)
    }
}

fn write(mut body: ::axum::body::Body, out: &mut dyn io::Write) -> io::Result<()> {
    while let Some(frame) = now(body.frame()) {
        out.write_all(&frame.map_err(io::Error::other)?.into_data().unwrap_or_default())?;
    }
    Ok(())
}

/// An app of axum as a handler: `numax::on!(http => numax::axum(app))` with `fn app() -> axum::Router`.
///
/// Every response with a status of 400 or more rolls the turn back, because axum gives `Err(status)` and `Ok(status)` the same
/// response. To keep a write, such as the count of failed logins, call [`turn::commit`](crate::turn::commit) first.
pub fn axum(app: fn() -> Router) -> impl Fn(Request) -> Result {
    move |request| {
        let (head, mut body) = request.into_parts();
        let body = match body.rest.take() {
            Some(rest) => {
                ::axum::body::Body::new(Coming(io::Cursor::new(body.bytes).chain(rest.into_inner())))
            }
            None => body.read()?.into(),
        };
        let request = ::http::Request::from_parts(head, body);
        let answer = now(app().call(request)).unwrap_or_else(|never| match never {});
        if answer.status().is_client_error() || answer.extensions().get::<TakeBack>().is_some() {
            crate::turn::rollback();
        }
        // axum has put the length into the head, where it is known.
        Ok(answer.map(|body| Body::stream(|out| write(body, out))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_bodies_are_streams_both_ways() {
        let echo = axum(|| Router::new().fallback(async |body: ::axum::body::Body| body));
        let ask = |rest: Box<dyn Read + Send>| {
            let mut body = Body::from("first ");
            body.rest = Some(rest.into());
            echo(Request::new(body)).unwrap().into_body()
        };
        assert_eq!(ask(Box::new(&b"second"[..])).read().unwrap(), b"first second");

        struct Broken;
        impl Read for Broken {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::ErrorKind::UnexpectedEof.into())
            }
        }
        assert!(ask(Box::new(Broken)).read().is_err(), "the answer has begun before the request's end");
    }
}
