//! The holds on cluster locks.

use numax_api_types::{LockFacts, LockList, LockQuery};

use super::error::ApiResult;
use super::extract::{Format, Node, Params, Segment, json};

/// List the names that are locked
///
/// This is a local read, so it can be stale. Most holds last only milliseconds.
#[utoipa::path(get, path = "/api/v1/locks", tag = "locks",
    responses((status = 200, description = "The holds", body = LockList)))]
pub(super) async fn list_locks(node: Node, format: Format) -> ApiResult {
    format.respond(&node.locks().await?, |list| LockFacts::table(&list.locks))
}

/// Release a lock without its holder
///
/// The node takes over all locks of the holder, whose running turns fail. A hold that cannot be taken over is only removed.
/// Its holder's unconfirmed writes can then still arrive, and break the rule that the lock protects.
/// The release needs a majority of the voters. A name that is not locked gets 404.
#[utoipa::path(delete, path = "/api/v1/locks/{module}/{name}", tag = "locks",
    params(("module" = String, Path), ("name" = String, Path), LockQuery),
    responses((status = 200, description = "The holds that have ended", body = LockList)))]
pub(super) async fn release_lock(
    node: Node,
    Segment((module, name)): Segment<(String, String)>,
    Params(query): Params<LockQuery>,
) -> ApiResult {
    json(&node.release_lock(module, name, query.kind).await?)
}
