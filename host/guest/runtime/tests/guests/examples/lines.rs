//! Exports `request-handler` without the SDK's checks. It returns the request's body as its header lines, and the query as its status.

use numax::bindings::export_request::exports::numax::runtime::request_handler::{Guest, Response};
use numax::bindings::imports::wasi::http::types::ResponseOutparam as Out;
use wasip2::http::types::{IncomingRequest, ResponseOutparam};

struct Lines;

wasip2::http::proxy::export!(Lines);
numax::bindings::export_request::__export_request!(Lines with_types_in numax::bindings::export_request);

impl wasip2::exports::http::incoming_handler::Guest for Lines {
    fn handle(request: IncomingRequest, out: ResponseOutparam) {
        test_guests::read_all(&request.consume().expect("a body").stream().expect("a stream"));
        test_guests::answer(out, 200, "wasi:http");
    }
}

impl Guest for Lines {
    fn respond(_method: String, url: String, _headers: Vec<u8>, body: Vec<u8>, out: Out) -> Option<Response> {
        test_guests::incr("calls");
        let status = url.split_once('?').map_or(Ok(200), |(_, status)| status.parse()).ok()?;
        Some(Response { status, headers: body, body: b"one call".to_vec(), unused: out })
    }
}
