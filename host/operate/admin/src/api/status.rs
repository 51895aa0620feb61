//! Status, settings, metrics and health checks.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use bytes::Bytes;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use numax_api_types::{
    NodeFacts, NodeState, RuntimeIntrospection, SettingFacts, TelemetryReport, prometheus, text,
};
use serde::Serialize;
use utoipa::ToSchema;

use super::error::{ApiResult, not_found};
use super::extract::{Format, Node, json};
use crate::recent::Recent;

/// The result of a health check.
// It has no troubles: the metrics listener needs no token, and they quote paths, addresses and guests' errors.
#[derive(Serialize, ToSchema)]
struct Health {
    state: NodeState,
}

/// Get the node's status
#[utoipa::path(get, path = "/api/v1/node", tag = "node", responses((status = 200, description = "The status", body = NodeFacts)))]
pub(super) async fn get_node(node: Node, format: Format) -> ApiResult {
    format.respond(&node.diagnose().await, ToString::to_string)
}

/// List the effective settings
#[utoipa::path(get, path = "/api/v1/config", tag = "node",
    responses((status = 200, description = "The settings, without secrets", body = [SettingFacts])))]
pub(super) async fn get_config(node: Node, format: Format) -> ApiResult {
    format.respond(node.settings().as_slice(), text::settings)
}

/// Get the metrics
#[utoipa::path(get, path = "/api/v1/metrics", tag = "node",
    responses((status = 200, description = "The Prometheus text format", body = String)))]
pub(super) async fn get_metrics(State(node): Node) -> Response {
    metrics(prometheus(&*node).into())
}

/// Get the telemetry report
///
/// The node sends this report only if telemetry is enabled.
#[utoipa::path(get, path = "/api/v1/telemetry", tag = "node",
    responses((status = 200, description = "The report", body = TelemetryReport)))]
pub(super) async fn get_telemetry(node: Node) -> ApiResult {
    json(&node.telemetry())
}

/// Check whether the node needs a restart
#[utoipa::path(get, path = "/api/v1/health", tag = "node", responses(
    (status = 200, description = "The node is alive", body = Health),
    (status = 503, description = "The node cannot write until it is restarted", body = Health),
))]
pub(super) async fn get_health(State(node): Node, format: Format) -> ApiResult {
    check(&*node, &format, is_alive)
}

/// Check whether the node can serve requests
#[utoipa::path(get, path = "/api/v1/ready", tag = "node", responses(
    (status = 200, description = "The node is ready", body = Health),
    (status = 503, description = "The node is not ready", body = Health),
))]
pub(super) async fn get_ready(State(node): Node, format: Format) -> ApiResult {
    check(&*node, &format, is_ready)
}

/// The routes of the metrics listener. They accept any method, because some load balancers probe with OPTIONS.
pub(crate) fn public_router(node: Arc<dyn RuntimeIntrospection>) -> Router {
    type Observed = State<Arc<dyn RuntimeIntrospection>>;
    let recent = Arc::new(Recent::default());
    Router::new()
        .route(
            "/metrics",
            any(move |State(node): Observed| async move { metrics(recent.get(|| prometheus(&*node))) }),
        )
        .route("/health", any(async |State(node): Observed, format: Format| check(&*node, &format, is_alive)))
        .route("/ready", any(async |State(node): Observed, format: Format| check(&*node, &format, is_ready)))
        .fallback(not_found)
        .with_state(node)
}

fn is_alive(state: NodeState) -> bool {
    state != NodeState::ReadOnly
}

fn is_ready(state: NodeState) -> bool {
    state == NodeState::Ready
}

fn check(node: &dyn RuntimeIntrospection, format: &Format, passes: fn(NodeState) -> bool) -> ApiResult {
    let state = node.node().state;
    let status = if passes(state) { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    Ok((status, format.respond(&Health { state }, |_| format!("{state}\n"))?).into_response())
}

fn metrics(text: Bytes) -> Response {
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response()
}
