//! Between `request-handler` and the types of the crate `http`.

use super::body::READ_FIRST;
use super::wasi::{answer, has_body, send};
use super::{Body, Request};
use crate::Handlers;
pub use crate::bindings::export_request::exports::numax::runtime::request_handler::Response as Returned;
use crate::bindings::imports::wasi::http::types::ResponseOutparam;
use ::http::header::HOST;
use ::http::{HeaderName, HeaderValue};
use std::cell::RefCell;
use std::error::Error;
use std::io;

/// Bytes of the longest body that is returned. A longer one is streamed, so that the host holds only a part of it.
const MAX_RETURNED: usize = 256 << 10;

#[doc(hidden)]
pub fn respond(
    handlers: &Handlers,
    method: &str,
    url: &str,
    headers: &[u8],
    body: Vec<u8>,
    out: ResponseOutparam,
) -> Option<Returned> {
    let response = answer(handlers, request(method, url, headers, body).map_err(io::Error::other));
    if response.body().is_stream() || response.body().bytes.len() > MAX_RETURNED {
        send(out, response, method == "HEAD");
        return None;
    }
    let (head, body) = response.into_parts();
    let mut headers = Vec::with_capacity(256);
    // The types of the names and values allow no line feed.
    for (name, value) in &head.headers {
        headers.extend_from_slice(name.as_ref());
        headers.push(b':');
        headers.extend_from_slice(value.as_bytes());
        headers.push(b'\n');
    }
    Some(Returned { status: head.status.as_u16(), headers, body: body.bytes, unused: out })
}

fn request(
    method: &str,
    url: &str,
    headers: &[u8],
    mut body: Vec<u8>,
) -> Result<Request, Box<dyn Error + Send + Sync>> {
    let (_, address) = url.split_once('/').ok_or("its URL has no scheme")?;
    let address = address.strip_prefix('/').unwrap_or(address);
    let (authority, target) = address.split_at(address.find('/').ok_or("its URL has no path")?);
    let mut request = Request::default();
    (*request.method_mut(), *request.uri_mut()) = (method.parse()?, target.parse()?);
    request.headers_mut().insert(HOST, authority.parse()?);
    for line in headers.split(|byte| *byte == b'\n') {
        let Some(colon) = line.iter().position(|byte| *byte == b':') else { continue };
        let name = HeaderName::from_bytes(&line[..colon])?;
        let value = &line[colon + 1..];
        request.headers_mut().try_append(name, HeaderValue::from_bytes(value)?)?;
    }
    if has_body(&request) {
        // `http.first_body` can be larger than what `Body::bytes` promises.
        let rest = (body.len() > READ_FIRST).then(|| io::Cursor::new(body.split_off(READ_FIRST)));
        *request.body_mut() = Body::from(body);
        request.body_mut().rest = rest.map(|rest| RefCell::new(Box::new(rest) as _));
    }
    Ok(request)
}
