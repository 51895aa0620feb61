//! `--input FILE`: the requests of a deterministic run, one JSON object a line:
//!
//! ```text
//! {"at_ms": 0, "method": "POST", "path": "/visits?by=3", "headers": {"content-type": "text/plain"}, "body": "…"}
//! ```
//! `at_ms` is the time since the run's beginning and does not go back; method GET, no headers and no body are what is
//! meant when nothing is said. Bodies are in the form of [`numax_text::escape`]. Answers are printed in the same form.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderName, HeaderValue, Method, Request, Response, header};
use numax_runtime::{EventScript, HttpScript, ScriptError};
use numax_text::escape::{escape, unescape};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::commands::print;
use crate::exit::Failure;

/// A request and when it comes.
pub(super) struct Input {
    at_ms: u64,
    request: Request<Bytes>,
}

/// One line of the file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Line {
    #[serde(default)]
    at_ms: u64,
    method: Option<String>,
    path: String,
    headers: Option<BTreeMap<String, String>>,
    #[serde(default)]
    body: String,
}

/// Reads all of them, so that a wrong line is known before anything runs.
pub(super) fn read(path: &Path) -> Result<Vec<Input>, Failure> {
    let text = numax_text::read(path)
        .map_err(|error| Failure::failed(format!("reading {} failed: {error}", path.display())))?;
    let mut inputs: Vec<Input> = Vec::new();
    for (number, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        let wrong = |detail: String| {
            Failure::usage(format!("--input: line {} of {}: {detail}", number + 1, path.display()))
        };
        let input = input(line).map_err(wrong)?;
        if inputs.last().is_some_and(|last| last.at_ms > input.at_ms) {
            return Err(wrong("`at_ms` goes back".to_owned()));
        }
        inputs.push(input);
    }
    Ok(inputs)
}

fn input(line: &str) -> Result<Input, String> {
    let object: Map<String, Value> =
        serde_json::from_str(line).map_err(|error| format!("the line is not a JSON object: {error}"))?;
    let Line { at_ms, method, path, headers, body } =
        serde_path_to_error::deserialize(Value::Object(object)).map_err(|error| error.to_string())?;
    if !path.starts_with('/') {
        return Err("`path` does not begin with /".to_owned());
    }
    let body = unescape(&body).map_err(|error| error.to_string())?;
    let method = method.as_deref().unwrap_or("GET");
    let method =
        Method::from_bytes(method.as_bytes()).map_err(|_| format!("`{method}` is not an HTTP method"))?;
    let request = Request::builder().method(method).uri(path.as_str()).body(Bytes::from(body));
    let mut request = request.map_err(|error| format!("`{path}` is not a valid path: {error}"))?;
    for (name, value) in headers.unwrap_or_default() {
        let invalid = || format!("the header `{name}` has an invalid name or value");
        let header = HeaderName::from_bytes(name.as_bytes()).map_err(|_| invalid())?;
        let value = HeaderValue::from_str(&value).map_err(|_| invalid())?;
        request.headers_mut().append(header, value);
    }
    if !request.headers().contains_key(header::HOST) {
        request.headers_mut().insert(header::HOST, HeaderValue::from_static("localhost"));
    }
    Ok(Input { at_ms, request })
}

/// Hands the requests over at their times, and prints the answers. The events up to a request's time are handled before it.
pub(super) async fn play(
    script: &HttpScript,
    events: &mut EventScript,
    inputs: Vec<Input>,
) -> Result<(), ScriptError> {
    for Input { at_ms, request } in inputs {
        events.run_until(Duration::from_millis(at_ms)).await?;
        let answer = script.answer(request).await;
        print(&shown(at_ms, &answer).to_string());
    }
    Ok(())
}

fn shown(at_ms: u64, answer: &Response<Bytes>) -> Value {
    let headers: Map<String, Value> = answer
        .headers()
        .iter()
        .map(|(name, value)| (name.as_str().to_owned(), json!(escape(value.as_bytes()))))
        .collect();
    json!({ "at_ms": at_ms, "status": answer.status().as_u16(), "headers": headers, "body": escape(answer.body()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_a_request() {
        let line = r#"{"at_ms": 5, "method": "POST", "path": "/a?b=1", "headers": {"x-y": "z"}, "body": "\\xff\\n"}"#;
        let read = input(line).unwrap();
        assert_eq!(
            (read.at_ms, read.request.method(), read.request.uri().query()),
            (5, &Method::POST, Some("b=1"))
        );
        assert_eq!(
            (&read.request.headers()["x-y"], &read.request.body()[..]),
            (&HeaderValue::from_static("z"), &b"\xff\n"[..])
        );
        assert_eq!(input(r#"{"path": "/"}"#).unwrap().request.headers()[header::HOST], "localhost");
    }

    #[test]
    fn lines_that_are_no_requests_say_why() {
        let table = [
            ("[]", "not a JSON object"),
            ("{}", "`path`"),
            (r#"{"path": "x"}"#, "`path`"),
            (r#"{"path": "/", "at": 1}"#, "unknown field `at`"),
            (r#"{"path": "/", "at_ms": "1"}"#, "at_ms: invalid type"),
            (r#"{"path": "/", "headers": ["x: y"]}"#, "headers: invalid type"),
            (r#"{"path": "/", "method": "G ET"}"#, "not an HTTP method"),
            (r#"{"path": "/", "headers": {"x y": "z"}}"#, "the header `x y`"),
            (r#"{"path": "/", "body": "\\q"}"#, "backslash"),
        ];
        for (line, words) in table {
            let Err(error) = input(line) else { panic!("{line} was taken") };
            assert!(error.contains(words), "{line}: {error}");
        }
    }
}
