//! A variable of Spin's, and the same through wasi:config.

use spin_sdk::http::{Request, Response};
use spin_sdk::{variables, wit::wasi::config};

#[spin_sdk::http_component]
fn handle(_: Request) -> anyhow::Result<Response> {
    let second = config::store::get("greeting")?.unwrap_or_default();
    Ok(Response::new(200, format!("{} {second}", variables::get("greeting")?)))
}
