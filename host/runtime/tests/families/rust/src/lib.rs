//! Makes the calls that it is told, in one turn: see the README beside this folder.

#[path = "../../../../../../sdk-rust/tests/play/mod.rs"]
mod play;

use numax::http::{IntoResponse as _, Json, Request, Result};
use numax::{Counters, Doc, Docs, Lists, Maps, PnCounters, Registers, Set, Sets, follow, live};
use serde_json::Value;

numax::on!(http => handle);

fn hold(path: &str) -> Result {
    live::recheck(Set("banned"), Some("ada"))?;
    if path == "/live/fragile" && Set("banned").contains("ada")? {
        return Ok((500, "no such user").into_response());
    }
    match path {
        "/live/doc" | "/live/view" => live::edit(Doc("paper"), path == "/live/doc", "Ada")?,
        "/live/news" => live::news(Maps("live:"))?,
        "/live/all" => {
            follow(Counters("live:"))?;
            follow(PnCounters("live:"))?;
            follow(Registers("live:"))?;
            follow(Sets("live:"))?;
            follow(Lists("live:"))?;
            follow(Docs("live:"))?;
        }
        _ => {
            follow(Maps("live:"))?;
            live::listen("chat.*", true)?;
        }
    }
    let mut response = (if Set("banned").contains("ada")? { 403 } else { 200 }, "rust").into_response();
    let friend = numax::http::HeaderValue::from_static("https://friend.example");
    response.headers_mut().insert("access-control-allow-origin", friend);
    Ok(response)
}

fn handle(request: Request) -> Result {
    if request.method() == "GET" && request.uri().path().starts_with("/live/") {
        return hold(request.uri().path());
    }
    if request.method() != "POST" {
        return Ok("rust\n".into_response());
    }
    let calls: Vec<Value> = serde_json::from_slice(&request.into_body().read()?)?;
    Ok(Json(Value::Array(play::play(&calls))).into_response())
}
