//! An HTTP server as other hosts' toolchains build it: a program that uses nothing of numax, and whose `main` must not run.

use wasip2::clocks::monotonic_clock::subscribe_duration;
use wasip2::http::outgoing_handler;
use wasip2::http::types::{
    Fields, IncomingRequest, OutgoingBody, OutgoingRequest, OutgoingResponse, ResponseOutparam, Scheme,
};

struct Server;

wasip2::http::proxy::export!(Server);

impl wasip2::exports::http::incoming_handler::Guest for Server {
    fn handle(request: IncomingRequest, out: ResponseOutparam) {
        let target = request.path_with_query().unwrap_or_default();
        let (path, query) = target.split_once('?').unwrap_or((&target, ""));
        let grpc = ("content-type", "application/grpc");
        let status = ("grpc-status", "5");
        match path {
            "/status-in-head" => respond(out, &[grpc, status], b"", None),
            "/status-in-head-empty-trailers" => respond(out, &[grpc, status], b"", Some(&[])),
            "/status-in-trailers" => respond(out, &[grpc], b"", Some(&[status])),
            "/status-after-length" => respond(out, &[grpc, ("content-length", "0")], b"", Some(&[status])),
            "/status-after-message" => {
                respond(out, &[grpc, ("grpc-status", "0")], b"message", Some(&[status]))
            }
            "/call-empty-paths" => {
                for path in [None, Some(""), Some("?a=1")] {
                    let request = OutgoingRequest::new(Fields::new());
                    request.set_scheme(Some(&Scheme::Http)).expect("scheme");
                    request.set_authority(Some(query)).expect("authority");
                    request.set_path_with_query(path).expect("path");
                    outgoing_handler::handle(request, None).expect("a request").subscribe().block();
                }
                respond(out, &[], b"", None);
            }
            _ => respond(out, &[], b"served", None),
        }
    }
}

fn fields(entries: &[(&str, &str)]) -> Fields {
    let entries = Vec::from_iter(entries.iter().map(|&(name, value)| (name.to_owned(), value.into())));
    Fields::from_list(&entries).expect("fields")
}

/// The body ends a moment after the head is set.
fn respond(out: ResponseOutparam, headers: &[(&str, &str)], bytes: &[u8], trailers: Option<&[(&str, &str)]>) {
    let response = OutgoingResponse::new(fields(headers));
    let body = response.body().expect("body");
    ResponseOutparam::set(out, Ok(response));
    subscribe_duration(5_000_000).block();
    body.write().expect("stream").blocking_write_and_flush(bytes).expect("write");
    OutgoingBody::finish(body, trailers.map(fields)).expect("finish");
}

fn main() {
    panic!("the main of a server was called");
}
