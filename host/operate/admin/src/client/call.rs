//! Builds a request.

use bytes::Bytes;
use http::Method;
use numax_api_types::{CommandInput, Problem, Upload};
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
        self.command_form(upload, &CommandInput::default())
    }

    pub(super) fn command_form(self, upload: &Upload, input: &CommandInput) -> Result<Self, Problem> {
        let mut form = Form::new();
        input.args.iter().for_each(|argument| form.add("args", "", argument.as_bytes()));
        if !input.stdin.is_empty() {
            form.add("stdin", "", &input.stdin);
        }
        form.add("component", "", &upload.component);
        form.add("policy", "", &upload.policy);
        upload.signature.iter().for_each(|signature| form.add("signature", "", signature));
        upload.env.iter().for_each(|(name, value)| form.add("env", "", format!("{name}={value}").as_bytes()));
        for (path, content) in &upload.files {
            if path.contains(|letter: char| letter.is_control() || matches!(letter, '"' | '\\')) {
                return Err(Problem::usage(format!(
                    "the static file {path:?} has a quote, backslash or control character in its name; rename it"
                )));
            }
            form.add("files", &format!("; filename=\"{path}\""), content);
        }
        Ok(self.multipart(form))
    }

    pub(super) fn multipart(self, Form { boundary, mut body }: Form) -> Self {
        body.extend_from_slice(format!("--{boundary}--\r\n").as_bytes());
        Self { content_type: format!("multipart/form-data; boundary={boundary}"), body: body.into(), ..self }
    }
}

/// The body of a `multipart/form-data` request.
pub(super) struct Form {
    boundary: String,
    body: Vec<u8>,
}

impl Form {
    pub(super) fn new() -> Self {
        Self { boundary: format!("{:032x}", rand::random::<u128>()), body: Vec::new() }
    }

    /// `parameters` follow the name in the part's `Content-Disposition`.
    pub(super) fn add(&mut self, name: &str, parameters: &str, content: &[u8]) {
        let head = format!(
            "--{}\r\nContent-Disposition: form-data; name=\"{name}\"{parameters}\r\n\r\n",
            self.boundary
        );
        [head.as_bytes(), content, b"\r\n"].into_iter().for_each(|bytes| self.body.extend_from_slice(bytes));
    }
}
