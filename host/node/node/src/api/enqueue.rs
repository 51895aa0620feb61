//! Enqueues a job on behalf of an operator, as its module would have done.
//!
//! The module must run on this node. Only its policy says whether the queue exists, what its schedule is, and how many copies a
//! job needs. The node can then be the job's home, so the job starts without a takeover.

use numax_api_types::format::printable;
use numax_api_types::problem::unavailable;
use numax_api_types::{JobDetail, JobFacts, JobState, Problem};
use numax_jobs::{JobId, MAX_STORED_JOBS, NewJob, QueueName};
use numax_policy::Queue;
use numax_replica::{DraftError, Replica};
use numax_runtime::{Backend, Module};

use crate::api::copies;
use crate::api::jobs::commit;
use crate::modules::Modules;
use crate::views::jobs::operator_draft;

/// How far back the latest occurrence of a schedule can be. Two leap days are up to eight years apart.
const MAX_PERIOD_MS: u64 = 9 * 366 * 24 * 3_600_000;

pub(crate) async fn enqueue(
    modules: &Modules,
    replica: Replica,
    module: &str,
    queue: &str,
    payload: Option<String>,
) -> Result<JobDetail, Problem> {
    let node = modules.node();
    let running = running_module(modules, module)?;
    let policy = running.grant().policy();
    let declared = policy.queue(queue).ok_or_else(|| {
        let absent = format!("the module {module} declares no queue {queue}; `numax jobs` lists the queues");
        Problem::absent(printable(&absent))
    })?;
    let now_ms = replica.now_ms();
    let payload = match payload {
        Some(text) => check_json(text, declared)?,
        None => default_payload(declared, now_ms)?,
    };
    if node.jobs().stored_jobs(module).await >= MAX_STORED_JOBS {
        return Err(Problem::conflict(format!(
            "the module has {MAX_STORED_JOBS} stored jobs, which is the limit; wait until some have finished, or \
             remove some with `numax jobs cancel`"
        )));
    }
    let id = JobId::generate(now_ms, rand::random());
    let home = replica.node();
    let job = NewJob {
        name: QueueName::new(module, queue).job(id),
        key: None,
        payload: payload.clone().into(),
        delay_ms: 0,
        home,
        token: rand::random(),
        trace: None,
    };
    let names = node.names();
    let write = move |replica: &Replica| {
        store(replica, &job, now_ms)?;
        Ok(names().of(home))
    };
    let written = copies::write_copies(node, replica, node.bus().copies().wanted(policy), write).await;
    let home_name = written.map_err(|problem| match problem.status {
        504 => {
            Problem { detail: format!("{problem}; the job is {id}, so do not enqueue it again"), ..problem }
        }
        _ => problem,
    })?;
    let job = JobFacts {
        id: id.to_string(),
        module: module.to_owned(),
        queue: queue.to_owned(),
        key: None,
        state: JobState::Waiting,
        attempts: 0,
        time_ms: now_ms,
        node: home_name,
        node_id: home.to_string(),
        error: None,
    };
    Ok(JobDetail { job, payload, payload_escaped: false })
}

fn running_module(modules: &Modules, name: &str) -> Result<Module, Problem> {
    let shown = printable(name);
    let status = modules.all().remove(name).ok_or_else(|| {
        Problem::absent(format!("this node has no module {shown}; ask a node that runs it"))
    })?;
    let state = status.state;
    status.module.filter(|_| state.has_run()).ok_or_else(|| {
        Problem::conflict(format!(
            "the module {shown} is {} on this node; see `numax modules`, or ask a node that runs it",
            state.name()
        ))
    })
}

/// Returns the text unchanged, so that no large number is rounded.
fn check_json(text: String, queue: &Queue) -> Result<String, Problem> {
    let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(&text) else { return Ok(text) };
    let advice = match queue.schedule {
        Some(_) => "give the time of an occurrence in milliseconds since 1970, or nothing for the latest one",
        None => r#"write it as in {"from": 1}, and put it in single quotes for a shell"#,
    };
    Err(Problem::usage(format!("the payload is not JSON: {error}; {advice}")))
}

/// The handler of a schedule expects the time of an occurrence.
fn default_payload(queue: &Queue, now_ms: u64) -> Result<String, Problem> {
    let Some(schedule) = &queue.schedule else { return Ok("null".to_owned()) };
    let latest = latest_occurrence(|time_ms| schedule.after(time_ms), now_ms);
    latest.map(|time_ms| time_ms.to_string()).ok_or_else(|| {
        Problem::usage("the queue's schedule has no past occurrence; give a time in milliseconds since 1970")
    })
}

/// The last occurrence up to `now_ms`. A schedule can only be searched forwards, with `after`, so this bisects the past.
fn latest_occurrence(after: impl Fn(u64) -> Option<u64>, now_ms: u64) -> Option<u64> {
    let past_after = |time_ms| after(time_ms).filter(|next_ms| *next_ms <= now_ms);
    let mut latest = past_after(now_ms.saturating_sub(MAX_PERIOD_MS))?;
    // No past occurrence is later than this.
    let mut end = now_ms;
    while latest < end {
        let middle = latest.midpoint(end);
        match past_after(middle) {
            Some(later) => latest = later,
            None => end = middle,
        }
    }
    Some(latest)
}

/// Commits the job, and waits until it is durable. Blocks.
fn store(replica: &Replica, job: &NewJob, now_ms: u64) -> Result<(), Problem> {
    let mut draft = operator_draft(replica);
    numax_jobs::enqueue(&mut draft, job, now_ms).map_err(|error| match error {
        DraftError::Invalid(reason) => Problem::usage(reason),
        other => unavailable(other),
    })?;
    commit(replica, draft)?;
    // The payload is left out, because it is the app's data.
    tracing::info!(target: "numax::api", queue = %job.name.queue, job = %job.name.id, "an operator has enqueued a job");
    Ok(())
}
