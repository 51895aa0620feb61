//! A service whose paths each do one thing for a test.

mod body;
mod locks;
mod outbound;
mod spin;
mod turns;

use body::{read_all, streaming, text};
use std::future::pending;
use wasi3::{count, incr};
use wasip3::clocks::monotonic_clock::wait_for;
use wasip3::http::types::{ErrorCode, Fields, Request, Response};
use wasip3::{spawn, wit_future, wit_stream};

const GRPC: (&str, &str) = ("content-type", "application/grpc");
const STATUS: (&str, &str) = ("grpc-status", "5");
const HOUR: u64 = 3_600_000_000_000;

struct Service;

wasip3::http::service::export!(Service);

impl wasip3::exports::http::handler::Guest for Service {
    async fn handle(request: Request) -> Result<Response, ErrorCode> {
        let target = request.get_path_with_query().unwrap_or_default();
        let (path, query) = target.split_once('?').unwrap_or((&target, ""));
        Ok(match path {
            "/about" => {
                let scheme = request.get_scheme();
                let authority = request.get_authority();
                text(200, &format!("{:?} {scheme:?} {authority:?} {query}", request.get_method()))
            }
            "/status-in-head" => streaming(200, &[GRPC, STATUS], async |body| body.finish(None).await),
            "/status-in-trailers" => {
                streaming(200, &[GRPC], async |body| body.finish(Some(body::fields(&[STATUS]))).await)
            }
            "/status-without-stream" => {
                Response::new(body::fields(&[GRPC, STATUS]), None, wit_future::new(|| Ok(None)).1).0
            }
            "/write-trap" => streaming(200, &[], async |mut body| {
                body.send("one").await;
                read_all(request).await;
                incr("lost");
                body.write("two").await;
                panic!("after a write");
            }),
            "/preempted" => {
                // Its timer expires while the other task computes.
                spawn(wait_for(1_000_000));
                incr("first");
                wasip3::wit_bindgen::yield_async().await;
                println!("computes");
                while count("go") == 0 {}
                for _ in 0..100 {
                    wasip3::wit_bindgen::yield_async().await;
                }
                incr("second");
                text(200, "")
            }
            "/upper" => streaming(200, &[], async |mut body| {
                let mut input = body::contents(request);
                while let Some(chunk) = body::chunk(&mut input).await {
                    body.write(chunk.to_ascii_uppercase()).await;
                }
                body.finish(None).await;
            }),
            // The guest exits, and the host copies the rest.
            "/skip-one" => {
                let (mut input, trailers) = Request::consume_body(request, wit_future::new(|| Ok(())).1);
                input.next().await;
                Response::new(Fields::new(), Some(input), trailers).0
            }
            "/random" => text(200, &wasip3::random::random::get_random_bytes(8).len().to_string()),
            "/sleep" => {
                wait_for(1_000_000).await;
                text(200, "slept")
            }
            "/headers" => {
                let headers = Fields::from_list(&[("connection".into(), "close".into())]).expect("ignored");
                for n in 0..query.parse().expect("a number") {
                    headers.append(&format!("x-{n}"), b"1").expect("append");
                }
                text(200, &headers.copy_all().len().to_string())
            }
            "/leak-body" => streaming(200, &[], async |mut body| {
                body.send("one").await;
                std::mem::forget(body);
            }),
            "/stall-body" => streaming(200, &[], async |mut body| {
                body.send("one").await;
                wait_for(HOUR).await;
            }),
            "/endless-body" => streaming(200, &[], async |mut body| while body.write([b'x'; 1000]).await {}),
            "/outlive" => {
                spawn(wait_for(HOUR));
                text(200, "done")
            }
            "/endless-timers" => {
                incr("lost");
                futures_util::future::join_all((0..30_000).map(|_| wait_for(HOUR))).await;
                text(200, "")
            }
            "/endless-streams" => loop {
                incr("lost");
                std::mem::forget(wit_stream::new::<u8>());
            },
            "/endless-tasks" => loop {
                spawn(pending());
            },
            "/endless-yields" => loop {
                incr("lost");
                wasip3::wit_bindgen::yield_async().await;
            },
            "/200" | "/409" | "/500" | "/stream" | "/two-tasks" => {
                locks::handle(path, query.to_owned(), request).await
            }
            _ if path.starts_with("/call") => outbound::handle(path, query, request).await?,
            _ if path.starts_with("/spin-") => spin::handle(path, query).await,
            _ => turns::handle(path, request).await?,
        })
    }
}
