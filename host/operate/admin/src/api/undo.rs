//! Taking back what changed in a period.

use axum::body::Body;
use axum::response::IntoResponse;
use futures_util::stream;
use numax_api_types::{UndoEvent, UndoRequest};

use super::error::ApiResult;
use super::extract::{JsonBody, NoParams, Node};

/// The most events in one piece of the response.
const EVENTS_PER_FRAME: usize = 256;

/// Take back what changed in a period
///
/// Gives each entry under the prefixes the value that it had before the period, unless it was changed again afterwards. Without
/// `write`, the response is a preview. Each line of the response is one event, and the last is `finished` or `failed`. The undo ends
/// if the client disconnects, and can be run again with the times from its `started` event.
#[utoipa::path(post, path = "/api/v1/undo", tag = "keys", request_body = UndoRequest,
    responses((status = 200, description = "The events, as JSON lines", body = UndoEvent, content_type = "application/x-ndjson")))]
pub(super) async fn undo_changes(
    node: Node,
    _: NoParams,
    JsonBody(request): JsonBody<UndoRequest>,
) -> ApiResult {
    let frames = stream::unfold(node.undo(request).await?, |mut receiver| async move {
        let mut events = Vec::new();
        (receiver.recv_many(&mut events, EVENTS_PER_FRAME).await > 0).then(|| (lines(&events), receiver))
    });
    // nginx would otherwise buffer the stream.
    let headers = [("content-type", "application/x-ndjson"), ("x-accel-buffering", "no")];
    Ok((headers, Body::from_stream(frames)).into_response())
}

fn lines(events: &[UndoEvent]) -> Result<String, serde_json::Error> {
    events.iter().map(|event| Ok(serde_json::to_string(event)? + "\n")).collect()
}
