//! Counts visits.

use wasmcloud_component::http;
use wasmcloud_component::wasi::keyvalue::{atomics, store};

struct App;

http::export!(App);

impl http::Server for App {
    fn handle(request: http::IncomingRequest) -> http::Result<http::Response<impl http::OutgoingBody>> {
        let by = u64::from(request.method() == http::Method::POST);
        let visits = atomics::increment(&store::open("").unwrap(), "visits", by).unwrap();
        Ok(http::Response::new(visits.to_string()))
    }
}
