//! Counts down through wasi:keyvalue.

use spin_sdk::http::{Method, Request, Response};
use spin_sdk::wit::wasi::keyvalue::{atomics, store};

#[spin_sdk::http_component]
fn handle(request: Request) -> anyhow::Result<Response> {
    let bucket = store::open("default")?;
    if *request.method() == Method::Post {
        atomics::increment(&bucket, "stock", -2)?;
    }
    Ok(Response::new(200, bucket.get("stock")?))
}
