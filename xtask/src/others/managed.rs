//! A node that a test manages through its REST API.

use crate::lan::hosts::{Lan, Process};
use anyhow::Result;
use serde_json::Value;

/// The API listener, as host 1 sees it.
pub const ORIGIN: &str = "http://127.0.0.1:9102";
pub const TOKEN: &str = "the-admin-token-of-this-test";

/// Starts a node without modules on host 1, and waits for its API. All its files are in the host's folder.
pub fn start(lan: &Lan, flags: &str) -> Result<Process> {
    let variables = format!(r#"NX_API_TOKEN={TOKEN} HOME="$PWD" XDG_CACHE_HOME="$PWD/cache""#);
    let serve = "numax serve --api-listen 127.0.0.1:9102 --http 0.0.0.0:8080";
    let node = lan.spawn(1, &format!("env {variables} {serve} {flags}"))?;
    lan.until("the API", [1], |_| Ok(get(lan, "ready")?["state"] == "ready"))?;
    Ok(node)
}

/// Calls a route with curl. An error status is an error.
pub fn call(lan: &Lan, route: &str, flags: &str) -> Result<String> {
    lan.run(1, &format!("curl -fsS --oauth2-bearer {TOKEN} {flags} {ORIGIN}/api/v1/{route}"))
}

pub fn get(lan: &Lan, route: &str) -> Result<Value> {
    Ok(serde_json::from_str(&call(lan, route, "")?)?)
}

/// Uploads the example guest as the module `visits`.
pub fn upload(lan: &Lan) -> Result<()> {
    call(lan, "modules/visits", "-X PUT -F component=@app.wasm -F policy=@app.policy.toml").map(drop)
}
