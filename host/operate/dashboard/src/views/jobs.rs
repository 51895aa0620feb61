//! The job queues, a page of one queue's jobs, and one job with its payload.

use std::path::Path;

use maud::{Markup, html};
use numax_api_types::format::{clip_middle, count, counted, now_ms};
use numax_api_types::views::Severity;
use numax_api_types::{
    JobDetail, JobFacts, JobPage, JobQuery, JobState, Problem, QueueFacts, RuntimeIntrospection,
};

use crate::actions::jobs::JobButton;
use crate::location::{Params, View};
use crate::widgets::{command, empty, failure, lines, no_details, or_dash, stable_id, state, text};

const PAGE: usize = 50;

/// The characters of an id in the list. The details show all.
const ID_CHARS: usize = 13;

pub(super) async fn render(node: &dyn RuntimeIntrospection, params: &Params, is_admin: bool) -> Markup {
    let queues = node.current_queues().await.queues;
    if queues.is_empty() {
        return empty(
            "No job queues",
            "A queue appears here when a module's policy declares it, as in `[queues.mail]`.",
            None,
        );
    }
    let opened = queues.iter().find(|queue| is_open(queue, params));
    html! {
        article {
            header { h2 { "Queues" } span.muted { "The jobs of all nodes" } }
            div.scroll { table id="queues" aria-label="Queues" {
                thead { tr {
                    th { "Queue" } th { "Module" } th { "State" } th.number { "Waiting" } th.number { "Running" }
                    th.number { "Failed" } th.number { "Oldest due" }
                } }
                tbody { @for queue in &queues { (queue_row(queue, params)) } }
            } }
        }
        @if let Some(queue) = opened { (open_queue(node, queue, params, is_admin).await) }
    }
}

fn is_open(queue: &QueueFacts, params: &Params) -> bool {
    params.module.as_ref() == Some(&queue.module) && params.queue.as_ref() == Some(&queue.queue)
}

fn queue_row(queue: &QueueFacts, params: &Params) -> Markup {
    let url = |state| View::Jobs.url(&Params::for_queue(queue, state));
    html! {
        tr id=(stable_id((&queue.module, &queue.queue))) aria-current=[is_open(queue, params).then_some("true")] {
            td { a href=(url(None)) { (text(&queue.queue)) } }
            td { (text(&queue.module)) }
            td { (state(queue.state.severity(), queue.state.name())) }
            @for of_jobs in JobState::ALL {
                td.number {
                    @match queue.count(of_jobs) {
                        0 => { span.muted { "0" } }
                        jobs if of_jobs == JobState::Failed => { a href=(url(Some(of_jobs))) { (state(Severity::Error, &count(jobs))) } }
                        jobs => { a href=(url(Some(of_jobs))) { (count(jobs)) } }
                    }
                }
            }
            td.number {
                @match queue.oldest_due() {
                    Some(due) if queue.is_overdue(now_ms()) => { (state(Severity::Warning, &due)) }
                    due => { (or_dash(due)) }
                }
            }
        }
    }
}

async fn open_queue(
    node: &dyn RuntimeIntrospection,
    queue: &QueueFacts,
    params: &Params,
    is_admin: bool,
) -> Markup {
    let cursor = Some(params.cursor.clone()).filter(|cursor| !cursor.is_empty());
    let query = JobQuery { state: params.state, cursor, limit: Some(PAGE) };
    let page = node.jobs(queue.module.clone(), queue.queue.clone(), query).await;
    let job = match &params.job {
        Some(id) => Some(node.job(queue.module.clone(), queue.queue.clone(), id.clone()).await),
        None => None,
    };
    let target = Params::for_queue(queue, None);
    html! {
        div.toolbar.section {
            h2 { (text(&queue.queue)) }
            div.ranges.job-states {
                @for (shown, label) in [None].into_iter().chain(JobState::ALL.map(Some)).zip(["All", "Waiting", "Running", "Failed"]) {
                    a href=(View::Jobs.url(&Params::for_queue(queue, shown))) aria-current=[(shown == params.state).then_some("true")] { (label) }
                }
            }
            @if queue.failed > 0 {
                (JobButton::RetryFailed.render(&target, is_admin))
                (JobButton::CancelFailed.render(&target, is_admin))
            }
            @let toggle = if queue.paused { JobButton::Resume } else { JobButton::Pause };
            (toggle.render(&target, is_admin))
        }
        div.split.with-details[job.is_some()] {
            (page.map_or_else(failure, |page| list(&page, params)))
            @if let Some(job) = job {
                (job.map_or_else(|problem| missing(problem, params), |job| details(&job, params, &node.node().datastore, is_admin)))
            }
        }
    }
}

