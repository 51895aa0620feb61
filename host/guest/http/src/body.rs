//! Request bodies, with a size limit and a timeout.

use crate::clock::Clock;
use crate::config::Config;
use crate::connection::{Connection, Direction};
use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use http_body_util::combinators::BoxBody;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

/// Why a request body could not be read.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// The body exceeds its limit, which is given.
    #[error("the request body is larger than {0} bytes")]
    TooLarge(usize),
    /// The client exceeded [`Config::slow_timeout`].
    #[error("the request body arrived too slowly")]
    Timeout,
    /// An HTTP/1 body is malformed or incomplete.
    #[error(transparent)]
    Http1(#[from] hyper::Error),
    /// An HTTP/2 stream failed.
    #[error(transparent)]
    Http2(#[from] h2::Error),
}

/// The body of a request in either HTTP version.
pub struct RequestBody(Option<Box<Limited>>);

struct Limited {
    source: BoxBody<Bytes, BodyError>,
    length: usize,
    max_length: usize,
    clock: Clock,
    /// The part of the socket's byte count that the clock has been credited with, or that came before this body.
    credited: usize,
    /// What is left of [`Config::multiplexing_timeout`].
    extension: Duration,
}

impl RequestBody {
    pub(crate) fn new<B>(source: B, config: &Config, connection: &Arc<Connection>) -> RequestBody
    where
        B: Body<Data = Bytes, Error: Into<BodyError>> + Send + Sync + 'static,
    {
        RequestBody((!source.is_end_stream()).then(|| {
            Box::new(Limited {
                source: source.map_err(Into::into).boxed(),
                length: 0,
                max_length: config.max_body,
                clock: Clock::new(config.slow_timeout, connection.clone(), Direction::Request),
                credited: connection.count_transferred(Direction::Request, 0),
                extension: config.multiplexing_timeout,
            })
        }))
    }

    /// Replaces [`Config::max_body`] for this request.
    pub fn set_limit(&mut self, bytes: usize) {
        if let Some(body) = &mut self.0 {
            body.max_length = bytes;
        }
    }
}

impl Limited {
    /// Streams take turns on a slow link, so the bytes of other streams count once this body's own time is up.
    fn has_timed_out(&mut self, cx: &mut Context<'_>) -> bool {
        while self.clock.wait(cx) {
            let total = self.clock.count_transferred(0);
            let others = total.wrapping_sub(std::mem::replace(&mut self.credited, total));
            if others == 0 || self.extension.is_zero() {
                return true;
            }
            self.clock.progress(others);
            self.extension = self.extension.saturating_sub(self.clock.left());
        }
        false
    }

    fn count(&mut self, bytes: usize) -> Result<(), BodyError> {
        self.clock.progress(bytes);
        self.clock.count_transferred(bytes);
        self.credited = self.credited.wrapping_add(bytes);
        self.length = self.length.saturating_add(bytes);
        if self.length > self.max_length { Err(BodyError::TooLarge(self.max_length)) } else { Ok(()) }
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        // Once the response is sent, hyper no longer reports the end of a body that has reached its announced length.
        let Some(body) = self.0.as_mut().filter(|body| !body.source.is_end_stream()) else {
            return Poll::Ready(None);
        };
        let polled = Pin::new(&mut body.source).poll_frame(cx);
        match &polled {
            Poll::Ready(Some(Ok(frame))) => body.count(frame.data_ref().map_or(0, Bytes::len))?,
            Poll::Ready(_) => body.clock.progress(0),
            Poll::Pending if body.has_timed_out(cx) => return Poll::Ready(Some(Err(BodyError::Timeout))),
            Poll::Pending => {}
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.0.as_ref().is_none_or(|body| body.source.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.0.as_ref().map_or_else(|| SizeHint::with_exact(0), |body| body.source.size_hint())
    }
}
