//! Completes a response with a file, as the host does after `blobs.serve`.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

use super::node::here;
use super::transfers::Download;
use crate::blobs::ServeOptions;
use ::http::header::{self, HeaderName};
use ::http::request::Parts;
use ::http::{HeaderMap, HeaderValue, Method, Response, StatusCode};
use std::ops::Range;

/// What a request says about the part of a file that it wants.
pub(super) struct Wanted {
    method: Method,
    headers: HeaderMap,
}

impl Wanted {
    pub fn of(request: &Parts) -> Self {
        Self { method: request.method.clone(), headers: request.headers.clone() }
    }

    /// Adds the file to a response that has a token, and forgets the request's other tokens.
    pub fn complete(&self, response: &mut Response<Vec<u8>>) {
        let mut downloads = here(|node| std::mem::take(&mut node.task.downloads));
        let token = response.headers_mut().remove("numax-blob");
        let Some(token) = token.filter(|_| response.status() == StatusCode::OK) else { return };
        let Some(download) = token.to_str().ok().and_then(|token| downloads.remove(token)) else {
            *response = Response::default();
            *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
            return;
        };
        let etag = format!("\"{}\"", download.metadata.etag);
        let size = download.bytes.len();
        let (status, part) = self.select(&etag, size);
        let headers = response.headers_mut();
        describe(headers, &download, &etag);
        if status.is_client_error() {
            headers.remove(header::EXPIRES);
            headers.remove("cdn-cache-control");
            set(headers, header::CACHE_CONTROL, "no-store");
        }
        headers.remove(header::CONTENT_ENCODING);
        headers.remove(header::CONTENT_RANGE);
        headers.remove(header::LAST_MODIFIED);
        set(headers, header::CONTENT_LENGTH, part.len());
        match status.as_u16() {
            206 => {
                set(headers, header::CONTENT_RANGE, format!("bytes {}-{}/{size}", part.start, part.end - 1))
            }
            416 => set(headers, header::CONTENT_RANGE, format!("bytes */{size}")),
            304 => drop(headers.remove(header::CONTENT_LENGTH)),
            _ => {}
        }
        *response.status_mut() = status;
        *response.body_mut() =
            if self.method == Method::HEAD { Vec::new() } else { download.bytes[part].into() };
    }

    /// The status, and the bytes to send.
    fn select(&self, etag: &str, size: usize) -> (StatusCode, Range<usize>) {
        let text = |name| self.headers.get(name).and_then(|value| value.to_str().ok());
        let is_known = |tag: &str| tag == "*" || tag.trim_start_matches("W/") == etag;
        if !matches!(self.method, Method::GET | Method::HEAD) {
            return (StatusCode::OK, 0..size);
        }
        if text(header::IF_MATCH)
            .is_some_and(|tags| !tags.split(',').any(|tag| ["*", etag].contains(&tag.trim())))
        {
            return (StatusCode::PRECONDITION_FAILED, 0..0);
        }
        if text(header::IF_NONE_MATCH).is_some_and(|tags| tags.split(',').map(str::trim).any(is_known)) {
            return (StatusCode::NOT_MODIFIED, 0..0);
        }
        let has_range = self.method == Method::GET && text(header::IF_RANGE).is_none_or(|tag| tag == etag);
        match text(header::RANGE).filter(|_| has_range).and_then(|range| byte_range(range, size)) {
            Some(part) if part.is_empty() => (StatusCode::RANGE_NOT_SATISFIABLE, 0..0),
            Some(part) => (StatusCode::PARTIAL_CONTENT, part),
            None => (StatusCode::OK, 0..size),
        }
    }
}

/// The bytes that a `Range` header selects. None unless it has exactly one valid range.
fn byte_range(header: &str, size: usize) -> Option<Range<usize>> {
    match header.strip_prefix("bytes=")?.trim().split_once('-')? {
        ("", length) => Some(size.saturating_sub(length.parse().ok()?)..size),
        (first, "") => Some(first.parse().ok()?..size),
        (first, last) => {
            let first: usize = first.parse().ok()?;
            let last: usize = last.parse().ok()?;
            (first <= last).then(|| first..size.min(last.saturating_add(1)))
        }
    }
}

fn set(headers: &mut HeaderMap, name: HeaderName, value: impl ToString) {
    headers.insert(name, HeaderValue::try_from(value.to_string()).expect("printable ASCII"));
}

fn describe(headers: &mut HeaderMap, Download { metadata, options, .. }: &Download, etag: &str) {
    set(headers, header::CONTENT_TYPE, &metadata.content_type);
    set(headers, header::CONTENT_DISPOSITION, disposition(options));
    set(headers, header::ETAG, etag);
    set(headers, header::ACCEPT_RANGES, "bytes");
    set(headers, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("private, no-cache"));
    let essence = metadata.content_type.split(';').next().unwrap_or_default();
    let is_pdf =
        essence.trim().eq_ignore_ascii_case("application/pdf") && !metadata.content_type.contains(',');
    if options.inline && !is_pdf {
        headers.entry(header::CONTENT_SECURITY_POLICY).or_insert(HeaderValue::from_static("sandbox"));
    }
}

fn disposition(options: &ServeOptions) -> String {
    let kind = if options.inline { "inline" } else { "attachment" };
    let Some(name) = options.filename.as_ref().filter(|name| !name.is_empty()) else { return kind.into() };
    let is_direction_mark =
        |c| matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let name = name.replace(|c: char| c.is_control() || is_direction_mark(c) || matches!(c, '/' | '\\'), "_");
    let ascii = name.replace(|c: char| !c.is_ascii() || matches!(c, '"' | '%' | ';'), "_");
    let encoded = String::from_iter(name.bytes().map(|byte| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    }));
    format!("{kind}; filename=\"{ascii}\"; filename*=UTF-8''{encoded}")
}
