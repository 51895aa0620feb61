//! Writes and reads in batches.

use wasmcloud_component::http;
use wasmcloud_component::wasi::keyvalue::{batch, store};

struct App;

http::export!(App);

impl http::Server for App {
    fn handle(request: http::IncomingRequest) -> http::Result<http::Response<impl http::OutgoingBody>> {
        let bucket = store::open("tags").unwrap();
        if let Some(tag) = request.uri().query() {
            batch::set_many(&bucket, &[(tag.into(), tag.into())]).unwrap();
        }
        let tags = batch::get_many(&bucket, &bucket.list_keys(None).unwrap().keys).unwrap();
        Ok(http::Response::new(Vec::from_iter(tags.into_iter().flatten().flat_map(|(_, tag)| tag))))
    }
}
