//! Keys and their values.

use axum::extract::Request;
use axum::response::IntoResponse;
use http::StatusCode;
use numax_introspect::{KeyFacts, KeyPage, KeyQuery, KeyWrite, Problem, ValueQuery};
use serde::{Deserialize, Serialize};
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
    /// `counters`, `pn-counters`, `registers`, `maps`, `sets`, `lists`, `docs` or `local`.
    #[schema(examples("registers"))]
    family: String,
    /// An integer for counters, an object of strings for maps, an array of strings for sets and lists, otherwise a string.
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

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct ImportQuery {
    /// Validates the lines and writes nothing.
    dry_run: bool,
    /// The number that error messages give to the first line, for a file that is sent in parts. The default is 1.
    first_line: Option<u32>,
}

/// The result of an import.
#[derive(Serialize, ToSchema)]
struct Imported {
    /// The number of keys in the request.
    keys: usize,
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
    let write = KeyWrite { family: new.family, key, value: new.value, update: None, line: None };
    node.set_keys(vec![write], false).await?;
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
#[utoipa::path(post, path = "/api/v1/import", tag = "keys", params(ImportQuery),
    request_body(content = String, content_type = "text/plain"),
    responses((status = 200, description = "The keys are committed", body = Imported)))]
pub(super) async fn import_keys(
    node: Node,
    Params(query): Params<ImportQuery>,
    request: Request,
) -> ApiResult {
    let text = read_body(request.into_body(), MAX_IMPORT).await?;
    let parsed =
        tokio::task::spawn_blocking(move || parse_lines(&text, query.first_line.unwrap_or(1).into())).await;
    let writes = parsed.map_err(|error| Problem::unavailable(error.to_string()))??;
    let keys = writes.len();
    node.set_keys(writes, query.dry_run).await?;
    json(&Imported { keys })
}

fn parse_lines(text: &[u8], first_line: u64) -> Result<Vec<KeyWrite>, Problem> {
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    let lines = (first_line..).zip(text.split(|byte| *byte == b'\n'));
    let parse = |(number, line)| match serde_json::from_slice(line) {
        Ok(write) => Ok(KeyWrite { line: Some(number), ..write }),
        Err(error) => Err(Problem::invalid(format!(
            "line {number}: {}; each line must be a JSON object with family, key and value",
            error.to_string().replace(" at line 1 column", " at column")
        ))),
    };
    lines.filter(|(_, line)| !line.trim_ascii().is_empty()).map(parse).collect()
}
