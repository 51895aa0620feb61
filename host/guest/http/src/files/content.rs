//! Sends stored content in pieces, with conditional and range requests.

use crate::headers::list;
use bytes::Bytes;
use http::header::{self, HeaderName, HeaderValue};
use http::{HeaderMap, Response, StatusCode};
use http_body::{Body, Frame, SizeHint};
use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use std::io;
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;

/// The body of a response with a file. It fails if the file changes during the download.
pub type FileBody = UnsyncBoxBody<Bytes, io::Error>;

/// Limits how many blocking threads read the files of one folder at once.
#[derive(Clone)]
pub struct Readers(Arc<Semaphore>);

impl Readers {
    /// Allows `count` concurrent reads.
    pub fn new(count: usize) -> Readers {
        Readers(Arc::new(Semaphore::new(count)))
    }

    pub(super) async fn read<T: Send + 'static>(
        self,
        read: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let permit = self.0.acquire_owned().await;
        // The thread holds the permit, because the read continues when its request is cancelled.
        Ok(tokio::task::spawn_blocking(move || (read(), permit).0).await?)
    }
}

/// One version of a file.
pub trait Content: Clone + Send + Unpin + 'static {
    /// Its length in bytes.
    fn size(&self) -> u64;

    /// Its entity tag, without the quotes.
    fn etag(&self) -> String;

    /// The first piece of a range that is not empty. The piece has at least one byte, and none beyond the range. Blocks.
    ///
    /// # Errors
    /// This version is gone, or cannot be read.
    fn read(&self, bytes: &Range<u64>) -> io::Result<Bytes>;

    /// Reports a read that failed after the response had begun.
    fn aborted(&self, error: &io::Error);
}

/// Responds to a request with these headers. A `bodiless` response is that to HEAD.
///
/// # Errors
/// The first piece cannot be read.
pub async fn send(
    content: impl Content,
    media_type: HeaderValue,
    headers: HeaderMap,
    bodiless: bool,
    readers: Readers,
) -> io::Result<Response<FileBody>> {
    readers.clone().read(move || answer(content, media_type, &headers, bodiless, readers)).await?
}

/// Like [`send`], on a blocking thread.
pub(super) fn answer(
    content: impl Content,
    media_type: HeaderValue,
    headers: &HeaderMap,
    bodiless: bool,
    readers: Readers,
) -> io::Result<Response<FileBody>> {
    let tag = format!("\"{}\"", content.etag());
    let said = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
    let matches = |other: &[u8]| other == b"*" || other == tag.as_bytes();
    let matches_weakly = |other: &[u8]| matches(other.strip_prefix(b"W/").unwrap_or(other));
    // In the order of RFC 9110, 13.2.2. Responses have no `Last-Modified`, so conditions on dates do not apply.
    let mut response = if headers.contains_key(header::IF_MATCH) && !list(headers, "if-match").any(matches) {
        empty(StatusCode::PRECONDITION_FAILED)
    } else if list(headers, "if-none-match").any(matches_weakly) {
        empty(StatusCode::NOT_MODIFIED)
    } else {
        // Of another version no part would fit to what the client has.
        let range = said(header::RANGE).filter(|_| headers.get(header::IF_RANGE).is_none_or(|of| *of == tag));
        // Only GET has ranges (RFC 9110, 14.2).
        let part =
            range.filter(|_| !bodiless).map_or(Part::Whole, |range| Part::parse(range, content.size()));
        let mut response = answer_part(content, part, bodiless, readers)?;
        response.headers_mut().insert(header::CONTENT_TYPE, media_type);
        response.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        response
    };
    response.headers_mut().insert(header::ETAG, HeaderValue::try_from(tag).map_err(io::Error::other)?);
    response.headers_mut().insert(header::ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    Ok(response)
}

fn answer_part(
    file: impl Content,
    part: Part,
    bodiless: bool,
    readers: Readers,
) -> io::Result<Response<FileBody>> {
    let length = file.size();
    let (status, bytes, content_range) = match part {
        Part::Whole => (StatusCode::OK, 0..length, None),
        Part::Outside => (StatusCode::RANGE_NOT_SATISFIABLE, 0..0, Some(format!("bytes */{length}"))),
        Part::Bytes(bytes) => {
            let content_range = format!("bytes {}-{}/{length}", bytes.start, bytes.end - 1);
            (StatusCode::PARTIAL_CONTENT, bytes, Some(content_range))
        }
    };
    let mut response = empty(status);
    response.headers_mut().insert(header::CONTENT_LENGTH, (bytes.end - bytes.start).into());
    if let Some(Ok(content_range)) = content_range.map(HeaderValue::try_from) {
        response.headers_mut().insert(header::CONTENT_RANGE, content_range);
    }
    if bodiless || bytes.is_empty() {
        return Ok(response);
    }
    let next = Next::Here(file.read(&bytes)?);
    Ok(response.map(|_| Pieces { file, rest: bytes, next, readers }.boxed_unsync()))
}

pub(super) fn empty(status: StatusCode) -> Response<FileBody> {
    let mut response = Response::new(FileBody::default());
    *response.status_mut() = status;
    response
}

/// Which part of a file is asked for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Whole,
    Bytes(Range<u64>),
    Outside,
}

