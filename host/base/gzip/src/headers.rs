//! Decides from the headers whether to compress a response.

use crate::MIN_BYTES;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_LENGTH, VARY};
use http::{HeaderMap, HeaderValue};

/// Whether a request accepts gzip (RFC 9110, 12.5.3). One without `Accept-Encoding` does not.
#[must_use]
pub fn is_accepted(request: &HeaderMap) -> bool {
    let lines = request.get_all(ACCEPT_ENCODING).iter().filter_map(|line| line.to_str().ok());
    let mut by_wildcard = false;
    for element in lines.flat_map(|line| line.split(',')) {
        let (coding, weight) = element.split_once(';').unwrap_or((element, "q=1"));
        let is_wanted = weight.contains(|digit| matches!(digit, '1'..='9'));
        match coding.trim() {
            "*" => by_wildcard = is_wanted,
            coding if coding.eq_ignore_ascii_case("gzip") => return is_wanted,
            _ => {}
        }
    }
    by_wildcard
}

/// Whether a body of this media type and length is worth compressing. A stream has no length.
#[must_use]
pub fn gains(media_type: &HeaderValue, length: Option<u64>) -> bool {
    let essence = media_type.to_str().unwrap_or_default().split(';').next().unwrap_or_default();
    let is_compressible = essence.starts_with("text/")
        || ["json", "xml"].iter().any(|syntax| essence.ends_with(syntax))
        || matches!(essence, "application/wasm" | "font/ttf" | "font/otf");
    is_compressible && length.is_none_or(|length| length >= MIN_BYTES as u64)
}

/// Tells caches that a response depends on `Accept-Encoding`. Does nothing if the headers are full.
pub fn mark_negotiated(response: &mut HeaderMap) {
    let _ = response.try_append(VARY, HeaderValue::from_static("accept-encoding"));
}

/// Declares the body as gzip. Returns false, and changes nothing, if the headers are full.
pub fn mark_encoded(response: &mut HeaderMap) -> bool {
    let is_marked = response.try_insert(CONTENT_ENCODING, HeaderValue::from_static("gzip")).is_ok();
    if is_marked {
        response.remove(CONTENT_LENGTH);
    }
    is_marked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_is_accepted_by_name_or_wildcard_unless_its_weight_is_zero() {
        let accepts =
            |value| is_accepted(&HeaderMap::from_iter([(ACCEPT_ENCODING, HeaderValue::from_static(value))]));
        for value in ["gzip", "br, GZIP", "deflate, gzip ; q=0.5", "*", "*;q=0, gzip"] {
            assert!(accepts(value), "{value}");
        }
        for value in ["", "identity", "br, zstd", "gzip;q=0", "*, gzip;q=0.000", "*;q=0", "gzipped"] {
            assert!(!accepts(value), "{value}");
        }
        assert!(!is_accepted(&HeaderMap::new()));
    }

    #[test]
    fn only_long_text_gains() {
        let gains = |media_type, length| gains(&HeaderValue::from_static(media_type), length);
        for media_type in
            ["text/html; charset=utf-8", "application/json", "image/svg+xml", "application/wasm"]
        {
            assert!(gains(media_type, Some(2_048)) && gains(media_type, None), "{media_type}");
            assert!(!gains(media_type, Some(2_047)), "{media_type}");
        }
        assert!(!gains("image/png", None) && !gains("application/octet-stream", None));
    }
}
