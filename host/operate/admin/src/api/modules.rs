//! Modules.

use axum::response::IntoResponse;
use http::StatusCode;
use numax_api_types::{Activation, Check, ModuleFacts, Problem, UploadMode, Uploaded, text};
use serde::Deserialize;
use utoipa::IntoParams;

use super::error::ApiResult;
use super::extract::{Format, JsonBody, NoParams, Node, Params, Segment, json};
use super::form::ModuleForm;

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct UploadQuery {
    /// Checks and compiles the upload, then discards it. The module's `init` does not run.
    dry_run: bool,
    /// Checks, compiles and stores the upload, but does not switch to it.
    stage: bool,
}

/// List the modules
#[utoipa::path(get, path = "/api/v1/modules", tag = "modules",
    responses((status = 200, description = "Modules and running commands, failed ones first", body = [ModuleFacts])))]
pub(super) async fn list_modules(node: Node, format: Format) -> ApiResult {
    format.respond(node.modules().as_slice(), text::modules)
}

/// Add or replace a module that the form names
///
/// The same as `PUT /api/v1/modules/{name}`, with the name in the part `name`.
#[utoipa::path(post, path = "/api/v1/modules", tag = "modules", params(UploadQuery),
    request_body(content = ModuleForm, content_type = "multipart/form-data"),
    responses(
        (status = 200, description = "The module was replaced, staged or checked", body = Uploaded),
        (status = 201, description = "The module was added", body = Uploaded),
    ))]
pub(super) async fn post_module(node: Node, query: Params<UploadQuery>, form: ModuleForm) -> ApiResult {
    upload_module(node, Segment(form.name()?), query, form).await
}

/// Get one module
#[utoipa::path(get, path = "/api/v1/modules/{name}", tag = "modules", params(("name" = String, Path)),
    responses((status = 200, description = "The module", body = ModuleFacts)))]
pub(super) async fn get_module(node: Node, Segment(name): Segment, format: Format) -> ApiResult {
    let found = node.modules().into_iter().find(|module| module.name == name);
    respond(&format, &found.ok_or_else(|| Problem::absent(format!("no module is called {name}")))?)
}

/// Add or replace a module
///
/// Responds when the new version runs. If it cannot start, the old version keeps running. A stopped module stays stopped.
/// An invalid upload gets 422. A taken route, a failed `init` or a concurrent change gets 409.
#[utoipa::path(put, path = "/api/v1/modules/{name}", tag = "modules",
    params(("name" = String, Path, pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$"), UploadQuery),
    request_body(content = ModuleForm, content_type = "multipart/form-data"),
    responses(
        (status = 200, description = "The module was replaced, staged or checked", body = Uploaded),
        (status = 201, description = "The module was added", body = Uploaded),
    ))]
pub(super) async fn upload_module(
    node: Node,
    Segment(name): Segment,
    Params(query): Params<UploadQuery>,
    form: ModuleForm,
) -> ApiResult {
    let mode = match query {
        UploadQuery { dry_run: true, .. } => UploadMode::DryRun,
        UploadQuery { stage: true, .. } => UploadMode::Stage,
        _ => UploadMode::Activate,
    };
    let upload = form.into_upload(&name)?;
    let uploaded = node.upload_module(name, upload, mode).await?;
    let is_new = mode == UploadMode::Activate && uploaded.previous.is_none();
    Ok((if is_new { StatusCode::CREATED } else { StatusCode::OK }, json(&uploaded)?).into_response())
}

/// Remove an uploaded module
///
/// Stops the module and deletes its versions. Its keys stay.
#[utoipa::path(delete, path = "/api/v1/modules/{name}", tag = "modules", params(("name" = String, Path)),
    responses((status = 204, description = "The module was removed")))]
pub(super) async fn remove_module(node: Node, Segment(name): Segment, _: NoParams) -> ApiResult<StatusCode> {
    node.remove_module(name).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Switch to a staged or previous version
#[utoipa::path(post, path = "/api/v1/modules/{name}/activate", tag = "modules", params(("name" = String, Path)),
    request_body = Activation, responses((status = 200, description = "The version is active", body = ModuleFacts)))]
pub(super) async fn activate_module(
    node: Node,
    Segment(name): Segment,
    _: NoParams,
    format: Format,
    JsonBody(activation): JsonBody<Activation>,
) -> ApiResult {
    validate_checks(&activation.checks)?;
    respond(&format, &node.activate_module(name, activation).await?)
}

/// Refuses a malformed check before the new version's `init` runs.
pub(super) fn validate_checks(checks: &[String]) -> Result<(), Problem> {
    checks.iter().try_for_each(|check| check.parse::<Check>().map(drop)).map_err(Problem::usage)
}

/// Reload a module from its files on the node
#[utoipa::path(post, path = "/api/v1/modules/{name}/reload", tag = "modules", params(("name" = String, Path)),
    responses((status = 200, description = "The module was reloaded", body = ModuleFacts)))]
pub(super) async fn reload_module(
    node: Node,
    Segment(name): Segment,
    _: NoParams,
    format: Format,
) -> ApiResult {
    respond(&format, &node.reload(name).await?)
}

/// Stop a module
///
/// An uploaded module stays stopped after a restart. A configured module starts again with the node.
#[utoipa::path(post, path = "/api/v1/modules/{name}/stop", tag = "modules", params(("name" = String, Path)),
    responses((status = 200, description = "The module is stopped", body = ModuleFacts)))]
pub(super) async fn stop_module(
    node: Node,
    Segment(name): Segment,
    _: NoParams,
    format: Format,
) -> ApiResult {
    respond(&format, &node.stop_module(name).await?)
}

/// Start a stopped module
#[utoipa::path(post, path = "/api/v1/modules/{name}/start", tag = "modules", params(("name" = String, Path)),
    responses((status = 200, description = "The module is no longer stopped", body = ModuleFacts)))]
pub(super) async fn start_module(
    node: Node,
    Segment(name): Segment,
    _: NoParams,
    format: Format,
) -> ApiResult {
    respond(&format, &node.start_module(name).await?)
}

fn respond(format: &Format, module: &ModuleFacts) -> ApiResult {
    format.respond(module, |module| text::modules(std::slice::from_ref(module)))
}
