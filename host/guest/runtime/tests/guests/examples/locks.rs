//! Runs the [steps](test_guests::steps) in a request's query, or in the key of a counter that another node has changed.

use numax::{Counters, RemoteOp};
use test_guests::{answer, read_all, response, steps, target, write};
use wasip2::http::outgoing_handler;
use wasip2::http::types::{Fields, IncomingRequest, OutgoingBody, OutgoingRequest, ResponseOutparam};

struct Locks;

wasip2::http::proxy::export!(Locks);

numax::on_remote_op! {
    Counters("run:") => on_operation,
}

fn on_operation(operation: &RemoteOp) -> numax::Result {
    run(&operation.key["run:".len()..], None);
    Ok(())
}

impl wasip2::exports::http::incoming_handler::Guest for Locks {
    fn handle(request: IncomingRequest, out: ResponseOutparam) {
        let (path, query) = target(&request);
        if path != "/stream" {
            return answer(out, path[1..].parse().expect("a status"), &run(&query, Some(&request)));
        }
        let (response, body) = response(200, None);
        ResponseOutparam::set(out, Ok(response));
        let stream = body.write().expect("write");
        write(&stream, run(&query, Some(&request)).as_bytes());
        drop(stream);
        OutgoingBody::finish(body, None).expect("finish");
    }
}

fn run(script: &str, request: Option<&IncomingRequest>) -> String {
    let mut said = Vec::new();
    for step in script.split(';') {
        match step {
            "sleep" => wasip2::clocks::monotonic_clock::subscribe_duration(1_000_000).block(),
            "read" => {
                drop(read_all(&request.expect("request").consume().expect("body").stream().expect("stream")))
            }
            // The request has no address, and goes nowhere.
            "fetch" => drop(outgoing_handler::handle(OutgoingRequest::new(Fields::new()), None)),
            "upload" => {
                let request = OutgoingRequest::new(Fields::new());
                let body = request.body().expect("body");
                write(&body.write().expect("write"), b"x");
            }
            _ => said.extend(steps::run(step).unwrap_or_else(Some)),
        }
    }
    said.join("|")
}
