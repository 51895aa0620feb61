//! Sends a stored file in the place of a guest's response body.

use super::reply::plain;
use crate::session::blobs::{Offer, entity_tag};
use bytes::Bytes;
use http::header::{self, HeaderName};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::BodyExt;
use numax_http::files::{self, Content, Readers};
use numax_replica::Draft;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use wasmtime_wasi_http::{Error, WasiBody};

/// The response header with the token of `blobs.serve`.
const TOKEN: HeaderName = HeaderName::from_static("numax-blob");

/// The request headers that select a part or a version.
const CONDITIONS: [HeaderName; 4] =
    [header::RANGE, header::IF_RANGE, header::IF_MATCH, header::IF_NONE_MATCH];

/// The response headers that describe the file. The guest's are dropped.
const REPLACED: [HeaderName; 9] = [
    header::ACCEPT_RANGES,
    header::CONTENT_DISPOSITION,
    // Compression middleware sets it for the guest's own body.
    header::CONTENT_ENCODING,
    header::CONTENT_LENGTH,
    header::CONTENT_RANGE,
    header::CONTENT_TYPE,
    header::ETAG,
    header::LAST_MODIFIED,
    header::X_CONTENT_TYPE_OPTIONS,
];

/// The response headers that let a cache keep the file.
const CACHING: [HeaderName; 3] =
    [header::CACHE_CONTROL, header::EXPIRES, HeaderName::from_static("cdn-cache-control")];

/// What `filename*` escapes (RFC 8187).
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// What a request says about the file that it may get.
pub(super) struct Conditions {
    headers: HeaderMap,
    is_head: bool,
}

impl Conditions {
    /// Other methods than GET and HEAD get the whole file, because their conditions are about what they change.
    pub(super) fn of<B>(request: &Request<B>) -> Conditions {
        let mut headers = HeaderMap::new();
        let is_head = request.method() == Method::HEAD;
        if is_head || request.method() == Method::GET {
            for name in CONDITIONS {
                for value in request.headers().get_all(&name) {
                    headers.append(&name, value.clone());
                }
            }
        }
        Conditions { headers, is_head }
    }
}

/// The file that a guest's response names.
pub(super) struct Download {
    /// None if the token is not one of this request.
    offer: Option<Offer>,
    conditions: Conditions,
}

impl Download {
    /// Removes the token from a response. It counts only with status 200, so that middleware can still refuse the request.
    pub(super) fn take(
        response: &mut Response<WasiBody>,
        mut offers: BTreeMap<String, Offer>,
        conditions: Conditions,
    ) -> Option<Box<Download>> {
        let token = response.headers_mut().remove(TOKEN).filter(|_| response.status() == StatusCode::OK)?;
        Some(Box::new(Download {
            offer: token.to_str().ok().and_then(|token| offers.remove(token)),
            conditions,
        }))
    }

    /// The response with the file, and with the other headers of the guest's response.
    ///
    /// # Errors
    /// What the guest did wrong.
    pub(super) async fn respond(
        self,
        mut headers: HeaderMap,
        readers: Readers,
    ) -> Result<Response<WasiBody>, String> {
        let offer = self
            .offer
            .ok_or("the header numax-blob does not hold a token that `blobs.serve` gave this request")?;
        for name in REPLACED {
            headers.remove(name);
        }
        let mut defaults = vec![
            (header::CONTENT_DISPOSITION, disposition(offer.inline, offer.filename.as_deref())),
            // The guest may have checked who asks, so a shared cache must not keep the file.
            (header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache")),
        ];
        // An uploaded page or SVG image must not run scripts in the app's origin. Browsers do not show a PDF in a sandbox.
        if offer.inline && !is_pdf(&offer.manifest.content_type) {
            defaults.push((header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox")));
        }
        let kind = HeaderValue::from_str(offer.manifest.content_type.trim_ascii())
            .unwrap_or(HeaderValue::from_static("application/octet-stream"));
        let Conditions { headers: conditions, is_head } = self.conditions;
        let mut response = match files::send(Stored(Arc::new(offer)), kind, conditions, is_head, readers)
            .await
        {
            Ok(response) => response.map(|body| body.map_err(|_| Error::HttpProtocolError).boxed_unsync()),
            Err(error) => return Ok(unreadable(&error)),
        };
        // A cache must not keep a 412 or 416 in the place of the file.
        if response.status().is_client_error() {
            for name in CACHING {
                headers.remove(name);
            }
            defaults.insert(0, (header::CACHE_CONTROL, HeaderValue::from_static("no-store")));
        }
        defaults.extend(response.headers().iter().map(|(name, value)| (name.clone(), value.clone())));
        for (name, value) in defaults {
            if !headers.contains_key(&name) {
                headers
                    .try_insert(name, value)
                    .map_err(|_| "the response has too many headers to send a file")?;
            }
        }
        *response.headers_mut() = headers;
        Ok(response)
    }
}

/// Usually the file was replaced just after the guest had named it.
fn unreadable(error: &io::Error) -> Response<WasiBody> {
    tracing::debug!(%error, "cannot send a file");
    plain(StatusCode::SERVICE_UNAVAILABLE, "the file has just changed, or cannot be read; try again")
}

/// Of several types with commas between them, browsers use the last.
fn is_pdf(content_type: &str) -> bool {
    let essence = content_type.split(';').next().unwrap_or_default();
    essence.trim_ascii().eq_ignore_ascii_case("application/pdf") && !content_type.contains(',')
}

/// The `Content-Disposition` header (RFC 6266). The name may be a user's text.
fn disposition(inline: bool, filename: Option<&str>) -> HeaderValue {
    let kind = if inline { "inline" } else { "attachment" };
    let Some(name) = filename.filter(|name| !name.is_empty()) else { return HeaderValue::from_static(kind) };
    // Direction marks could disguise the extension.
    let is_mark =
        |c: char| matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let name = name.replace(|c: char| c.is_control() || is_mark(c) || matches!(c, '/' | '\\'), "_");
    let ascii = name.replace(|c: char| !c.is_ascii() || matches!(c, '"' | '%' | ';'), "_");
    let value =
        format!("{kind}; filename=\"{ascii}\"; filename*=UTF-8''{}", utf8_percent_encode(&name, ESCAPED));
    HeaderValue::try_from(value).unwrap_or(HeaderValue::from_static(kind))
}

/// One version of a file. Its chunks are named by its upload, so a read never returns bytes of another version.
#[derive(Clone)]
struct Stored(Arc<Offer>);

impl Content for Stored {
    fn size(&self) -> u64 {
        self.0.manifest.size
    }

    fn etag(&self) -> String {
        entity_tag(&self.0.manifest)
    }

    fn read(&self, bytes: &Range<u64>) -> io::Result<Bytes> {
        let mut draft = Draft::new(self.0.reader.clone(), 0);
        draft.load_inline(true);
        let mut piece = numax_blobs::read(&draft, &self.0.key, &self.0.manifest, bytes.start)
            .map_err(|error| io::Error::other(error.to_string()))?;
        piece.truncate(usize::try_from(bytes.end - bytes.start).unwrap_or(usize::MAX));
        Ok(piece)
    }

    fn aborted(&self, error: &io::Error) {
        // The replica logs damaged storage itself.
        tracing::debug!(key = %self.0.key, %error, "a download was aborted");
    }
}
