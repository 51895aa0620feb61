//! Serves a request on a test node. The bodies stay in this process, unless the node sends a file.

use crate::http::body::READ_FIRST;
use crate::http::{Body, Request, Response};
use crate::test_host::node::TestNode;
use crate::test_host::session::Session;
use crate::test_host::wire::decode;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::io::{self, Read, Write};
use std::sync::Arc;

/// The default of the node's `http.max_body`.
const MAX_BODY: usize = 16 << 20;

type WholeResponse = ::http::Response<Vec<u8>>;

pub(super) fn serve(
    node: &Arc<TestNode>,
    handle: impl FnOnce(Request) -> Response,
    request: Request,
) -> WholeResponse {
    let (head, body) = request.into_parts();
    let bytes = body.read().expect("a body");
    let described = json!({
        "method": head.method.as_str(),
        "path": head.uri.path(),
        "headers": header_lines(&head.headers),
        "length": bytes.len(),
        "max-body": node.state().max_body.unwrap_or(MAX_BODY),
    });
    let mut begun = node.request(json!({ "op": "begin", "kind": "handler", "request": described }));
    if !begun["response"].is_null() {
        return response_of_node(begun["response"].take(), Vec::new());
    }
    let session = Session::of_reply(node, &begun);
    session.run(|| respond(&session, handle(Request::from_parts(head, arriving(bytes)))))
}

fn respond(session: &Session, response: Response) -> WholeResponse {
    let (mut head, body) = response.into_parts();
    if head.status == 503 {
        head.headers.entry(::http::header::RETRY_AFTER).or_insert(1.into());
    }
    let request =
        json!({ "op": "respond", "status": head.status.as_u16(), "headers": header_lines(&head.headers) });
    let replacement = session.request(request).expect("a commit has no error");
    let mut sent = Sent(Vec::new());
    body.write(&mut sent).expect("a body");
    match replacement {
        Value::Null => WholeResponse::from_parts(head, sent.0),
        replacement => response_of_node(replacement, sent.0),
    }
}

fn header_lines(headers: &::http::HeaderMap) -> Value {
    headers
        .iter()
        .map(|(name, value)| json!([name.as_str(), String::from_utf8_lossy(value.as_bytes())]))
        .collect()
}

/// A response that the node has made. If it has no body, that of the guest is sent.
fn response_of_node(mut json: Value, guest_body: Vec<u8>) -> WholeResponse {
    let mut response = ::http::Response::builder().status(decode::<u32>(json["status"].take()) as u16);
    for (name, value) in decode::<Vec<(String, String)>>(json["headers"].take()) {
        response = response.header(name, value);
    }
    let body: Option<Vec<u8>> = decode(json["body"].take());
    response.body(body.unwrap_or(guest_body)).expect("a valid response")
}

/// A body of which only the first megabyte has arrived.
fn arriving(mut bytes: Vec<u8>) -> Body {
    let more = (bytes.len() > READ_FIRST).then(|| bytes.split_off(READ_FIRST));
    let mut body = Body::from(bytes);
    body.rest = more.map(|more| RefCell::new(Box::new(Arrival.chain(io::Cursor::new(more))) as _));
    body
}

/// Comes before the rest of a large body: waiting for that ends the turn.
struct Arrival;

impl Read for Arrival {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Session::current().wait("body");
        Ok(0)
    }
}

/// The body of a response. Each part ends the turn.
struct Sent(Vec<u8>);

impl Write for Sent {
    fn write(&mut self, part: &[u8]) -> io::Result<usize> {
        crate::turn::commit();
        self.0.write(part)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
