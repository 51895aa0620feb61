//! Reads and checks standard headers.

use http::header::{CONTENT_LENGTH, COOKIE, HOST};
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, Request, StatusCode};

/// The announced length of a body.
pub fn content_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// The same, after it has removed all but the first `Content-Length`. HTTP/2 clients refuse a repeated one.
pub fn single_content_length(headers: &mut HeaderMap) -> Option<u64> {
    let mut values = headers.get_all(CONTENT_LENGTH).iter();
    let first = values.next()?;
    let length = first.to_str().ok().and_then(|text| text.parse().ok());
    if values.next().is_some() {
        let first = first.clone();
        // This fails if the header map is full.
        let _ = headers.try_insert(CONTENT_LENGTH, first);
    }
    length
}

/// A header value without the spaces and tabs around it. HTTP/2 forbids them (RFC 9113, 8.2.1).
pub fn trimmed(mut value: &[u8]) -> &[u8] {
    while let [b' ' | b'\t', rest @ ..] | [rest @ .., b' ' | b'\t'] = value {
        value = rest;
    }
    value
}

/// Whether a final response with this status can have a body.
pub fn allows_body(status: StatusCode) -> bool {
    status != StatusCode::NO_CONTENT && status != StatusCode::NOT_MODIFIED
}

/// Whether a request names exactly one well-formed host. With two, a proxy may have used the other (RFC 9112, 3.2).
pub fn has_valid_host<B>(request: &Request<B>) -> bool {
    let target = request.uri().authority();
    let mut hosts = request.headers().get_all(HOST).iter();
    let is_named = match (hosts.next(), hosts.next()) {
        (None, _) => target.is_some(),
        (Some(host), None) => {
            !host.as_bytes().contains(&b'@') && Authority::try_from(host.as_bytes()).is_ok()
        }
        (Some(_), Some(_)) => false,
    };
    is_named && !target.is_some_and(|target| target.as_str().contains('@'))
}

/// Joins cookie fields into the single header that applications expect (RFC 9113, 8.2.3).
pub fn join_cookies(headers: &mut HeaderMap) {
    let cookies: Vec<_> = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes).collect();
    if cookies.len() > 1
        && let Ok(joined) = HeaderValue::try_from(cookies.join(&b"; "[..]))
    {
        headers.insert(COOKIE, joined);
    }
}

/// The elements of a comma-separated list, over all lines of the header.
pub fn list<'a>(headers: &'a HeaderMap, name: &str) -> impl DoubleEndedIterator<Item = &'a [u8]> + use<'a> {
    let lines = headers.get_all(name).into_iter();
    let elements = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    elements.map(<[u8]>::trim_ascii).filter(|element| !element.is_empty())
}
