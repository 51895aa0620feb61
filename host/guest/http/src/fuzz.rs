//! Entry points for the fuzzer. Each returns whether its input was accepted, and panics if an invariant is broken.

use std::net::Ipv4Addr;
use std::path::Component;

use bytes::Bytes;
use http::Request;
use ipnet::Ipv4Net;

use crate::files::{self, Part};
use crate::{Client, headers, http2, proxy};

/// The input is the length of a file in eight bytes, and then a `Range` header. A range is within the file, and not empty.
#[must_use]
pub fn range(input: Bytes) -> bool {
    let Some((length, text)) = input.split_first_chunk() else { return false };
    let length = u64::from_be_bytes(*length);
    let Part::Bytes(range) = Part::parse(&String::from_utf8_lossy(text), length) else { return false };
    assert!(range.start < range.end && range.end <= length);
    assert_eq!(Part::parse(&format!("bytes={}-{}", range.start, range.end - 1), length), Part::Bytes(range));
    true
}

/// A static file is below its folder. Only a trusted proxy can name the client, and the handler sees that one address.
#[must_use]
pub fn request(request: &Request<()>) -> bool {
    let file = files::name(request.uri().path());
    assert!(file.iter().flat_map(|name| name.components()).all(|part| matches!(part, Component::Normal(_))));
    let trusted = [Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 8).into()];
    let mut is_valid = file.is_some();
    for (ip, is_trusted) in [([10, 0, 0, 1], true), ([192, 0, 2, 1], false)] {
        let mut request = request.clone();
        let peer = Client { address: (ip, 1).into(), is_https: false };
        let client = proxy::resolve(&mut request, peer, &trusted);
        assert!(is_trusted || (client.address == peer.address && !client.is_https));
        let named = Vec::from_iter(headers::list(request.headers(), "x-forwarded-for"));
        assert_eq!(named, [client.address.ip().to_string().as_bytes()]);
        headers::join_cookies(request.headers_mut());
        let length = headers::single_content_length(request.headers_mut());
        assert_eq!(length, headers::content_length(request.headers()));
        is_valid &= headers::has_valid_host(&request);
    }
    is_valid
}

/// A client's stream is passed on unchanged, and gives the same frames however it is cut. The first byte says how.
#[must_use]
pub fn http2_frames(input: Bytes) -> bool {
    let Some((cut, stream)) = input.split_first() else { return false };
    let whole = http2::pass_on(stream, usize::MAX);
    assert!(stream.starts_with(&whole.0));
    assert_eq!(whole, http2::pass_on(stream, 1 + usize::from(*cut)));
    whole.0 == stream && !whole.1.is_empty()
}
