//! Calls the server whose address is the query.

use crate::body::{Body, read_all, text};
use futures_util::future::{join, join_all};
use wasi3::incr;
use wasip3::http::client::send;
use wasip3::http::types::{ErrorCode, Fields, Method, Request, Response, Scheme};
use wasip3::wit_future;

pub async fn handle(path: &str, server: &str, incoming: Request) -> Result<Response, ErrorCode> {
    incr("before");
    Ok(match path {
        "/call" => text(200, &outcome(send(get(server)).await).await),
        "/call-three" => {
            text(200, &join_all((0..3).map(async |_| outcome(send(get(server)).await).await)).await.concat())
        }
        "/call-empty-paths" => {
            for path in [None, Some(""), Some("?a=1")] {
                let request = get(server);
                request.set_path_with_query(path).expect("path");
                send(request).await?;
            }
            text(200, "")
        }
        "/call-proxy" => send(get(server)).await?,
        "/call-trap" => join(send(get(server)), async { panic!("after the request has started") }).await.0?,
        // Writes a chunk, waits for the end of its own request, and writes another one.
        _ => {
            let (mut body, contents, trailers) = Body::new();
            let (request, sent) = Request::new(Fields::new(), Some(contents), trailers, None);
            request.set_method(&Method::Post).expect("method");
            let write = async {
                body.write("one").await;
                read_all(incoming).await;
                incr("between");
                body.write("two").await;
                body.finish(None).await;
            };
            let answer = outcome(join(send(to(server, request)), write).await.0).await;
            text(200, &format!("{answer} {:?}", sent.await))
        }
    })
}

fn get(server: &str) -> Request {
    to(server, Request::new(Fields::new(), None, wit_future::new(|| Ok(None)).1, None).0)
}

fn to(server: &str, request: Request) -> Request {
    request.set_scheme(Some(&Scheme::Http)).expect("scheme");
    request.set_authority(Some(server)).expect("authority");
    request.set_path_with_query(Some("/")).expect("path");
    request
}

/// The body of the response, or the error.
async fn outcome(response: Result<Response, ErrorCode>) -> String {
    match response {
        Ok(response) => {
            let contents = Response::consume_body(response, wit_future::new(|| Ok(())).1).0;
            String::from_utf8(contents.collect().await).expect("text")
        }
        Err(code) => format!("{code:?}"),
    }
}
