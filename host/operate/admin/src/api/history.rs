//! The changes of a key.

use numax_api_types::{HistoryQuery, KeyHistory};

use super::error::ApiResult;
use super::extract::{Format, Node, Params};

/// List the changes of a key
///
/// The node searches its log and its archive, which can take long.
#[utoipa::path(get, path = "/api/v1/history", tag = "keys", params(HistoryQuery),
    responses((status = 200, description = "The latest changes, newest first", body = KeyHistory)))]
pub(super) async fn get_history(
    node: Node,
    Params(query): Params<HistoryQuery>,
    format: Format,
) -> ApiResult {
    format.respond(&node.key_history(query).await?, |history| {
        let notes = history.notes.iter().map(|note| format!("warning: {note}\n"));
        history.lines() + &notes.collect::<String>()
    })
}
