//! Checks and normalizes the headers of an HTTP/2 request.

use super::received::WINDOW;
use crate::headers::content_length;
use h2::RecvStream;
use http::header::COOKIE;
use http::{HeaderMap, Request, Uri};

/// Cookie fields that count as one header. Browsers keep up to 180 cookies for a site, and send each in its own field.
const MAX_COOKIES: usize = 200;

/// Bytes that a field takes in memory beyond its name and value.
const FIELD_OVERHEAD: usize = 128;

/// Bytes that the task and the h2 state of a queued stream take.
const STREAM_OVERHEAD: usize = 4 << 10;

/// The number of headers, as the header limit counts them.
pub(super) fn header_count(headers: &HeaderMap) -> usize {
    headers.len() - headers.get_all(COOKIE).iter().count().min(MAX_COOKIES).saturating_sub(1)
}

/// The most memory that a request can hold while it is queued. A body can end with trailers of `max_head` bytes.
pub(super) fn queued_size(request: &Request<RecvStream>, max_head: usize) -> usize {
    let uri = request.uri();
    let headers = request.headers();
    let host = uri.authority().map_or("", |host| host.as_str());
    let line = [request.method().as_str(), host, uri.path(), uri.query().unwrap_or("")].map(str::len);
    let fields = headers.iter().map(|(name, value)| name.as_str().len() + value.len() + FIELD_OVERHEAD);
    let data = content_length(headers).unwrap_or(u64::MAX).min(WINDOW.into()) as usize;
    let body = if request.body().is_end_stream() { 0 } else { data + max_head };
    STREAM_OVERHEAD + fields.chain(line).sum::<usize>() + body
}

/// Copies a URI. h2 returns host and path as slices of its buffers, which can be hundreds of kilobytes each.
pub(super) fn copy_uri(uri: &Uri) -> Option<Uri> {
    let mut parts = uri.clone().into_parts();
    parts.authority = parts.authority.map(|host| host.as_str().parse()).transpose().ok()?;
    parts.path_and_query = parts.path_and_query.map(|path| path.as_str().parse()).transpose().ok()?;
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copied_uri_keeps_no_buffer_alive() {
        for text in ["http://x/a?b", "https://x", "x:1", "/a", "*"] {
            let buffer = bytes::Bytes::from(text.to_owned());
            let copy = copy_uri(&Uri::from_maybe_shared(buffer.clone()).unwrap()).unwrap();
            assert!(copy == text && buffer.is_unique(), "{text}");
        }
    }
}
