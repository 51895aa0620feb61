//! Cluster members, and the addresses that the node dials to find them.

use axum::response::IntoResponse;
use http::StatusCode;
use numax_api_types::{FoundNode, KnownNode, MemberFacts, Problem, text};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::error::ApiResult;
use super::extract::{Format, JsonBody, NoParams, Node, Params, Segment, json};

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct PeerQuery {
    /// Only members in this state.
    state: Option<String>,
}

/// The cluster address of another node.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct PeerAddress {
    /// `HOST:PORT` or `NODEID@HOST:PORT`.
    address: String,
}

/// List the other members of the cluster
#[utoipa::path(get, path = "/api/v1/peers", tag = "peers", params(PeerQuery),
    responses((status = 200, description = "The members", body = [MemberFacts])))]
pub(super) async fn list_peers(node: Node, Params(query): Params<PeerQuery>, format: Format) -> ApiResult {
    let mut members = node.members_with_builds().await;
    members.retain(|member| query.state.as_deref().is_none_or(|state| state == member.state));
    format.respond(members.as_slice(), text::members)
}

/// Get one member
#[utoipa::path(get, path = "/api/v1/peers/{peer}", tag = "peers",
    params(("peer" = String, Path, description = "The member's id or name")),
    responses((status = 200, description = "The member", body = MemberFacts)))]
pub(super) async fn get_peer(node: Node, Segment(peer): Segment, format: Format) -> ApiResult {
    let members = node.members_with_builds().await;
    let known = members.iter().map(|member| KnownNode {
        id: member.id.clone(),
        name: member.name.clone(),
        state: member.state.to_owned(),
        authority: None,
    });
    let found = match FoundNode::find(known.map(Into::into), &peer) {
        Err(problem) if problem.status == 409 => return Err(problem.into()),
        found => found.ok().and_then(|found| members.iter().find(|member| member.id == found.node.id)),
    };
    let found = found.ok_or_else(|| Problem::absent(format!("no peer is called {peer}")))?;
    format.respond(found, |found| text::members(std::slice::from_ref(found)))
}

/// Add a peer address
///
/// The node dials the address from now on, also after a restart. A node without a cluster responds with 409.
#[utoipa::path(post, path = "/api/v1/peers", tag = "peers", request_body = PeerAddress,
    responses((status = 202, description = "The address is stored", body = PeerAddress)))]
pub(super) async fn add_peer(node: Node, _: NoParams, JsonBody(peer): JsonBody<PeerAddress>) -> ApiResult {
    let address = node.add_peer(peer.address).await?;
    Ok((StatusCode::ACCEPTED, json(&PeerAddress { address })?).into_response())
}

/// Remove an added peer address
///
/// A node that is running at the address stays a member. To remove it, use `numax retire`.
#[utoipa::path(delete, path = "/api/v1/peers/{peer}", tag = "peers",
    params(("peer" = String, Path, description = "The address that was added")),
    responses((status = 204, description = "The address was removed")))]
pub(super) async fn remove_peer(node: Node, Segment(peer): Segment, _: NoParams) -> ApiResult<StatusCode> {
    node.remove_peer(peer).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List the added peer addresses
#[utoipa::path(get, path = "/api/v1/peer-addresses", tag = "peers",
    responses((status = 200, description = "The addresses", body = [PeerAddress])))]
pub(super) async fn list_peer_addresses(node: Node) -> ApiResult {
    json(&Vec::from_iter(node.added_peers().into_iter().map(|address| PeerAddress { address })))
}
