//! Corrects the error responses of components that were built with an earlier SDK.
//!
//! Those SDKs send the text of an uncaught error to the client, and respond to a wrong query with 400. A response is corrected
//! only if it has exactly the status and body that they make of the guest's last failed call, so an app's own responses stay.

use super::reply::body_of;
use crate::session::failed_call::{Cause, FailedCall};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::header::{CONTENT_LENGTH, ETAG};
use http::{Response, StatusCode};
use http_body_util::{BodyExt, BodyStream, StreamBody};
use numax_http::headers::content_length;
use std::time::Duration;
use wasmtime_wasi_http::WasiBody;

/// How long the headers wait for the next part of the body. The SDKs write it at once.
const BODY_TIMEOUT: Duration = Duration::from_secs(1);

/// Gives the response the status and body that a current SDK would. Returns whether it has replaced the body.
pub(super) async fn correct(response: &mut Response<WasiBody>, call: &FailedCall, is_head: bool) -> bool {
    let (old_status, prefixes): (u16, &[&str]) = match call.cause {
        Cause::Query | Cause::QueryValue => (400, &["invalid"]),
        Cause::Quota => (429, &["quota", "over quota"]),
        Cause::Unavailable => (503, &["unavailable", "not available at present"]),
    };
    let length = content_length(response.headers());
    let old_bodies = prefixes.iter().map(|prefix| format!("{prefix}: {}\n", call.detail));
    let old_bodies =
        Vec::from_iter(old_bodies.filter(|body| length.is_none_or(|length| length == body.len() as u64)));
    if response.status() != old_status || old_bodies.is_empty() {
        return false;
    }
    // A response to HEAD has only the length of its body.
    let is_old = if is_head { length.is_some() } else { has_body(response.body_mut(), &old_bodies).await };
    if !is_old {
        return false;
    }
    let (status, text) = match call.cause {
        Cause::Query => (StatusCode::INTERNAL_SERVER_ERROR, "internal error\n"),
        Cause::QueryValue => (StatusCode::BAD_REQUEST, "invalid search text or value\n"),
        Cause::Quota => (StatusCode::TOO_MANY_REQUESTS, "over quota; try again later\n"),
        Cause::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "temporarily unavailable; try again\n"),
    };
    (*response.status_mut(), *response.body_mut()) = (status, body_of(Bytes::from_static(text.as_bytes())));
    let headers = response.headers_mut();
    headers.remove(ETAG);
    // This fails if the guest has filled the header map.
    let _ = headers.try_insert(CONTENT_LENGTH, text.len().into());
    true
}

/// Whether a body is one of these texts. If not, it is left complete.
async fn has_body(body: &mut WasiBody, texts: &[String]) -> bool {
    let (mut frames, mut start) = (Vec::new(), Vec::new());
    while texts.iter().any(|text| text.as_bytes().starts_with(&start))
        && let Ok(Some(frame)) = tokio::time::timeout(BODY_TIMEOUT, body.frame()).await
    {
        let data = frame.as_ref().ok().and_then(|frame| frame.data_ref()).cloned();
        frames.push(frame);
        let Some(data) = data else { break };
        start.extend_from_slice(&data);
        if texts.iter().any(|text| text.as_bytes() == start) {
            // The guest still has to finish its body, and would get an error if nobody read it.
            let _ = tokio::time::timeout(BODY_TIMEOUT, body.frame()).await;
            return true;
        }
    }
    let rest = BodyStream::new(std::mem::take(body));
    *body = BodyExt::boxed_unsync(StreamBody::new(stream::iter(frames).chain(rest)));
    false
}
