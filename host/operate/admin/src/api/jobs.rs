//! Job queues and their jobs.

use axum::body::Body;
use numax_api_types::{
    JobAction, JobDetail, JobFacts, JobPage, JobQuery, JobSelection, JobsChanged, Problem, QueueFacts,
    QueueList,
};

use super::error::ApiResult;
use super::extract::{Format, JsonBody, MAX_JSON, NoParams, Node, Params, Segment, json, read_body};

/// The module and the queue.
type Queue = Segment<(String, String)>;

/// List the job queues
///
/// The numbers of jobs cover the whole cluster. This is a local read, so it can be stale.
#[utoipa::path(get, path = "/api/v1/queues", tag = "jobs",
    responses((status = 200, description = "The queues", body = QueueList)))]
pub(super) async fn list_queues(node: Node, format: Format) -> ApiResult {
    format.respond(&node.current_queues().await, |list| QueueFacts::table(&list.queues))
}

/// List the jobs of a queue
#[utoipa::path(get, path = "/api/v1/queues/{module}/{queue}/jobs", tag = "jobs",
    params(("module" = String, Path), ("queue" = String, Path), JobQuery),
    responses((status = 200, description = "One page", body = JobPage)))]
pub(super) async fn list_jobs(
    node: Node,
    Segment((module, queue)): Queue,
    Params(query): Params<JobQuery>,
    format: Format,
) -> ApiResult {
    format.respond(&node.jobs(module, queue, query).await?, |page| JobFacts::table(&page.jobs))
}

/// Enqueue a job
///
/// The body is the job's payload: any JSON of at most 64 KiB, which is stored as it is. Without a body, the payload is the time
/// of the queue's latest occurrence, or `null` if the queue has no schedule. The job is due at once. The module must run on this
/// node; otherwise the request gets 404 or 409. After a 504, the job is stored, but has too few copies.
#[utoipa::path(post, path = "/api/v1/queues/{module}/{queue}/jobs", tag = "jobs",
    params(("module" = String, Path), ("queue" = String, Path)),
    request_body(content = Option<serde_json::Value>, content_type = "application/json"),
    responses((status = 200, description = "The job is stored", body = JobDetail)))]
pub(super) async fn enqueue_job(
    node: Node,
    Segment((module, queue)): Queue,
    _: NoParams,
    body: Body,
) -> ApiResult {
    let body = read_body(body, MAX_JSON).await?;
    let text = String::from_utf8(body.into())
        .map_err(|_| Problem::usage("the payload is not UTF-8; send it as JSON"))?;
    let payload = Some(text).filter(|text| !text.is_empty());
    json(&node.enqueue_job(module, queue, payload).await?)
}

/// Get a job with its payload
///
/// A job that has finished or was cancelled gets 404.
#[utoipa::path(get, path = "/api/v1/queues/{module}/{queue}/jobs/{id}", tag = "jobs",
    params(("module" = String, Path), ("queue" = String, Path), ("id" = String, Path)),
    responses((status = 200, description = "The job", body = JobDetail)))]
pub(super) async fn get_job(
    node: Node,
    Segment((module, queue, id)): Segment<(String, String, String)>,
    format: Format,
) -> ApiResult {
    format.respond(&node.job(module, queue, id).await?, JobDetail::to_string)
}

/// Retry jobs
///
/// Makes one job, or all in a state, due now. A failed job gets all its attempts again. A request that changes no job gets
/// 404 or 409.
#[utoipa::path(post, path = "/api/v1/queues/{module}/{queue}/retry", tag = "jobs",
    params(("module" = String, Path), ("queue" = String, Path)), request_body = JobSelection,
    responses((status = 200, description = "The change is committed", body = JobsChanged)))]
pub(super) async fn retry_jobs(
    node: Node,
    Segment((module, queue)): Queue,
    _: NoParams,
    JsonBody(selection): JsonBody<JobSelection>,
) -> ApiResult {
    json(&node.change_jobs(module, queue, JobAction::Retry, selection).await?)
}

/// Cancel jobs
///
/// Removes one job, or all in a state. A running job cannot be cancelled. A request that changes no job gets 404 or 409.
#[utoipa::path(post, path = "/api/v1/queues/{module}/{queue}/cancel", tag = "jobs",
    params(("module" = String, Path), ("queue" = String, Path)), request_body = JobSelection,
    responses((status = 200, description = "The change is committed", body = JobsChanged)))]
pub(super) async fn cancel_jobs(
    node: Node,
    Segment((module, queue)): Queue,
    _: NoParams,
    JsonBody(selection): JsonBody<JobSelection>,
) -> ApiResult {
    json(&node.change_jobs(module, queue, JobAction::Cancel, selection).await?)
}

/// Pause a queue on all nodes
///
/// Running attempts continue, and modules can still enqueue. A queue that is paused already gets 409.
#[utoipa::path(post, path = "/api/v1/queues/{module}/{queue}/pause", tag = "jobs",
    params(("module" = String, Path), ("queue" = String, Path)),
    responses((status = 200, description = "The queue", body = QueueFacts)))]
pub(super) async fn pause_queue(node: Node, Segment((module, queue)): Queue, _: NoParams) -> ApiResult {
    json(&node.set_queue_paused(module, queue, true).await?)
}

/// Resume a paused queue
///
/// A queue that is not paused gets 409.
#[utoipa::path(post, path = "/api/v1/queues/{module}/{queue}/resume", tag = "jobs",
    params(("module" = String, Path), ("queue" = String, Path)),
    responses((status = 200, description = "The queue", body = QueueFacts)))]
pub(super) async fn resume_queue(node: Node, Segment((module, queue)): Queue, _: NoParams) -> ApiResult {
    json(&node.set_queue_paused(module, queue, false).await?)
}

/// Let a restored node run jobs
///
/// Jobs that finished after the backup run again. A node that is not paused by a restore gets 409.
#[utoipa::path(post, path = "/api/v1/queues/resume", tag = "jobs",
    responses((status = 200, description = "The queues", body = QueueList)))]
pub(super) async fn resume_after_restore(node: Node, _: NoParams) -> ApiResult {
    json(&node.resume_jobs_after_restore().await?)
}
