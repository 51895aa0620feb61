//! Waits and requests for callers that run on tokio.

use crate::http::{self, Reply};
use crate::wait::{PATIENCE, pause};
use anyhow::{Result, anyhow};
use std::fmt::Display;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Like [`crate::retry`]. With `AsyncFnMut` as the bound, the compiler could not prove that the future is `Send`.
pub async fn retry<T, E: Display, F>(timeout: Duration, mut attempt: impl FnMut() -> F) -> Result<T>
where
    F: Future<Output = Result<T, E>>,
{
    let start = Instant::now();
    loop {
        let began = Instant::now();
        match attempt().await {
            Ok(value) => return Ok(value),
            Err(error) if start.elapsed() > timeout => return Err(anyhow!("after {timeout:?}, {error:#}")),
            Err(_) => {}
        }
        tokio::time::sleep(pause(start.elapsed(), began.elapsed())).await;
    }
}

/// Like [`crate::until`].
pub async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < PATIENCE, "timed out waiting until {what}");
        tokio::time::sleep(pause(start.elapsed(), Duration::ZERO)).await;
    }
}

/// Like [`until`], for a condition that is asynchronous itself.
pub async fn eventually(what: &str, holds: impl AsyncFn() -> bool) {
    let waited = retry(PATIENCE, || async { holds().await.then_some(()).ok_or(what) }).await;
    assert!(waited.is_ok(), "timed out waiting until {what}");
}

/// Sends a request such as `GET /` over HTTP/1.1, on a connection of its own.
///
/// # Panics
/// As [`http::send`].
#[expect(clippy::expect_used, reason = "a test fails by panicking")]
pub async fn request(address: SocketAddr, line: &str, body: &str) -> Reply {
    let request = http::request(line, "connection: close\r\n", body);
    let send = move || http::send(&address.to_string(), &request, &[]);
    tokio::task::spawn_blocking(send).await.expect("the request has failed")
}
