//! Lists queues and jobs for an operator. The scheduler's index gives the counts and the ids, and the rows give the rest.

use numax_api_types::format::printable;
use numax_api_types::problem::{blocking, unavailable};
use numax_api_types::{
    AttemptCounts, JobDetail, JobFacts, JobPage, JobQuery, JobState, Problem, QueueFacts, QueueList,
    QueueState,
};
use numax_jobs::{Counters, JobId, JobName, QueueName, QueueStatus, State, Stored};
use numax_peer_reports::Names;
use numax_replica::{Draft, DraftError, Replica, WriterId};
use numax_text::escape::escape;

use crate::modules::Modules;

const DEFAULT_PAGE: usize = 100;
const MAX_PAGE: usize = 1000;

pub(crate) fn queues(modules: &Modules) -> QueueList {
    let status = modules.node().jobs().status();
    QueueList {
        // Every restore pauses the node, but that matters only with queues.
        paused_after_restore: status.is_restored && !status.queues.is_empty(),
        held_without_majority: status.lacks_majority && !status.queues.is_empty(),
        queues: status.queues.iter().map(|queue| describe(modules, queue)).collect(),
    }
}

/// Waits up to 3 s until the index has every change so far.
pub(crate) async fn current_queues(modules: &Modules) -> QueueList {
    modules.node().jobs().load().await;
    queues(modules)
}

fn describe(modules: &Modules, queue: &QueueStatus) -> QueueFacts {
    let module = queue.name.module.to_string();
    let name = queue.name.queue.to_string();
    let running = || modules.status(&module).filter(|status| status.state.has_run()).and_then(|it| it.module);
    let state = match (queue.is_paused, queue.has_runner) {
        (true, _) => QueueState::Paused,
        (false, true) => QueueState::Active,
        (false, false) => match running() {
            Some(loaded) if loaded.grant().policy().queues().iter().all(|it| it.name != name) => {
                QueueState::Dropped
            }
            _ => QueueState::NotLoaded,
        },
    };
    let Counters { done, later, retried, gave_up } = queue.counters;
    QueueFacts {
        module,
        queue: name,
        state,
        paused: queue.is_paused,
        waiting: queue.waiting,
        running: queue.running,
        failed: queue.failed,
        oldest_due_ms: queue.oldest_due_ms,
        attempts: AttemptCounts { done, later, retried, failed: gave_up },
    }
}

pub(crate) async fn find_queue(modules: &Modules, module: &str, queue: &str) -> Result<QueueFacts, Problem> {
    let absent = format!("the module {module} has no queue {queue}; `numax jobs` lists the queues");
    let found =
        current_queues(modules).await.queues.into_iter().find(|it| it.module == module && it.queue == queue);
    found.ok_or_else(|| Problem::absent(printable(&absent)))
}

pub(crate) fn name_of(queue: &QueueFacts) -> QueueName {
    QueueName::new(&queue.module, &queue.queue)
}

pub(crate) fn parse_id(id: &str) -> Result<JobId, Problem> {
    JobId::parse(id).ok_or_else(|| {
        Problem::usage("a job's id has 32 hexadecimal digits; `numax jobs list QUEUE` lists them")
    })
}

pub(crate) fn no_such_job(queue: &QueueFacts, id: JobId) -> Problem {
    Problem::absent(format!("there is no job {id} in {}; it may have finished", queue.subject()))
}

pub(crate) fn stored_state(state: JobState) -> State {
    match state {
        JobState::Waiting => State::Waiting,
        JobState::Running => State::Running,
        JobState::Failed => State::Failed,
    }
}

/// A draft with the operator's writer id. Its reads block.
pub(crate) fn operator_draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), WriterId::MAX);
    draft.load_inline(true);
    draft
}

pub(crate) async fn page(modules: &Modules, queue: &QueueFacts, query: JobQuery) -> Result<JobPage, Problem> {
    let limit = query.limit.unwrap_or(DEFAULT_PAGE);
    if !(1..=MAX_PAGE).contains(&limit) {
        return Err(Problem::usage(format!("the limit must be between 1 and {MAX_PAGE}")));
    }
    let invalid = || Problem::usage("the cursor is invalid; pass the `next` field of the previous page");
    let after = query.cursor.map(|cursor| JobId::parse(&cursor).ok_or_else(invalid)).transpose()?;
    let node = modules.node();
    let queue = name_of(queue);
    let state = query.state.map(stored_state);
    let mut ids = node.jobs().ids(&queue, state, after, limit + 1);
    let has_more = ids.len() > limit;
    ids.truncate(limit);
    let next = ids.last().filter(|_| has_more).map(JobId::to_string);
    let replica = node.open().await.map_err(unavailable)?;
    let names = node.names();
    blocking(move || {
        let names = names();
        let mut jobs = Vec::new();
        for name in ids.into_iter().map(|id| queue.job(id)) {
            // A job may have changed since the index saw it. A draft would keep each payload that it reads.
            let stored = Stored::read(&mut operator_draft(&replica), &name)?;
            let stored = stored.filter(|stored| state.is_none_or(|state| state == stored.progress.state));
            jobs.extend(stored.map(|stored| facts(&name, &stored, &names)));
        }
        Ok::<_, DraftError>(JobPage { jobs, next })
    })
    .await
}

pub(crate) async fn detail(modules: &Modules, queue: &QueueFacts, id: &str) -> Result<JobDetail, Problem> {
    let node = modules.node();
    let id = parse_id(id)?;
    let replica = node.open().await.map_err(unavailable)?;
    let names = node.names();
    let queue_name = name_of(queue);
    let describe = move |name: &JobName, stored: Stored| {
        let text = str::from_utf8(&stored.job.payload).ok();
        JobDetail {
            job: facts(name, &stored, &names()),
            payload: text.map_or_else(|| escape(&stored.job.payload), str::to_owned),
            payload_escaped: text.is_none(),
        }
    };
    let read = move || {
        let mut draft = operator_draft(&replica);
        let name = numax_jobs::find(&mut draft, &queue_name, id)?;
        Stored::read(&mut draft, &name).map(|stored| Some(describe(&name, stored?)))
    };
    blocking(read).await?.ok_or_else(|| no_such_job(queue, id))
}

fn facts(name: &JobName, Stored { job, home, progress, .. }: &Stored, names: &Names) -> JobFacts {
    JobFacts {
        id: job.public_id.unwrap_or(name.id).to_string(),
        module: name.queue.module.to_string(),
        queue: name.queue.queue.to_string(),
        key: job.key.clone(),
        state: match progress.state {
            State::Waiting => JobState::Waiting,
            State::Running => JobState::Running,
            State::Failed => JobState::Failed,
        },
        attempts: progress.attempt,
        time_ms: progress.time_ms,
        node: names.of(*home),
        node_id: home.to_string(),
        error: Some(progress.error.clone()).filter(|error| !error.is_empty()),
    }
}
