//! Calls `request-handler`, which takes a whole request and can return a whole response.

use super::GuestResponse;
use super::proxy::response_outparam;
use crate::api::bindings::request::{ReturnedResponse, WithRequest};
use crate::instance::Data;
use crate::linker::headers::{WRONG_LENGTH, check_map_size, is_hop_by_hop};
use crate::serve::body::complete_body;
use crate::serve::reply::body_of;
use bytes::Bytes;
use futures_util::stream;
use http::header::{CONTENT_LENGTH, HOST};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode};
use http_body_util::{BodyExt, StreamBody};
use numax_http::Client;
use numax_http::headers::{allows_body, content_length, trimmed};
use numax_limits::Reservation;
use std::sync::atomic::Ordering::Relaxed;
use wasmtime::{Result, Store, format_err};
use wasmtime_wasi_http::{Error, WasiBody};

/// Bytes of a body that the memory of its connection covers. A longer body counts as its module's memory until it is sent.
const COVERED: usize = 16 << 10;

/// The parts of a request that the guest cannot borrow from it.
pub(super) struct Arguments {
    url: String,
    headers: Vec<u8>,
    body: Bytes,
}

impl Arguments {
    /// None if the request needs `wasi:http`.
    pub(super) fn of(request: &Request<WasiBody>, client: Client) -> Option<Arguments> {
        let body = complete_body(request)?;
        let target = request.uri().path_and_query()?.as_str();
        let authority = match request.uri().authority() {
            Some(authority) => authority.as_str(),
            None => request.headers().get(HOST)?.to_str().ok()?,
        };
        // The guest splits the URL at the first slash after the scheme.
        if !target.starts_with('/') || authority.contains('/') {
            return None;
        }
        let url = [if client.is_https { "https://" } else { "http://" }, authority, target].concat();
        let mut headers = Vec::with_capacity(1 << 10);
        for (name, value) in request.headers().iter().filter(|(name, _)| !is_hop_by_hop(name)) {
            headers.extend_from_slice(name.as_ref());
            headers.push(b':');
            headers.extend_from_slice(value.as_bytes());
            headers.push(b'\n');
        }
        Some(Arguments { url, headers, body })
    }
}

/// Runs the guest until it returns. Returns whether it has responded, and not with 500.
pub(super) async fn call(
    store: &mut Store<Data>,
    handler: &WithRequest,
    method: &str,
    Arguments { url, headers, body }: Arguments,
    respond: impl FnOnce(GuestResponse) + Send + Sync + 'static,
) -> Result<bool> {
    let (out, has_succeeded) = response_outparam(store.data_mut(), respond)?;
    let handler = handler.numax_runtime_request_handler();
    if let Some(ReturnedResponse { status, headers, body, unused }) =
        handler.call_respond(&mut *store, method, &url, &headers, &body, out).await?
    {
        let data = store.data_mut();
        let out = data.table.delete(unused)?;
        let response = response(data, status, headers.into(), body)?;
        if response.status().as_u16() >= 500 {
            data.session.rollback();
        }
        data.session.commit().await?;
        (out.send)(Ok(response));
    }
    Ok(has_succeeded.load(Relaxed))
}

fn response(data: &Data, status: u16, lines: Bytes, body: Vec<u8>) -> Result<Response<WasiBody>> {
    let status = StatusCode::from_u16(status).map_err(|_| format_err!("{status} is not an HTTP status"))?;
    let mut headers = headers(data, &lines)?;
    let has_body = !data.outputs.is_head && allows_body(status);
    if !headers.contains_key(CONTENT_LENGTH) && (has_body || !body.is_empty()) {
        headers.insert(CONTENT_LENGTH, body.len().into());
    }
    let body = if !has_body {
        // hyper would remove the length of a 304 if the body said that it is empty.
        StreamBody::new(stream::empty()).boxed_unsync()
    } else if content_length(&headers) != Some(body.len() as u64) {
        warn(data, WRONG_LENGTH);
        let error = Error::HttpResponseBodySize(Some(body.len() as u64));
        StreamBody::new(stream::iter([Err(error)])).boxed_unsync()
    } else if body.len() > COVERED {
        let memory = data.session.memory.reserve(body.len() as u64)?;
        body_of(Bytes::from_owner(Counted { body, _memory: memory }))
    } else {
        body_of(body.into())
    };
    let mut response = Response::new(body);
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    Ok(response)
}

/// Parses the guest's header lines. The values share their buffer.
fn headers(data: &Data, lines: &Bytes) -> Result<HeaderMap> {
    let parse = |line: &[u8]| {
        let (name, value) = line.split_at(line.iter().position(|byte| *byte == b':')?);
        let value = HeaderValue::from_maybe_shared(lines.slice_ref(trimmed(value.get(1..)?)));
        HeaderName::from_bytes(name).ok().zip(value.ok())
    };
    let lines = || lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let (count, bytes) = lines().fold((0, 0), |(count, bytes), line| (count + 1, bytes + line.len() - 1));
    check_map_size(count, bytes)?;
    // With room for the headers that the host adds.
    let mut headers = HeaderMap::with_capacity(count + 3);
    for line in lines() {
        match parse(line) {
            Some((name, _)) if is_hop_by_hop(&name) => {}
            Some((name, value)) => _ = headers.append(name, value),
            None => {
                let name = line.split(|byte| *byte == b':').next().unwrap_or_default();
                let name = format!("{:.100}", String::from_utf8_lossy(name));
                warn(data, &format!("the header {name:?} was left out: its name or value is not valid"));
            }
        }
    }
    Ok(headers)
}

fn warn(data: &Data, text: &str) {
    let grant = data.session.grant();
    if grant.may_log(&[text]) {
        tracing::warn!(module = grant.name(), "{text}");
    }
}

/// A body with the reservation of its memory.
struct Counted {
    body: Vec<u8>,
    _memory: Reservation,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}