impl Part {
    /// Of a `Range`; what is no part, or several, gets the whole.
    pub(crate) fn parse(text: &str, length: u64) -> Part {
        let Some((from, to)) = text.strip_prefix("bytes=").and_then(|range| range.trim().split_once('-'))
        else {
            return Part::Whole;
        };
        let bytes = match (from.parse::<u64>(), to.parse::<u64>()) {
            (Ok(from), Ok(to)) if from <= to => from..to.saturating_add(1).min(length),
            (Ok(from), Err(_)) if to.is_empty() => from..length,
            (Err(_), Ok(last)) if from.is_empty() => length.saturating_sub(last)..length,
            _ => return Part::Whole,
        };
        if bytes.is_empty() { Part::Outside } else { Part::Bytes(bytes) }
    }
}

/// A file on its way to a client, piece by piece.
struct Pieces<C> {
    file: C,
    /// From the next piece on.
    rest: Range<u64>,
    next: Next,
    readers: Readers,
}

enum Next {
    Here(Bytes),
    Coming(AbortOnDropHandle<io::Result<Bytes>>),
    /// It is read when somebody asks.
    Stored,
}

impl<C: Content> Body for Pieces<C> {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let me = &mut *self;
        if me.rest.is_empty() {
            return Poll::Ready(None);
        }
        if matches!(me.next, Next::Stored) {
            let file = me.file.clone();
            let rest = me.rest.clone();
            let readers = me.readers.clone();
            // A task of its own: a body that is not polled again must not hold a permit.
            let read = tokio::spawn(async move { readers.read(move || file.read(&rest)).await? });
            me.next = Next::Coming(AbortOnDropHandle::new(read));
        }
        let read = match &mut me.next {
            Next::Coming(read) => ready!(Pin::new(read).poll(cx)).unwrap_or_else(|error| Err(error.into())),
            Next::Here(piece) => Ok(std::mem::take(piece)),
            Next::Stored => return Poll::Ready(None),
        };
        me.next = Next::Stored;
        match read {
            Ok(piece) => {
                me.rest.start += u64::try_from(piece.len()).unwrap_or(u64::MAX);
                Poll::Ready(Some(Ok(Frame::data(piece))))
            }
            Err(error) => {
                me.file.aborted(&error);
                me.rest = 0..0;
                Poll::Ready(Some(Err(error)))
            }
        }
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.rest.end - self.rest.start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_inside_or_refused() {
        let parse = |text| Part::parse(text, 10);
        for (text, bytes) in
            [("bytes=0-0", 0..1), ("bytes=2-", 2..10), ("bytes=-3", 7..10), ("bytes=5-99", 5..10)]
        {
            assert_eq!(parse(text), Part::Bytes(bytes), "{text}");
        }
        assert_eq!(parse("bytes=-99"), Part::Bytes(0..10));
        for text in ["bytes=10-", "bytes=10-20", "bytes=-0"] {
            assert_eq!(parse(text), Part::Outside, "{text}");
        }
        for text in ["", "bytes=", "bytes=-", "bytes=3-2", "bytes=0-1,3-4", "lines=0-1", "bytes=+1-x"] {
            assert_eq!(parse(text), Part::Whole, "{text}");
        }
        assert_eq!(Part::parse("bytes=0-", 0), Part::Outside);
        assert_eq!(parse("bytes=0-18446744073709551615"), Part::Bytes(0..10));
    }
}
