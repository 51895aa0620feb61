//! Notes in Spin's own store.

use spin_sdk::http::{Method, Request, Response};
use spin_sdk::key_value::Store;

#[spin_sdk::http_component]
fn handle(request: Request) -> anyhow::Result<Response> {
    let store = Store::open("notes")?;
    if *request.method() == Method::Post {
        store.set(request.query(), request.body())?;
    }
    let mut notes = Vec::new();
    for key in store.get_keys()? {
        notes.extend(store.get(&key)?.unwrap_or_default());
    }
    Ok(Response::new(200, notes))
}
