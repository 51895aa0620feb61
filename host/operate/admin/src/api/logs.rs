//! The node's recent log records, as a list or as a stream.

use std::time::{Duration, Instant};

use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use numax_api_types::{Level, LogRecord};
use serde::Deserialize;
use utoipa::IntoParams;

use super::error::ApiResult;
use super::extract::{Node, Params, json};

/// Streams poll the buffer, so that logging never wakes a reader or waits for one.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// An idle stream sends a comment this often, so that proxies keep it open.
pub(super) const KEEP_ALIVE: Duration = Duration::from_secs(15);

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct LogQuery {
    /// Only records about this module.
    module: Option<String>,
    /// Only records that are at least this severe.
    level: Option<Level>,
}

impl LogQuery {
    fn matches(&self, record: &LogRecord) -> bool {
        (self.module.is_none() || self.module == record.module)
            && self.level.is_none_or(|level| record.level <= level)
    }
}

/// List recent log records
#[utoipa::path(get, path = "/api/v1/logs", tag = "logs", params(LogQuery),
    responses((status = 200, description = "The last 256 KiB of records, oldest first", body = [LogRecord])))]
pub(super) async fn list_logs(node: Node, Params(query): Params<LogQuery>) -> ApiResult {
    json(&Vec::from_iter(node.logs(0).into_iter().filter(|record| query.matches(record))))
}

/// Stream log records
///
/// Sends the recent records and then new ones as server-sent events, each with one `LogRecord` as its data.
/// If the client falls behind, a `gap` event holds the number of records that it missed.
#[utoipa::path(get, path = "/api/v1/logs/stream", tag = "logs", params(LogQuery),
    responses((status = 200, description = "An endless stream", body = String, content_type = "text/event-stream")))]
pub(super) async fn stream_logs(node: Node, Params(query): Params<LogQuery>) -> Response {
    let batches = stream::unfold(Follower { node, query, last: 0 }, |mut follower| async move {
        Some((stream::iter(follower.next_events().await), follower))
    });
    // nginx would otherwise buffer the stream.
    ([("x-accel-buffering", "no")], Sse::new(batches.flatten())).into_response()
}

struct Follower {
    node: Node,
    query: LogQuery,
    /// The sequence number of the last record that was read.
    last: u64,
}

impl Follower {
    async fn next_events(&mut self) -> Vec<Result<Event, axum::Error>> {
        let began = Instant::now();
        let mut events = Vec::new();
        while events.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
            for record in self.node.logs(self.last) {
                let missed = record.seq - self.last - 1;
                if self.last > 0 && missed > 0 {
                    events.push(Event::default().event("gap").json_data(missed));
                }
                self.last = record.seq;
                events.extend(self.query.matches(&record).then(|| Event::default().json_data(record)));
            }
            events.extend((began.elapsed() > KEEP_ALIVE).then(|| Ok(Event::default().comment(""))));
        }
        events
    }
}
