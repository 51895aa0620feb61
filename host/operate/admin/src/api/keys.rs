//! Keys and their values.

use axum::extract::Request;
use axum::response::IntoResponse;
use http::StatusCode;
use numax_api_types::{ImportOptions, Imported, KeyFacts, KeyPage, KeyQuery, KeyWrite, ValueQuery};
use serde::Deserialize;
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

use super::error::ApiResult;
use super::extract::{Format, JsonBody, NoParams, Node, Params, Segment, json, json_text, read_body};

/// An import is validated in memory before it is written. One line holds a whole collection, so it can be large.
const MAX_IMPORT: usize = 64 << 20;

/// The new value of a key.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewValue {
    /// `counters`, `pn-counters`, `registers`, `maps`, `sets`, `lists`, `docs`, `expiring`, `blobs` or `local`.
    #[schema(examples("registers"))]
    family: String,
    /// An integer for counters, an object of strings for maps, an array of strings for sets and lists, otherwise a string.
    /// An expiring value or a file is an object, as in an export.
    #[schema(examples("hello"))]
    value: Value,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct DeleteQuery {
    /// Only this family. Without it, the key is deleted in every family.
    family: Option<String>,
}

/// List keys
#[utoipa::path(get, path = "/api/v1/keys", tag = "keys", params(KeyQuery),
    responses((status = 200, description = "One page", body = KeyPage)))]
pub(super) async fn list_keys(node: Node, Params(query): Params<KeyQuery>, format: Format) -> ApiResult {
    format.respond(&node.keys(query).await?, |page| {
        page.keys.iter().map(|found| format!("{} {}\n", found.family, found.key)).collect()
    })
}

/// Read a key
#[utoipa::path(get, path = "/api/v1/keys/{key}", tag = "keys", params(("key" = String, Path), ValueQuery),
    responses((status = 200, description = "The value in each family that has the key", body = [KeyFacts])))]
pub(super) async fn get_key(
    node: Node,
    Segment(key): Segment,
    Params(query): Params<ValueQuery>,
    format: Format,
) -> ApiResult {
    let found = node.values(key, query).await?;
    Ok(match format {
        Format::Text => found.text.into_response(),
        Format::Json => json_text(found.json),
    })
}

/// Set a key
///
/// Replaces the whole value. A counter is changed by the difference; lowering one of the family `counters` gets 409.
#[utoipa::path(put, path = "/api/v1/keys/{key}", tag = "keys", params(("key" = String, Path)), request_body = NewValue,
    responses((status = 204, description = "The value is committed")))]
pub(super) async fn set_key(
    node: Node,
    Segment(key): Segment,
    _: NoParams,
    JsonBody(new): JsonBody<NewValue>,
) -> ApiResult<StatusCode> {
    let write = KeyWrite { family: new.family, key, value: new.value, update: None, escaped: Some(true) };
    node.set_key(write).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Delete a key
///
/// Counters cannot be deleted, and get 422.
#[utoipa::path(delete, path = "/api/v1/keys/{key}", tag = "keys", params(("key" = String, Path), DeleteQuery),
    responses((status = 204, description = "The key was deleted")))]
pub(super) async fn delete_key(
    node: Node,
    Segment(key): Segment,
    Params(query): Params<DeleteQuery>,
) -> ApiResult<StatusCode> {
    node.delete_key(key, query.family).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Set many keys
///
/// Each line is a JSON object with `family`, `key` and `value`. A document may also have `update`. Nothing is written if a line is invalid. At most 64 MiB.
/// Claims go through the vote, and `lines` lists those that were refused.
#[utoipa::path(post, path = "/api/v1/import", tag = "keys", params(ImportOptions),
    request_body(content = String, content_type = "text/plain"),
    responses((status = 200, description = "The keys are committed", body = Imported)))]
pub(super) async fn import_keys(
    node: Node,
    Params(options): Params<ImportOptions>,
    request: Request,
) -> ApiResult {
    let text = read_body(request.into_body(), MAX_IMPORT).await?;
    json(&node.import(text, options).await?)
}
