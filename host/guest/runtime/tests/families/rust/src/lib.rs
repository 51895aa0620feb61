//! Makes the calls that it is told, in one turn: see the README beside this folder.

#[path = "../../../../../../../sdk-rust/tests/play/mod.rs"]
mod play;

use numax::http::{Body, HttpError, IntoResponse as _, Json, Request, RequestExt as _, Result};
use numax::{Counter, Error, expiring};
use numax::{Counters, Doc, Docs, Lists, Maps, PnCounters, Registers, Set, Sets, blobs, follow, live, sql};
use serde_json::Value;

numax::on!(http => handle, job(play::jobs::MAIL) => play::jobs::deliver);

fn hold(path: &str) -> Result {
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
            live::listen_pattern("chat.*", true)?;
        }
    }
    let mut response = (if Set("banned").contains("ada")? { 403 } else { 200 }, "rust").into_response();
    let friend = numax::http::HeaderValue::from_static("https://friend.example");
    response.headers_mut().insert("access-control-allow-origin", friend);
    Ok(response)
}

/// Follows each parameter `q` of the URL, with the `p` after it as its parameters. A `key` applies to all.
fn follow_queries(request: &Request) -> Result {
    let mut queries = Vec::<(String, Value)>::new();
    for pair in request.uri().query().unwrap_or_default().split('&') {
        // The SDK decodes only the first parameter of a name.
        let mut single = Request::default();
        *single.uri_mut() = format!("/?{pair}").parse()?;
        queries.extend(single.query("q")?.map(|statement| (statement, Value::Null)));
        if let (Some(parameters), Some(query)) = (single.query("p")?, queries.last_mut()) {
            query.1 = parameters;
        }
    }
    for (statement, parameters) in queries {
        let parameters = play::parameters(&parameters);
        match request.query::<String>("key")? {
            Some(key) => sql::follow_keyed(statement, parameters, &key)?,
            None => sql::follow(statement, parameters)?,
        }
    }
    Ok("rust".into_response())
}

/// A feed of `live:*` whose access depends on one kind of read. Each run makes one query, by which tests count the runs.
fn follow_if(read: &str) -> Result {
    let bans = sql::rows("SELECT id FROM notes WHERE title = 'ban'", ())?;
    let is_allowed = match read {
        "entry" => Set("members").contains("ada")?,
        "listing" => Maps("ban:").keys(..).next().is_none(),
        "many" => (0..300).map(|n| Counter(&format!("ban:{n}")).get()).sum::<numax::Result<u64>>()? == 0,
        "local" => !numax::local::contains("closed")?,
        "named" => live::recheck(Set("members"), Some("ada")).map(|()| true)?,
        "ticket" => {
            let has_ticket = Set("members").contains("ada")?;
            Set("members").remove("ada")?;
            has_ticket
        }
        "visits" => {
            Counter("visits").increment(1)?;
            Counter("visits").get()? < 1_000_000
        }
        _ => true,
    };
    follow(Maps("live:"))?;
    Ok((if is_allowed && bans.rows.is_empty() { 200 } else { 403 }, "rust").into_response())
}

/// A feed that needs a session, and extends it with `?extend`. Its query has the counter `n` as its parameter.
fn follow_in_session(request: &Request) -> Result {
    let user = expiring::get("session")?.ok_or(HttpError(401, "log in"))?;
    if request.query::<String>("extend")?.is_some() {
        expiring::set("session", &*user.text(), std::time::Duration::from_secs(600))?;
        Counter("extended").increment(1)?;
    }
    sql::follow("SELECT ? / 10 AS tens", (Counter("n").get()?,))?;
    Ok("rust".into_response())
}

/// Responds to an error as the SDK does, or with a text of its own.
fn respond_to(error: Option<Error>, how: &str) -> Result {
    let error = error.ok_or("the call has succeeded")?;
    if how == "caught" { Ok((400, error.to_string()).into_response()) } else { Err(error.into()) }
}

fn file(key: &str, request: Request) -> Result {
    Ok(match request.method().as_str() {
        "PUT" => {
            let content_type = request.header("content-type").unwrap_or_default().to_owned();
            let status = request.query::<u16>("status")?.unwrap_or(200);
            let stored = blobs::put(key, content_type, request.into_body().into_reader())?;
            (status, stored.size.to_string()).into_response()
        }
        "DELETE" => blobs::remove(key).map(|()| ().into_response())?,
        _ => {
            let inline = request.query::<String>("inline")?.is_some();
            let options = blobs::ServeOptions { inline, filename: request.query("filename")? };
            let mut response = blobs::serve(key, options)?.into_response();
            if request.query::<String>("middleware")?.is_some() {
                response.headers_mut().insert("content-encoding", "gzip".parse()?);
                response.headers_mut().insert("cache-control", "public, max-age=60".parse()?);
            }
            response
        }
    })
}

/// A response with a token that the request brings.
fn with_token(request: &Request) -> Result {
    let mut response = (request.query::<u16>("status")?.unwrap_or(200), Body::default()).into_response();
    response.headers_mut().insert("numax-blob", request.query("token")?.ok_or("no token")?);
    Ok(response)
}

fn stream(key: &str) -> Result {
    let mut file = blobs::open(key)?.ok_or(HttpError(404, "no such file"))?;
    Ok(Body::stream(move |out| std::io::copy(&mut file, out).map(drop)).into_response())
}

fn handle(request: Request) -> Result {
    match request.route()[..] {
        [_, "blob", key] => {
            let key = key.to_owned();
            return file(&key, request);
        }
        ["GET", "stream", key] => return stream(key),
        ["GET", "token"] => return with_token(&request),
        ["GET", "live", "sql"] => return follow_queries(&request),
        ["GET", "live", "if", read] => return follow_if(read),
        ["GET", "live", "session"] => return follow_in_session(&request),
        [_, "query", how] => {
            let statement = request.query::<String>("q")?;
            let value = request.query::<String>("p")?;
            return respond_to(sql::rows(statement.unwrap_or_default(), (value,)).err(), how);
        }
        ["GET", "flood", how] => {
            return respond_to((0..100).find_map(|_| Counter("n").increment(1).err()), how);
        }
        _ => {}
    }
    if request.method() == "GET" && request.uri().path().starts_with("/live/") {
        return hold(request.uri().path());
    }
    if request.method() != "POST" {
        return Ok("rust\n".into_response());
    }
    let calls: Vec<Value> = serde_json::from_slice(&request.into_body().read()?)?;
    Ok(Json(Value::Array(play::play(&calls))).into_response())
}
