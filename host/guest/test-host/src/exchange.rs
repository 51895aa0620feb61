//! Converts the heads of HTTP requests and responses. Bodies stay with the client, unless the node sends its own.

use crate::json::{self, Json};
use crate::protocol::{Headers, RequestHead};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use serde_json::{Value, json};

/// Leaves out a line that is not valid, as the server does.
fn header_map(lines: &Headers) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in lines {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes()))
        {
            // This fails only if the map is full.
            let _ = headers.try_append(name, value);
        }
    }
    headers
}

pub(crate) fn request(head: &RequestHead) -> Result<Request<()>, String> {
    let mut request = Request::new(());
    *request.method_mut() =
        head.method.parse().map_err(|_| format!("{:?} is not an HTTP method", head.method))?;
    // A test may leave a space in its path unescaped. The path only selects the limit of the body.
    *request.uri_mut() = head.path.replace(' ', "%20").parse().unwrap_or_default();
    *request.headers_mut() = header_map(&head.headers);
    Ok(request)
}

pub(crate) fn response_head(status: u16, headers: &Headers) -> Result<Response<()>, String> {
    let mut response = Response::new(());
    *response.status_mut() = status.try_into().map_err(|_| format!("{status} is not an HTTP status"))?;
    *response.headers_mut() = header_map(headers);
    Ok(response)
}

pub(crate) fn encode_response(response: Response<Option<Bytes>>) -> Value {
    let (head, body) = response.into_parts();
    let lines = head
        .headers
        .iter()
        .map(|(name, value)| json!([name.as_str(), String::from_utf8_lossy(value.as_bytes())]));
    json::object([
        ("status", head.status.as_u16().into()),
        ("headers", lines.collect()),
        ("body", body.map(Vec::<u8>::from).encode()),
    ])
}
