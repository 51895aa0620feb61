//! Takes seats by compare-and-swap.

use spin_sdk::http::{Method, Request, Response};
use spin_sdk::wit::wasi::keyvalue::{atomics, batch, store};

#[spin_sdk::http_component]
fn handle(request: Request) -> anyhow::Result<Response> {
    let bucket = store::open("seats")?;
    if *request.method() == Method::Post {
        let seat = atomics::Cas::new(&bucket, request.query())?;
        if seat.current()?.is_some() || atomics::swap(seat, request.body()).is_err() {
            return Ok(Response::new(409, "taken"));
        }
    }
    let seats = batch::get_many(&bucket, &bucket.list_keys(None)?.keys)?;
    Ok(Response::new(200, Vec::from_iter(seats.into_iter().filter_map(|(_, who)| who).flatten())))
}
