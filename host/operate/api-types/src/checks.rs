//! The requests that test a new version of a module before it takes traffic, and the counts that show how it does after.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

/// A request for a new version, written as `PATH`, `METHOD PATH` or `METHOD PATH BODY`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check(String);

impl Check {
    /// The check as it was written.
    #[must_use]
    pub fn text(&self) -> String {
        self.0.clone()
    }

    /// The method, the path with its query, and the body.
    #[must_use]
    pub fn parts(&self) -> (&str, &str, &str) {
        if self.0.starts_with('/') {
            return ("GET", &self.0, "");
        }
        let (method, rest) = self.0.split_once(' ').unwrap_or((&self.0, ""));
        let (path, body) = rest.split_once(' ').unwrap_or((rest, ""));
        (method, path, body)
    }
}

impl FromStr for Check {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let check = Self(text.to_owned());
        let (method, path, _) = check.parts();
        if !METHODS.contains(&method) || !path.starts_with('/') {
            return Err(
                "a check is a path such as /health, or a request such as 'POST /orders {}'".to_owned()
            );
        }
        if !path.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(
                "the path of a check has a space or a character outside ASCII; percent-encode it".to_owned()
            );
        }
        Ok(check)
    }
}

/// Shows the method and the path. The body may be long, or hold a password.
impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (method, path, _) = self.parts();
        write!(f, "{method} {path}")
    }
}

/// What one version of a module has done on a node since it took traffic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Traffic {
    /// The number of HTTP responses.
    pub responses: u64,
    /// The number of those with a 5xx status.
    pub errors: u64,
    /// The number of calls that the policy denied.
    pub denials: u64,
    /// The number of calls of its timers and event handlers, and of attempts of its jobs.
    pub handler_calls: u64,
    /// The number of those that returned an error or trapped.
    pub handler_failures: u64,
    /// The number of timers that it has registered.
    pub timers: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_is_a_path_with_an_optional_method_and_body() {
        for (text, parts) in [
            ("/health?deep=1", ("GET", "/health?deep=1", "")),
            ("DELETE /a", ("DELETE", "/a", "")),
            ("POST /a {\"b\": 1}", ("POST", "/a", "{\"b\": 1}")),
        ] {
            assert_eq!(text.parse::<Check>().unwrap().parts(), parts);
        }
        for text in ["", "health", "http://a/b", "GET", "get /a", "GET  /a", "/a b", "/grün", "/a\r\n"] {
            assert!(text.parse::<Check>().is_err(), "{text:?}");
        }
    }
}
