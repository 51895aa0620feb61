//! The routes under `/api/v1`, one file per resource. The OpenAPI document is generated from the handlers.

#![allow(unused_qualifications, reason = "in the code that `utoipa::path` generates")]

mod claims;
mod commands;
mod error;
mod extract;
mod form;
mod history;
mod jobs;
mod keys;
mod locks;
mod logs;
mod modules;
mod nodes;
mod openapi;
mod peers;
mod releases;
mod snapshots;
mod sql;
mod status;
mod undo;
mod views;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{delete, get};
use numax_api_types::RuntimeControl;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

pub(crate) use error::ApiError;
pub(crate) use extract::Caller;
pub use form::MAX_UPLOAD;
pub(crate) use status::public_router;

fn routes() -> OpenApiRouter<Arc<dyn RuntimeControl>> {
    OpenApiRouter::with_openapi(openapi::base())
        .routes(routes!(status::get_node))
        .routes(routes!(status::get_config))
        .routes(routes!(status::get_metrics))
        .routes(routes!(status::get_telemetry))
        .routes(routes!(status::get_health))
        .routes(routes!(status::get_ready))
        .routes(routes!(modules::list_modules, modules::post_module))
        .routes(routes!(modules::get_module, modules::upload_module, modules::remove_module))
        .routes(routes!(modules::activate_module))
        .routes(routes!(modules::reload_module))
        .routes(routes!(modules::stop_module))
        .routes(routes!(modules::start_module))
        .routes(routes!(releases::list_releases))
        .routes(routes!(releases::publish_release))
        .routes(routes!(releases::find_missing_files))
        .routes(routes!(sql::query_tables))
        .routes(routes!(sql::run_checks))
        .routes(routes!(commands::run_uploaded_command))
        .routes(routes!(commands::run_local_command))
        .routes(routes!(peers::list_peers, peers::add_peer))
        .routes(routes!(peers::get_peer, peers::remove_peer))
        .routes(routes!(peers::list_peer_addresses))
        .routes(routes!(nodes::find_node))
        .routes(routes!(nodes::retire_node))
        .routes(routes!(keys::list_keys))
        .routes(routes!(keys::get_key, keys::set_key, keys::delete_key))
        // The empty key is valid, but a path parameter never matches an empty segment.
        .route("/api/v1/keys/", get(keys::get_key).put(keys::set_key).delete(keys::delete_key))
        .routes(routes!(keys::import_keys))
        .routes(routes!(undo::undo_changes))
        .routes(routes!(history::get_history))
        .routes(routes!(claims::list_claims))
        .routes(routes!(claims::release_claim))
        .route("/api/v1/claims/", delete(claims::release_claim))
        .routes(routes!(locks::list_locks))
        .routes(routes!(locks::release_lock))
        .routes(routes!(jobs::list_queues))
        .routes(routes!(jobs::resume_after_restore))
        .routes(routes!(jobs::list_jobs, jobs::enqueue_job))
        .routes(routes!(jobs::get_job))
        .routes(routes!(jobs::retry_jobs))
        .routes(routes!(jobs::cancel_jobs))
        .routes(routes!(jobs::pause_queue))
        .routes(routes!(jobs::resume_queue))
        .routes(routes!(snapshots::create_snapshot))
        .routes(routes!(snapshots::list_snapshots))
        .routes(routes!(logs::list_logs))
        .routes(routes!(logs::stream_logs))
        .routes(routes!(views::get_overview))
        .routes(routes!(views::get_cluster))
        .routes(routes!(views::get_convergence))
        .routes(routes!(views::list_values))
        .routes(routes!(views::get_value_detail))
        .routes(routes!(views::list_operations))
        .routes(routes!(views::stream_operations))
        .routes(routes!(views::get_throughput))
}

fn document() -> utoipa::openapi::OpenApi {
    openapi::complete(routes().into_openapi())
}

/// The API without authentication, which the listener adds.
pub(crate) fn router(node: Arc<dyn RuntimeControl>) -> Router {
    Router::from(routes())
        .route("/api/v1/openapi.json", get(async || axum::Json(document())))
        .fallback(error::not_found)
        .method_not_allowed_fallback(error::method_not_allowed)
        .layer(DefaultBodyLimit::max(MAX_UPLOAD))
        .with_state(node)
}

/// The OpenAPI 3.1 document, as in `docs/api/openapi.yaml`.
///
/// # Errors
/// The document cannot be serialized.
pub fn openapi_yaml() -> Result<String, String> {
    document().to_yaml().map_err(|error| error.to_string())
}
