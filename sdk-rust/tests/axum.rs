//! A handler is all or nothing through axum, too.

#![cfg(feature = "axum")]

use axum::extract::Path;
use axum::http::StatusCode;
use numax::Counter;
use numax::http::HttpError;

const TRIES: Counter = Counter("tries");

numax::on!(http => numax::axum(app));

fn app() -> axum::Router {
    axum::Router::new().route("/{how}", axum::routing::post(fail))
}

async fn fail(Path(how): Path<String>) -> axum::response::Result<StatusCode> {
    TRIES.increment(1)?;
    match how.as_str() {
        "conflict" => Err(HttpError(409, "not enough"))?,
        "invalid" => Counter("__nx/reserved").increment(1)?,
        "own" => Err(StatusCode::BAD_GATEWAY)?,
        "status" => Err(StatusCode::CONFLICT)?,
        "message" => Err((StatusCode::NOT_FOUND, "no tea"))?,
        "redirect" => return Ok(StatusCode::SEE_OTHER),
        _ => numax::turn::commit(),
    }
    Ok(StatusCode::UNAUTHORIZED)
}

#[test]
fn every_error_rolls_back_what_was_not_committed() {
    let node = numax::test::Node::new(&HANDLERS);
    for (path, status, tries) in [
        ("/conflict", 409, 0),
        ("/invalid", 500, 0),
        ("/own", 502, 0),
        ("/status", 409, 0),
        ("/message", 404, 0),
        ("/password", 401, 1),
        ("/redirect", 303, 2),
    ] {
        assert_eq!((node.http("POST", path, "").0, TRIES.get()), (status, Ok(tries)), "{path}");
    }
}
