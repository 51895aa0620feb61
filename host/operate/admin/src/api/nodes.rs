//! Finding nodes by name, and retiring them.

use numax_api_types::{FoundNode, RetireRequest, RetiredNode};

use super::error::ApiResult;
use super::extract::{JsonBody, NoParams, Node, Segment, json};

/// Find a node by its name or id
///
/// Searches this node, the members, and the former members that it or its peers remember. A name that several nodes have is a 409.
#[utoipa::path(get, path = "/api/v1/nodes/{node}", tag = "peers",
    params(("node" = String, Path, description = "The name, the id, or its first eight digits")),
    responses((status = 200, description = "The node", body = FoundNode)))]
pub(super) async fn find_node(node: Node, Segment(name): Segment) -> ApiResult {
    json(&node.find_node(&name).await?)
}

/// Remove a node from the cluster permanently
///
/// `numax retire` signs and sends this request. A running node first hands its writes to a peer. A running voter is a 409 if
/// claims would lack a majority without it, unless `ignore_voters` is set.
#[utoipa::path(post, path = "/api/v1/nodes/{node}/retire", tag = "peers", request_body = RetireRequest,
    params(("node" = String, Path, description = "The name, the id, or its first eight digits")),
    responses((status = 200, description = "The node is retired", body = RetiredNode)))]
pub(super) async fn retire_node(
    node: Node,
    Segment(name): Segment,
    _: NoParams,
    JsonBody(request): JsonBody<RetireRequest>,
) -> ApiResult {
    json(&node.retire_node(name, request).await?)
}
