//! HTTP requests. [`ask`] uses an ordinary client, and [`send`] writes the caller's own bytes to a socket.

use crate::PATIENCE;
use anyhow::{Context, Result};
use serde_json::Value;
use std::fmt;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// A whole response. It displays as its head and body.
#[derive(Debug)]
pub struct Reply {
    /// The status code.
    pub status: u16,
    /// The status line and the headers, separated by CRLF.
    pub head: String,
    /// The body. [`send`] leaves the framing of chunks in it.
    pub body: String,
}

impl Reply {
    /// Reads the rest of a response of a [`client`].
    pub fn read(mut response: ureq::http::Response<ureq::Body>) -> Result<Self> {
        let mut head = format!("{:?} {}", response.version(), response.status());
        for (name, value) in response.headers() {
            head += &format!("\r\n{name}: {}", String::from_utf8_lossy(value.as_bytes()));
        }
        let body = response.body_mut().read_to_string()?;
        Ok(Self { status: response.status().as_u16(), head, body })
    }

    /// The content type without parameters, or the empty string.
    #[must_use]
    pub fn kind(&self) -> &str {
        let value = self.head.lines().find_map(|line| line.strip_prefix("content-type: "));
        value.and_then(|value| value.split(';').next()).unwrap_or_default()
    }

    /// Asserts the status, and that the body contains some words.
    #[track_caller]
    pub fn expect(self, status: u16, words: &str) -> Self {
        let is_expected = self.status == status && self.body.contains(words);
        assert!(is_expected, "expected {status} {words:?}, got {} {}", self.status, self.body);
        self
    }

    /// Like [`Reply::expect`], for an error of the management API.
    #[track_caller]
    pub fn problem(self, status: u16, words: &str) {
        let reply = self.expect(status, words);
        assert!(
            reply.head.contains("application/problem+json") && reply.json()["status"] == status,
            "{reply}"
        );
    }

    /// Parses the body.
    ///
    /// # Panics
    /// If it is not JSON.
    #[must_use]
    #[track_caller]
    #[expect(clippy::expect_used, reason = "a test fails by panicking")]
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).expect("the body is not JSON")
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\r\n\r\n{}", self.head, self.body)
    }
}

/// A client for which no status is an error. The timeout applies to each request.
#[must_use]
pub fn client(timeout: Duration) -> ureq::Agent {
    ureq::Agent::config_builder().http_status_as_error(false).timeout_global(Some(timeout)).build().into()
}

/// Sends a request on a new connection. No status is an error. `body` is ignored for `GET`.
pub fn ask(method: &str, url: &str, body: &str) -> Result<Reply> {
    ask_within(PATIENCE, method, url, (method != "GET").then_some(body))
}

/// Like [`ask`], with a timeout and an optional body.
pub fn ask_within(timeout: Duration, method: &str, url: &str, body: Option<&str>) -> Result<Reply> {
    let request = ureq::http::Request::builder().method(method).uri(url);
    let response = match body {
        Some(body) => client(timeout).run(request.body(body)?),
        None => client(timeout).run(request.body(())?),
    };
    Reply::read(response.with_context(|| format!("{method} {url}"))?)
}

/// The text of an HTTP/1.1 request. `line` is like `GET /`, and each of the `headers` ends with CRLF.
#[must_use]
pub fn request(line: &str, headers: &str, body: &str) -> String {
    let length = if body.is_empty() { String::new() } else { format!("content-length: {}\r\n", body.len()) };
    format!("{line} HTTP/1.1\r\nhost: test\r\n{headers}{length}\r\n{body}")
}

/// Writes a request as it is, and reads until the server closes the connection. `server` is an address or an `http://` origin.
///
/// # Panics
/// If the connection fails, or the response is not HTTP in UTF-8.
#[track_caller]
#[expect(clippy::expect_used, reason = "a test fails by panicking")]
pub fn send(server: &str, head: &str, body: &[u8]) -> Reply {
    try_send(server, &[head.as_bytes(), body].concat()).expect("the request has failed")
}

/// Requests a path over HTTP/1.0, so that the body has no chunks.
///
/// # Panics
/// As [`send`].
#[track_caller]
pub fn fetch(server: &str, path: &str) -> Reply {
    send(server, &format!("GET {path} HTTP/1.0\r\nhost: test\r\n\r\n"), &[])
}

fn try_send(server: &str, request: &[u8]) -> Result<Reply> {
    let mut stream = TcpStream::connect(server.trim_start_matches("http://"))?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(request)?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let (head, body) = response.split_once("\r\n\r\n").with_context(|| format!("no head in {response:?}"))?;
    let status = head.split(' ').nth(1).context("the response has no status")?.parse()?;
    Ok(Reply { status, head: head.to_owned(), body: body.to_owned() })
}
