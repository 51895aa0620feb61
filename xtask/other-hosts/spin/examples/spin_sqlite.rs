//! Needs a database that numax does not offer.

use spin_sdk::http::{Request, Response};
use spin_sdk::sqlite::Connection;

#[spin_sdk::http_component]
fn handle(_: Request) -> anyhow::Result<Response> {
    let found = Connection::open_default()?.execute("SELECT 1", &[])?;
    Ok(Response::new(200, found.rows.len().to_string()))
}
