//! What the guests need.

#[path = "../../guests/src/steps.rs"]
pub mod steps;

use numax::Counter;
use wasip3::cli::{stderr, stdout};
use wasip3::http::client;
use wasip3::http::types::{Fields, Request};
use wasip3::{wit_future, wit_stream};

pub fn incr(key: &str) {
    Counter(key).increment(1).expect("increment");
}

pub fn count(key: &str) -> u64 {
    Counter(key).get().expect("value")
}

/// A wait that always ends the turn. A short timer can expire before the instance is idle, but the host answers a request
/// only after the commit. This one is invalid, and goes nowhere.
pub async fn pause() {
    let request = Request::new(Fields::new(), None, wit_future::new(|| Ok(None)).1, None).0;
    request.set_authority(Some("*")).expect("authority");
    request.set_path_with_query(Some("/")).expect("path");
    assert!(client::send(request).await.is_err());
}

/// Writes a line to the standard output or error of WASI 0.3.
pub async fn print(line: &str, is_error: bool) {
    let (mut writer, reader) = wit_stream::new();
    let done = if is_error { stderr::write_via_stream(reader) } else { stdout::write_via_stream(reader) };
    assert!(writer.write_all(format!("{line}\n").into()).await.is_empty());
    drop(writer);
    done.await.expect("print");
}
