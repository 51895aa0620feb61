//! The facts that the dashboard and `numax top` show.

use std::time::{Duration, Instant};

use axum::response::IntoResponse;
use axum::response::sse::{Event, Sse};
use futures_util::{StreamExt, stream};
use numax_api_types::views::{
    ClusterFacts, Convergence, OperationPage, OperationQuery, Overview, Sample, SummaryPage, SummaryQuery,
    ValueDetail,
};
use serde::Deserialize;
use utoipa::IntoParams;

use super::error::ApiResult;
use super::extract::{Format, Node, Params, json};
use super::logs::KEEP_ALIVE;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct ConvergenceQuery {
    /// Compares all rows with each linked peer first. This changes no data.
    compare: Option<bool>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct DetailQuery {
    /// The family of the value.
    family: String,
    /// The escaped key.
    key: String,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct ThroughputQuery {
    /// Only this many of the newest samples.
    limit: Option<usize>,
}

/// Get the state of the node and its cluster in one line
#[utoipa::path(get, path = "/api/v1/overview", tag = "views", responses((status = 200, description = "The summary", body = Overview)))]
pub(super) async fn get_overview(node: Node) -> ApiResult {
    json(&node.overview().await)
}

/// Get the nodes with their links, version vectors and lag
#[utoipa::path(get, path = "/api/v1/cluster", tag = "views", responses((status = 200, description = "The cluster", body = ClusterFacts)))]
pub(super) async fn get_cluster(node: Node) -> ApiResult {
    json(&node.cluster().await)
}

/// Get the rows that differ between nodes
#[utoipa::path(get, path = "/api/v1/convergence", tag = "views", params(ConvergenceQuery),
    responses((status = 200, description = "The latest findings", body = Convergence)))]
pub(super) async fn get_convergence(
    node: Node,
    format: Format,
    Params(query): Params<ConvergenceQuery>,
) -> ApiResult {
    let found = if query.compare == Some(true) { node.compare().await } else { node.convergence().await };
    format.respond(&found, ToString::to_string)
}

/// List values with a preview and their last change
///
/// The page may be a second old. `/api/v1/keys` returns current and complete values.
#[utoipa::path(get, path = "/api/v1/values", tag = "views", params(SummaryQuery),
    responses((status = 200, description = "A page of values", body = SummaryPage)))]
pub(super) async fn list_values(node: Node, Params(query): Params<SummaryQuery>) -> ApiResult {
    json(&node.summaries(query).await?)
}

/// Get the first rows of a value with their authors
#[utoipa::path(get, path = "/api/v1/values/detail", tag = "views", params(DetailQuery),
    responses((status = 200, description = "The value", body = ValueDetail)))]
pub(super) async fn get_value_detail(node: Node, Params(query): Params<DetailQuery>) -> ApiResult {
    json(&node.value_detail(query.family, query.key).await?)
}

/// Get the last hour of throughput and latency
#[utoipa::path(get, path = "/api/v1/throughput", tag = "views", params(ThroughputQuery),
    responses((status = 200, description = "One sample per five seconds, oldest first", body = [Sample])))]
pub(super) async fn get_throughput(node: Node, Params(query): Params<ThroughputQuery>) -> ApiResult {
    json(&node.throughput(query.limit.unwrap_or(usize::MAX)))
}

/// Poll the latest operations
///
/// The node records for a filter from the first request until ten seconds after the last. The first response is empty.
#[utoipa::path(get, path = "/api/v1/operations", tag = "views", params(OperationQuery),
    responses((status = 200, description = "A sample of the operations", body = OperationPage)))]
pub(super) async fn list_operations(node: Node, Params(query): Params<OperationQuery>) -> ApiResult {
    json(&node.operations(&query)?)
}

/// Stream operations
///
/// Sends server-sent events, each with one `Operation` as its data. A `gap` event holds the number of matching operations
/// that were not sent, because of sampling or because the client fell behind.
#[utoipa::path(get, path = "/api/v1/operations/stream", tag = "views", params(OperationQuery),
    responses((status = 200, description = "An endless stream", body = String, content_type = "text/event-stream")))]
pub(super) async fn stream_operations(node: Node, Params(query): Params<OperationQuery>) -> ApiResult {
    let previous = node.operations(&query)?;
    let batches = stream::unfold(Follower { node, query, previous }, |mut follower| async move {
        Some((stream::iter(follower.next_events().await?), follower))
    });
    Ok(([("x-accel-buffering", "no")], Sse::new(batches.flatten())).into_response())
}

struct Follower {
    node: Node,
    query: OperationQuery,
    previous: OperationPage,
}

impl Follower {
    async fn next_events(&mut self) -> Option<Vec<Result<Event, axum::Error>>> {
        let began = Instant::now();
        let mut events = Vec::new();
        while events.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
            let page = self.node.operations(&self.query).ok()?;
            let last = self.previous.operations.first().map_or(0, |newest| newest.seq);
            let new = page.operations.iter().rev().filter(|operation| operation.seq > last);
            events.extend(new.map(|operation| Event::default().json_data(operation)));
            let gap = page.matched.saturating_sub(self.previous.matched + events.len() as u64);
            events.extend((gap > 0).then(|| Event::default().event("gap").json_data(gap)));
            events.extend((began.elapsed() > KEEP_ALIVE).then(|| Ok(Event::default().comment(""))));
            self.previous = page;
        }
        Some(events)
    }
}
