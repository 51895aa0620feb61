//! Builds a request.

use bytes::Bytes;
use http::Method;
use numax_introspect::{Problem, Upload};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;

const JSON: &str = "application/json";

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

pub(super) struct Call {
    pub method: Method,
    /// The path below `/api/v1`, and the query.
    pub target: String,
    pub accept: &'static str,
    pub content_type: String,
    pub body: Bytes,
}

impl Call {
    pub(super) fn new(method: Method, segments: &[&str]) -> Self {
        let target =
            segments.iter().map(|segment| format!("/{}", utf8_percent_encode(segment, ENCODED))).collect();
        Self { method, target, accept: JSON, content_type: JSON.to_owned(), body: Bytes::new() }
    }

    /// Requests JSON, or text for a terminal.
    pub(super) fn format(self, json: bool) -> Self {
        Self { accept: if json { JSON } else { "text/plain" }, ..self }
    }

    pub(super) fn query(mut self, query: impl Serialize) -> Result<Self, Problem> {
        let query = serde_urlencoded::to_string(query).map_err(|error| Problem::usage(error.to_string()))?;
        if !query.is_empty() {
            self.target = format!("{}?{query}", self.target);
        }
        Ok(self)
    }

    pub(super) fn json(self, body: impl Serialize) -> Result<Self, Problem> {
        let body = serde_json::to_vec(&body).map_err(|error| Problem::usage(error.to_string()))?;
        Ok(Self { body: body.into(), ..self })
    }

    pub(super) fn form(self, upload: &Upload) -> Result<Self, Problem> {
        let (boundary, mut body) = (format!("{:032x}", rand::random::<u128>()), Vec::new());
        let mut add = |name: &str, filename: &str, content: &[u8]| {
            let head =
                format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"{filename}\r\n\r\n");
            [head.as_bytes(), content, b"\r\n"].into_iter().for_each(|bytes| body.extend_from_slice(bytes));
        };
        add("component", "", &upload.component);
        add("policy", "", &upload.policy);
        upload.signature.iter().for_each(|signature| add("signature", "", signature));
        upload.env.iter().for_each(|(name, value)| add("env", "", format!("{name}={value}").as_bytes()));
        for (path, content) in &upload.files {
            if path.contains(|letter: char| letter.is_control() || matches!(letter, '"' | '\\')) {
                return Err(Problem::usage(format!(
                    "the static file {path:?} has a quote, backslash or control character in its name; rename it"
                )));
            }
            add("files", &format!("; filename=\"{path}\""), content);
        }
        body.extend_from_slice(format!("--{boundary}--\r\n").as_bytes());
        Ok(Self {
            content_type: format!("multipart/form-data; boundary={boundary}"),
            body: body.into(),
            ..self
        })
    }
}
