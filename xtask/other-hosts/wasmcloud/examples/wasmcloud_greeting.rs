//! A setting, and a line for the log.

use wasmcloud_component::http;
use wasmcloud_component::wasi::config;

struct App;

http::export!(App);

impl http::Server for App {
    fn handle(_: http::IncomingRequest) -> http::Result<http::Response<impl http::OutgoingBody>> {
        wasmcloud_component::info!("somebody is greeted");
        Ok(http::Response::new(config::store::get("greeting").unwrap().unwrap_or_default()))
    }
}
