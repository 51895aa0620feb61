//! Snapshots.

use axum::Extension;
use axum::response::IntoResponse;
use http::StatusCode;
use numax_api_types::{ListedSnapshot, SnapshotFacts};
use serde::Deserialize;
use utoipa::IntoParams;

use super::error::ApiResult;
use super::extract::{Caller, Node, Params, json};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct CreateQuery {
    /// A folder or bucket other than the node's `snapshot_dir`. Only on the control socket.
    location: Option<String>,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct ListQuery {
    /// Reads every file and compares it with the manifest.
    verify: bool,
}

/// Create a snapshot
///
/// Responds when the snapshot is complete. The node keeps serving meanwhile.
#[utoipa::path(post, path = "/api/v1/snapshot", tag = "snapshots", params(CreateQuery),
    responses((status = 201, description = "The new snapshot", body = SnapshotFacts)))]
pub(super) async fn create_snapshot(
    node: Node,
    caller: Extension<Caller>,
    Params(query): Params<CreateQuery>,
) -> ApiResult {
    if query.location.is_some() {
        caller.require_local("set `snapshot_dir` under [storage] on the node")?;
    }
    Ok((StatusCode::CREATED, json(&node.create_snapshot(query.location).await?)?).into_response())
}

/// List the snapshots
#[utoipa::path(get, path = "/api/v1/snapshots", tag = "snapshots", params(ListQuery),
    responses((status = 200, description = "The snapshots, oldest first", body = [ListedSnapshot])))]
pub(super) async fn list_snapshots(node: Node, Params(query): Params<ListQuery>) -> ApiResult {
    json(&node.snapshots(query.verify).await?)
}
