//! Claims and the attempts to win them.

use numax_api_types::{ClaimFacts, ClaimPage, ClaimQuery, ReleaseQuery, Released};

use super::error::ApiResult;
use super::extract::{Format, Node, Params, Segment, json};

/// List claims and unmarked attempts
///
/// This is a local read, so it can be stale.
#[utoipa::path(get, path = "/api/v1/claims", tag = "claims", params(ClaimQuery),
    responses((status = 200, description = "One page", body = ClaimPage)))]
pub(super) async fn list_claims(node: Node, Params(query): Params<ClaimQuery>, format: Format) -> ApiResult {
    format.respond(&node.claims(query).await?, |page| ClaimFacts::table(&page.claims))
}

/// Release a claim
///
/// Removes one owner's claim and unmarked attempts. Removing an attempt needs a majority of the voters. An owner that has neither gets 404.
#[utoipa::path(delete, path = "/api/v1/claims/{key}", tag = "claims", params(("key" = String, Path), ReleaseQuery),
    responses((status = 200, description = "The release is committed", body = Released)))]
pub(super) async fn release_claim(
    node: Node,
    Segment(key): Segment,
    Params(query): Params<ReleaseQuery>,
) -> ApiResult {
    json(&node.release_claim(key, query).await?)
}
