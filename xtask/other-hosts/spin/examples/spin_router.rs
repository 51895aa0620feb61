//! A router that matches the path below the component's route, which it reads from the header `spin-path-info`.

use spin_sdk::http::{Params, Request, Response, Router};

#[spin_sdk::http_component]
fn handle(request: Request) -> Response {
    let mut router = Router::suffix();
    router.any("/", |_: Request, _: Params| Response::new(200, "root"));
    router.handle(request)
}
