//! gRPC responses without messages.
//!
//! A gRPC client reads the status only from the frame that ends the stream. Without messages that can be the head itself
//! ("Trailers-Only"). `wasi:http` cannot say so: a guest sets the head first, and ends the body later.

use crate::headers::trimmed;
use bytes::Bytes;
use h2::Reason;
use http::HeaderMap;
use http::header::CONTENT_TYPE;
use http_body::Body;
use http_body_util::BodyExt;

/// Whether the client would miss the status if the head were sent now. Either the head has the status and the body is still
/// open, or the body is announced as empty and its trailers have the status.
pub(super) fn must_hold_head(headers: &HeaderMap, length: Option<u64>) -> bool {
    let is_grpc = |kind: &[u8]| kind == b"application/grpc" || kind.starts_with(b"application/grpc+");
    match length {
        Some(0) => headers.get(CONTENT_TYPE).is_some_and(|kind| is_grpc(trimmed(kind.as_bytes()))),
        _ => headers.contains_key("grpc-status"),
    }
}

/// Waits for the first bytes of a body. If it ends without any, its trailers join `headers` and the result is `None`.
pub(super) async fn first_bytes(
    body: &mut (impl Body<Data = Bytes> + Unpin),
    headers: &mut HeaderMap,
) -> Result<Option<Bytes>, Reason> {
    while let Some(frame) = body.frame().await.transpose().map_err(|_| Reason::INTERNAL_ERROR)? {
        match frame.into_data() {
            Ok(bytes) if bytes.is_empty() => {}
            Ok(bytes) => return Ok(Some(bytes)),
            Err(frame) => {
                headers.extend(frame.into_trailers().unwrap_or_default());
                break;
            }
        }
    }
    Ok(None)
}
