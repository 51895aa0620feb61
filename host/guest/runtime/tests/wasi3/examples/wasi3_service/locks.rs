//! Runs the steps in a request's query, like the WASI 0.2 guest `locks`.

use crate::body::{read_all, streaming, text};
use futures_util::future::join;
use wasi3::{pause, steps};
use wasip3::clocks::monotonic_clock::wait_for;
use wasip3::http::types::{Request, Response};
use wasip3::wit_bindgen::yield_async;

pub async fn handle(path: &str, query: String, request: Request) -> Response {
    match path {
        "/stream" => streaming(200, &[], async move |mut body| {
            body.write(run(&query, Some(request)).await).await;
            body.finish(None).await;
        }),
        // A second task commits the turn as soon as the first one waits.
        "/two-tasks" => text(200, &join(run(&query, Some(request)), run("commit", None)).await.0),
        _ => text(path[1..].parse().expect("a status"), &run(&query, Some(request)).await),
    }
}

async fn run(script: &str, mut request: Option<Request>) -> String {
    let mut said = Vec::new();
    for step in script.split(';') {
        match step {
            "sleep" => wait_for(1_000_000).await,
            "read" => drop(read_all(request.take().expect("request")).await),
            "fetch" => pause().await,
            "yield" => yield_async().await,
            _ => said.extend(steps::run(step).unwrap_or_else(Some)),
        }
    }
    said.join("|")
}
