//! Says hello with nothing but WASI, so that any host runs it.

use wasip2::http::types::{Fields, IncomingRequest, OutgoingBody, OutgoingResponse, ResponseOutparam};

struct Hello;

wasip2::http::proxy::export!(Hello);

impl wasip2::exports::http::incoming_handler::Guest for Hello {
    fn handle(_: IncomingRequest, out: ResponseOutparam) {
        let response = OutgoingResponse::new(Fields::new());
        let body = response.body().expect("body");
        ResponseOutparam::set(out, Ok(response));
        body.write().expect("stream").blocking_write_and_flush(b"Hello, world!").expect("write");
        OutgoingBody::finish(body, None).expect("finish");
    }
}
