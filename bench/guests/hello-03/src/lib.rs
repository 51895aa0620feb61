//! The guest `hello` for WASI 0.3.

use wasip3::http::types::{ErrorCode, Fields, Request, Response};
use wasip3::{wit_future, wit_stream};

struct Hello;

wasip3::http::service::export!(Hello);

impl wasip3::exports::http::handler::Guest for Hello {
    async fn handle(_: Request) -> Result<Response, ErrorCode> {
        let headers = [("content-type", "text/plain; charset=utf-8"), ("content-length", "13")];
        let headers = Fields::from_list(&headers.map(|(name, value)| (name.into(), value.into())));
        let headers = headers.map_err(|_| ErrorCode::InternalError(None))?;
        let (mut body, contents) = wit_stream::new();
        let (end, trailers) = wit_future::new(|| Ok(None));
        wasip3::spawn(async move {
            body.write_all(b"Hello, world!".into()).await;
            drop((body, end));
        });
        Ok(Response::new(headers, Some(contents), trailers).0)
    }
}
