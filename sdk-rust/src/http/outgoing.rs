//! Between [`fetch`](super::fetch) and `wasi:http/outgoing-handler`.

use super::wasi::{Incoming, Outgoing};
use crate::bindings::imports::wasi::http::{outgoing_handler, types as raw};
use crate::{Error, Result, Value};
use ::http::{Request, Response};
use std::fmt::Display;
use std::io::{Read as _, Write as _};
use std::time::Duration;

pub(super) fn send(request: Request<Vec<u8>>, timeout: Duration) -> Result<Response<Value>> {
    let invalid = || Error::Invalid("the request has a URL, a method or a header that cannot be sent".into());
    let (scheme, host) = request.uri().scheme_str().zip(request.uri().authority()).ok_or_else(invalid)?;
    let origin = format!("{scheme}://{}", host.as_str().rsplit('@').next().unwrap_or_default());
    let failed = |why: &dyn Display| Error::Unavailable(format!("{origin}: {why}"));
    let (sink, coming) = begin(&request, timeout).ok_or_else(invalid)?;
    if let Some(sink) = sink {
        send_body(sink, request.body());
    }
    coming.subscribe().block();
    let answer = coming.get().and_then(Result::ok).ok_or_else(|| failed(&"no answer"))?;
    let answer = answer.map_err(|code| match code {
        raw::ErrorCode::HttpRequestDenied => Error::Denied(format!("network.outbound = [{origin:?}]")),
        raw::ErrorCode::DestinationIpProhibited => {
            Error::Denied(format!("the address of {origin}; see the node's log"))
        }
        raw::ErrorCode::HttpRequestUriInvalid => invalid(),
        code => failed(&reason(&code)),
    })?;
    let mut response = Response::builder().status(answer.status());
    for (name, value) in answer.headers().entries() {
        response = response.header(name, value);
    }
    let mut body = Incoming::new(answer.consume(), answer).ok_or_else(|| failed(&"no body"))?;
    let mut bytes = Vec::new();
    body.read_to_end(&mut bytes).map_err(|e| failed(&e))?;
    response.body(Value(bytes)).map_err(|e| failed(&e))
}

/// The answer says why a body was not taken.
fn send_body(sink: raw::OutgoingBody, body: &[u8]) {
    if sink.write().is_ok_and(|stream| Outgoing(stream).write_all(body).is_ok()) {
        let _ = raw::OutgoingBody::finish(sink, None);
    }
}

fn reason(code: &raw::ErrorCode) -> String {
    use raw::ErrorCode as Code;
    String::from(match code {
        Code::DnsTimeout => "looking up its name took too long",
        Code::DnsError(_) => "its name has no address",
        Code::DestinationIpUnroutable => "there is no route to it",
        Code::ConnectionRefused => "the connection was refused",
        Code::ConnectionTimeout => "connecting took too long",
        Code::ConnectionLimitReached => "the module has too many connections",
        Code::TlsProtocolError => "the TLS handshake failed",
        Code::TlsCertificateError => "its certificate is not trusted",
        Code::HttpResponseTimeout => "its answer took too long",
        other => return other.to_string(),
    })
}

/// Sends the head; gives the body that is to be written, if there is one, and the answer that is to come.
fn begin(
    request: &Request<Vec<u8>>,
    timeout: Duration,
) -> Option<(Option<raw::OutgoingBody>, raw::FutureIncomingResponse)> {
    let headers = raw::Fields::new();
    let url = request.uri();
    let method = request.method().as_str();
    for (name, value) in request.headers() {
        headers.append(name.as_str(), value.as_bytes()).ok()?;
    }
    let has_body = !request.body().is_empty();
    if has_body
        || matches!(method, "POST" | "PUT" | "PATCH")
        || request.headers().contains_key("content-length")
    {
        headers.set("content-length", &[request.body().len().to_string().into()]).ok()?;
    }
    let outgoing = raw::OutgoingRequest::new(headers);
    outgoing.set_method(&raw::Method::Other(method.into())).ok()?;
    outgoing.set_scheme(Some(&raw::Scheme::Other(url.scheme_str()?.into()))).ok()?;
    outgoing.set_authority(Some(url.authority()?.as_str())).ok()?;
    outgoing.set_path_with_query(Some(&url.path_and_query()?.to_string())).ok()?;
    let options = raw::RequestOptions::new();
    let time = Some(timeout.as_nanos().try_into().unwrap_or(u64::MAX));
    options.set_connect_timeout(time).ok()?;
    options.set_first_byte_timeout(time).ok()?;
    options.set_between_bytes_timeout(time).ok()?;
    // The host would send an empty body without a length in chunks.
    let sink = if has_body { Some(outgoing.body().ok()?) } else { None };
    Some((sink, outgoing_handler::handle(outgoing, Some(options)).ok()?))
}
