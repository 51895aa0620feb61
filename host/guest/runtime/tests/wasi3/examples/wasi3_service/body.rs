//! Reads and writes bodies.

use wasi3::pause;
use wasip3::http::types::{ErrorCode, Fields, Request, Response};
use wasip3::wit_bindgen::{FutureReader, FutureWriter, StreamReader, StreamResult, StreamWriter};
use wasip3::{spawn, wit_future, wit_stream};

type Trailers = Result<Option<Fields>, ErrorCode>;

/// A body that is being written. Dropping it fails it.
pub struct Body {
    stream: StreamWriter<u8>,
    trailers: FutureWriter<Trailers>,
}

impl Body {
    pub fn new() -> (Body, StreamReader<u8>, FutureReader<Trailers>) {
        let (stream, contents) = wit_stream::new();
        let (trailers, end) = wit_future::new(|| Err(ErrorCode::InternalError(None)));
        (Body { stream, trailers }, contents, end)
    }

    /// Returns false if nobody reads any more.
    pub async fn write(&mut self, bytes: impl Into<Vec<u8>>) -> bool {
        self.stream.write_all(bytes.into()).await.is_empty()
    }

    /// Writes a chunk, and ends the turn once the host has taken it, as a blocking write of WASI 0.2 does.
    pub async fn send(&mut self, text: &str) {
        if self.write(text).await {
            // An empty write completes when there is room again.
            self.stream.write(Vec::new()).await;
        }
        pause().await;
    }

    pub async fn finish(self, trailers: Option<Fields>) {
        drop(self.stream);
        let _ = self.trailers.write(Ok(trailers)).await;
    }
}

pub fn fields(entries: &[(&str, &str)]) -> Fields {
    let entries = Vec::from_iter(entries.iter().map(|&(name, value)| (name.to_owned(), value.into())));
    Fields::from_list(&entries).expect("fields")
}

/// A response whose body another task writes.
pub fn streaming(status: u16, headers: &[(&str, &str)], write: impl AsyncFnOnce(Body) + 'static) -> Response {
    let (body, contents, trailers) = Body::new();
    let response = Response::new(fields(headers), Some(contents), trailers).0;
    response.set_status_code(status).expect("status");
    spawn(async move { write(body).await });
    response
}

pub fn text(status: u16, text: &str) -> Response {
    let text = text.to_owned();
    streaming(status, &[("content-length", &text.len().to_string())], async |mut body| {
        body.write(text).await;
        body.finish(None).await;
    })
}

pub fn contents(request: Request) -> StreamReader<u8> {
    Request::consume_body(request, wit_future::new(|| Ok(())).1).0
}

/// The next chunk, or none at the end.
pub async fn chunk(stream: &mut StreamReader<u8>) -> Option<Vec<u8>> {
    let (status, bytes) = stream.read(Vec::with_capacity(32 << 10)).await;
    (status != StreamResult::Dropped || !bytes.is_empty()).then_some(bytes)
}

pub async fn read_all(request: Request) -> Vec<u8> {
    contents(request).collect().await
}
