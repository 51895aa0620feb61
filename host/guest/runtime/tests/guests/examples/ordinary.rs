//! An app on the SDK, which exports both `wasi:http` and `request-handler`.

use numax::Counter;
use numax::http::{Body, Request, RequestExt as _, Response, Result};
use std::fmt::Write as _;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

numax::on!(http => handle);

/// How many requests this instance has been given.
static REQUESTS: AtomicU64 = AtomicU64::new(0);

fn handle(request: Request) -> Result {
    let requests = REQUESTS.fetch_add(1, Relaxed) + 1;
    if let Some(counter) = request.query::<String>("count")? {
        Counter(&counter).increment(1)?;
    }
    let body = match request.uri().path() {
        "/instance" => Body::from(requests.to_string()),
        "/bytes" => Body::from(vec![b'x'; request.query("length")?.unwrap_or(0)]),
        "/stream" => Body::stream(|out| (0..3).try_for_each(|n| writeln!(out, "{n}"))),
        "/spaces" => Body::from("ok"),
        "/trap" => std::process::abort(),
        "/locked" => {
            numax::turn::lock_here("number")?;
            let number = numax::Register("number").get()?.map_or(0, |value| value.len());
            numax::Register("number").set(vec![b'x'; number + 1].as_slice())?;
            Body::from(number.to_string())
        }
        _ => Body::from(describe(&request)?),
    };
    let mut response = Response::new(body);
    *response.status_mut() = request.query::<u16>("status")?.unwrap_or(200).try_into()?;
    if request.uri().path() == "/spaces" {
        response.headers_mut().insert("set-cookie", " \ta=b c \t".parse()?);
    }
    for value in request.headers().get_all("x-reply") {
        let (name, value) = value.to_str()?.split_once('=').ok_or("no name")?;
        response.headers_mut().append(name.parse::<numax::http::HeaderName>()?, value.parse()?);
    }
    Ok(response)
}

fn describe(request: &Request) -> Result<String> {
    let mut text = format!("{} {}\n", request.method(), request.uri());
    let mut headers: Vec<_> = request.headers().iter().collect();
    headers.sort_by_key(|(name, _)| name.as_str());
    for (name, value) in headers {
        writeln!(text, "{name}: {value:?}")?;
    }
    Ok(text + &String::from_utf8_lossy(request.body().bytes()))
}
