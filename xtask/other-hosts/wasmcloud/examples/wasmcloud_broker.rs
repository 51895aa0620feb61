//! Needs a broker that numax does not offer.

use wasmcloud_component::http;
use wasmcloud_component::wasmcloud::messaging::consumer;

struct App;

http::export!(App);

impl http::Server for App {
    fn handle(_: http::IncomingRequest) -> http::Result<http::Response<impl http::OutgoingBody>> {
        Ok(http::Response::new(consumer::request("prices", b"", 100).unwrap().body))
    }
}
