//! Between `wasi:http` and the types of the crate `http`.

use super::body::READ_FIRST;
use super::{Body, IntoResponse as _, Request, Response, log};
use crate::Handlers;
use crate::bindings::imports::wasi::http::types as raw;
use crate::bindings::imports::wasi::io::streams::{InputStream, OutputStream, StreamError};
use ::http::header::{CONTENT_LENGTH, HOST};
use ::http::{HeaderName, Method};
use std::cell::RefCell;
use std::io::{self, Read, Write};

/// Bytes asked for at a time.
const STEP: usize = 64 << 10;

#[doc(hidden)]
pub fn serve(handlers: &Handlers, incoming: raw::IncomingRequest, out: raw::ResponseOutparam) {
    let request = request(incoming);
    let is_head = request.as_ref().is_ok_and(|request| request.method() == Method::HEAD);
    send(out, answer(handlers, request), is_head);
}

pub(super) fn answer(handlers: &Handlers, request: io::Result<Request>) -> Response {
    match request {
        Ok(request) => handlers.answer(request).unwrap_or_default(),
        Err(e) => (400, format!("the request cannot be read: {e}\n")).into_response(),
    }
}

/// Whether the handler gets the request's body. Finding a body empty takes five calls of the host.
pub(super) fn has_body(request: &Request) -> bool {
    !matches!(*request.method(), Method::GET | Method::HEAD) || request.headers().contains_key(CONTENT_LENGTH)
}

fn request(incoming: raw::IncomingRequest) -> io::Result<Request> {
    let method = match incoming.method() {
        raw::Method::Get => Method::GET,
        raw::Method::Head => Method::HEAD,
        raw::Method::Post => Method::POST,
        raw::Method::Put => Method::PUT,
        raw::Method::Delete => Method::DELETE,
        raw::Method::Connect => Method::CONNECT,
        raw::Method::Options => Method::OPTIONS,
        raw::Method::Trace => Method::TRACE,
        raw::Method::Patch => Method::PATCH,
        raw::Method::Other(other) => other.parse().map_err(io::Error::other)?,
    };
    let target = incoming.path_with_query().unwrap_or_else(|| "/".into());
    let mut request = Request::default();
    (*request.method_mut(), *request.uri_mut()) = (method, target.try_into().map_err(io::Error::other)?);
    if let Some(host) = incoming.authority() {
        request.headers_mut().insert(HOST, host.try_into().map_err(io::Error::other)?);
    }
    for (name, value) in incoming.headers().entries() {
        let name = HeaderName::try_from(name).map_err(io::Error::other)?;
        let value = value.try_into().map_err(io::Error::other)?;
        request.headers_mut().try_append(name, value).map_err(io::Error::other)?;
    }
    if !has_body(&request) {
        return Ok(request);
    }
    let mut body =
        Incoming::new(incoming.consume(), incoming).ok_or_else(|| io::Error::other("its body was taken"))?;
    let mut bytes = Vec::new();
    while bytes.len() <= READ_FIRST && body.part(&mut bytes, STEP)? {}
    let more = (bytes.len() > READ_FIRST).then(|| bytes.split_off(READ_FIRST));
    let mut whole = Body::from(bytes);
    whole.rest = more.map(|more| RefCell::new(Box::new(io::Cursor::new(more).chain(body)) as _));
    *request.body_mut() = whole;
    Ok(request)
}

/// What of a request or an answer is still to come. A stream goes before its body, and that before its message.
pub(super) struct Incoming<M> {
    stream: InputStream,
    _body: raw::IncomingBody,
    _message: M,
    /// Why it was cut off. The stream says so once, and then that it has ended.
    failure: Option<String>,
}

impl<M> Incoming<M> {
    pub(super) fn new(body: Result<raw::IncomingBody, ()>, message: M) -> Option<Self> {
        let body = body.ok()?;
        Some(Self { stream: body.stream().ok()?, _body: body, _message: message, failure: None })
    }

    /// Adds a part of at most so many bytes; false at the end.
    fn part(&mut self, bytes: &mut Vec<u8>, most: usize) -> io::Result<bool> {
        match self.stream.blocking_read(most.min(STEP) as u64) {
            Ok(part) => {
                bytes.extend(part);
                Ok(true)
            }
            Err(StreamError::Closed) => {
                self.failure.as_deref().map_or(Ok(false), |why| Err(io::Error::other(why)))
            }
            Err(StreamError::LastOperationFailed(e)) => {
                Err(io::Error::other(self.failure.insert(e.to_debug_string()).as_str()))
            }
        }
    }
}

impl<M> Read for Incoming<M> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let mut part = Vec::new();
        while part.is_empty() && !into.is_empty() {
            if !self.part(&mut part, into.len())? {
                return Ok(0);
            }
        }
        into[..part.len()].copy_from_slice(&part);
        Ok(part.len())
    }
}

pub(super) fn send(out: raw::ResponseOutparam, answer: Response, is_head: bool) {
    let (head, body) = answer.into_parts();
    let mut headers = Vec::with_capacity(head.headers.len() + 1);
    headers.extend(
        head.headers.iter().map(|(name, value)| (name.as_str().to_owned(), value.as_bytes().to_vec())),
    );
    // In a response to HEAD and in a 304, an empty body says nothing about the length of the resource.
    let has_length = !(body.is_stream() || body.bytes.is_empty() && (is_head || head.status == 304));
    if has_length && !head.headers.contains_key(CONTENT_LENGTH) {
        // A known length spares the client the chunks.
        headers.push(("content-length".to_owned(), body.bytes.len().to_string().into()));
    }
    let outgoing =
        raw::OutgoingResponse::new(raw::Fields::from_list(&headers).unwrap_or_else(|_| allowed(&headers)));
    if head.status != 200 {
        // Every status that the crate `http` takes is one.
        let _ = outgoing.set_status_code(head.status.as_u16());
    }
    let sink = outgoing.body();
    raw::ResponseOutparam::set(out, Ok(outgoing));
    let Ok(sink) = sink else { return };
    if let Ok(Err(e)) = sink.write().map(|stream| body.write(&mut Outgoing(stream))) {
        // Without its end the client sees that the body is not whole.
        crate::turn::rollback();
        log::message(&format!("the answer was cut off: {}", log::with_causes(&e)));
        return;
    }
    let _ = raw::OutgoingBody::finish(sink, None);
}

/// Those of these headers that the host takes.
fn allowed(headers: &[(String, Vec<u8>)]) -> raw::Fields {
    let fields = raw::Fields::new();
    for (name, value) in headers {
        if let Err(error) = fields.append(name, value) {
            eprintln!("the header {name} was left out: {error}");
        }
    }
    fields
}

pub(super) struct Outgoing(pub(super) OutputStream);

impl Write for Outgoing {
    /// Writes as much as the host has room for, and waits until it has some.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let gone = |_| io::Error::from(io::ErrorKind::BrokenPipe);
        loop {
            let room = usize::try_from(self.0.check_write().map_err(gone)?).unwrap_or(usize::MAX);
            if room > 0 || bytes.is_empty() {
                let part = &bytes[..room.min(bytes.len())];
                self.0.write(part).map_err(gone)?;
                return Ok(part.len());
            }
            self.0.subscribe().block();
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}