fn list(page: &JobPage, params: &Params) -> Markup {
    if page.jobs.is_empty() && params.cursor.is_empty() {
        let title =
            params.state.map_or_else(|| "No jobs".to_owned(), |state| format!("No {} jobs", state.name()));
        return empty(&title, "A job is removed when it has finished.", None);
    }
    let page_at =
        |cursor: &str| View::Jobs.url(&Params { cursor: cursor.to_owned(), ..params.without_details() });
    html! {
        article {
            div.scroll { table id="jobs" aria-label="Jobs" {
                thead { tr {
                    th { "Job" } th { "State" } th.number { "Attempts" } th.number { "Time" } th { "Node" } th { "Last error" }
                } }
                tbody { @for job in &page.jobs { (job_row(job, params)) } }
            } }
            footer {
                p { (counted(page.jobs.len() as u64, "job", "jobs")) " on this page" }
                @if !params.cursor.is_empty() { a href=(page_at("")) { "First page" } }
                @if let Some(next) = &page.next { a rel="next" href=(page_at(next)) { "Next page" } }
            }
        }
    }
}

fn job_row(job: &JobFacts, params: &Params) -> Markup {
    let opened = Params { job: Some(job.id.clone()), ..params.clone() };
    html! {
        tr id=(stable_id(&job.id)) aria-current=[(opened.job == params.job).then_some("true")] {
            td.mono { a href=(View::Jobs.url(&opened)) title=(text(&job.id)) { (text(&clip_middle(&job.id, ID_CHARS))) } }
            td { (state(job.severity(), job.state.name())) }
            td.number { (job.attempts) }
            td.number title=(job.state_and_time()) { (job.when()) }
            td title=(job.node_id) { (text(&job.node)) }
            td.clipped.job-error { (or_dash(job.error.as_deref().and_then(|error| error.lines().next()).map(str::to_owned))) }
        }
    }
}

/// A job that the viewer has just retried or cancelled is usually gone, which is no error.
fn missing(problem: Problem, params: &Params) -> Markup {
    let reason = match problem.status {
        404 => html! { p { strong { "Finished or cancelled." } " This job is no longer stored." } },
        _ => failure(problem),
    };
    no_details(params.job.as_deref().unwrap_or_default(), &View::Jobs.url(&params.without_details()), &reason)
}

fn details(
    JobDetail { job, payload, .. }: &JobDetail,
    params: &Params,
    datastore: &Path,
    is_admin: bool,
) -> Markup {
    html! {
        article id="details" {
            header {
                h2.mono { (text(&job.id)) }
                a href=(View::Jobs.url(&params.without_details())) data-key="Escape" { "Close" }
            }
            dl {
                dt { "State" } dd { (state(job.severity(), &job.state_and_time())) }
                @if let Some(key) = &job.key { dt { "Key" } dd.mono.job-text { (lines(key)) } }
                dt { "Attempts" } dd { (job.attempts) }
                dt { "Node" } dd title=(job.node_id) { (text(&job.node)) }
                @if let Some(error) = &job.error { dt { "Last error" } dd.mono.job-text { (lines(error)) } }
                dt { "Payload" } dd.mono.job-text { (lines(payload)) }
            }
            footer {
                p { "The command prints the whole job." }
                @if job.state != JobState::Running {
                    (JobButton::Retry.render(params, is_admin))
                    (JobButton::Cancel.render(params, is_admin))
                }
                (command("jobs show", datastore, &[&job.id]))
            }
        }
    }
}
