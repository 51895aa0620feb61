//! Shows what `wasmcloud_visits` counts, behind Spin's router.

use spin_sdk::http::{Params, Request, Response, Router};
use spin_sdk::key_value::Store;

#[spin_sdk::http_component]
fn handle(request: Request) -> anyhow::Result<Response> {
    let mut router = Router::new();
    router.any("/*", |_: Request, _: Params| {
        anyhow::Ok(Response::new(200, Store::open_default()?.get("visits")?))
    });
    Ok(router.handle(request))
}
