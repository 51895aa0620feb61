//! Sends the requests of the OTLP exporter, and reads what the collector says about them.
//!
//! A collector reports rejected spans in a response with status 200, which the exporter treats as a success. So it does
//! with the 200 of a login page.

use std::sync::{Arc, Once};

use http::{HeaderName, HeaderValue, Request, Response};
use opentelemetry_http::{Bytes, HttpClient, HttpError};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceResponse,
};
use parking_lot::Mutex;
use prost::Message;
use reqwest::blocking::Client;
use serde_json::Value;

/// The most characters of a collector's message that are logged.
const MAX_MESSAGE: usize = 400;

/// What the body of a successful response says.
#[derive(Debug)]
enum Remark {
    Otlp(ExportTracePartialSuccess),
    WebPage,
    /// Some collectors take the spans and answer with a word such as `OK`.
    Other(String),
}

impl Remark {
    fn read(body: &[u8]) -> Self {
        if let Ok(response) = ExportTraceServiceResponse::decode(body) {
            return Self::Otlp(response.partial_success.unwrap_or_default());
        }
        let text = numax_text::decode(body).lossy();
        let text = text.trim();
        match Self::from_json(text) {
            Some(partial) => Self::Otlp(partial),
            None if text.starts_with('<') => Self::WebPage,
            None => Self::Other(text.chars().take(MAX_MESSAGE).collect()),
        }
    }

    /// Some collectors answer a protobuf request in JSON, where a 64-bit number may be a string.
    fn from_json(text: &str) -> Option<ExportTracePartialSuccess> {
        let response: Value = serde_json::from_str(text).ok()?;
        if response.as_object()?.is_empty() {
            return Some(ExportTracePartialSuccess::default());
        }
        let partial = response.get("partialSuccess").or(response.get("partial_success"))?;
        let spans = partial.get("rejectedSpans").or(partial.get("rejected_spans"));
        let message = partial.get("errorMessage").or(partial.get("error_message"));
        Some(ExportTracePartialSuccess {
            rejected_spans: spans
                .and_then(|it| it.as_i64().or_else(|| it.as_str()?.parse().ok()))
                .unwrap_or(0),
            error_message: message.and_then(Value::as_str).unwrap_or_default().to_owned(),
        })
    }
}

#[derive(Debug, Clone)]
pub(super) struct Collector {
    pub(super) client: Client,
    headers: Vec<(HeaderName, HeaderValue)>,
    /// From the last response. Exports run one at a time.
    remark: Arc<Mutex<Option<Remark>>>,
    warned: Arc<Once>,
}

impl Collector {
    pub(super) fn new(client: Client, headers: Vec<(HeaderName, HeaderValue)>) -> Self {
        Self { client, headers, remark: Arc::default(), warned: Arc::new(Once::new()) }
    }

    /// How many spans of the last export were rejected, and why. `usize::MAX` means all. The first message about
    /// accepted spans is logged here.
    pub(super) fn take_rejection(&self) -> Option<(usize, String)> {
        let ExportTracePartialSuccess { rejected_spans, error_message } = match self.remark.lock().take()? {
            Remark::Otlp(partial) => partial,
            Remark::WebPage => {
                let reason = "the response is a web page; check the collector's address and its login";
                return Some((usize::MAX, reason.to_owned()));
            }
            Remark::Other(text) => {
                self.warned.call_once(|| {
                    tracing::warn!(
                        "the collector's response is not OTLP; check that the spans arrive: {text:?}"
                    );
                });
                return None;
            }
        };
        let message = String::from_iter(error_message.chars().take(MAX_MESSAGE));
        match usize::try_from(rejected_spans) {
            Ok(spans @ 1..) if message.is_empty() => {
                Some((spans, format!("the collector rejected {spans} of them; see its log for the reason")))
            }
            Ok(spans @ 1..) => Some((spans, format!("the collector rejected {spans} of them: {message:?}"))),
            _ if message.is_empty() => None,
            _ => {
                self.warned
                    .call_once(|| tracing::warn!("the collector takes the spans, but warns: {message:?}"));
                None
            }
        }
    }
}

#[async_trait::async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        for (name, value) in &self.headers {
            request.headers_mut().try_insert(name, value.clone())?;
        }
        let response = self.client.send_bytes(request).await?;
        *self.remark.lock() = Some(Remark::read(response.body()));
        Ok(response)
    }
}
