//! Retries, cancels and pauses jobs on behalf of an operator. The changes are ordinary writes, so any node can make them.

use numax_api_types::format::counted;
use numax_api_types::problem::unavailable;
use numax_api_types::{
    JobAction, JobSelection, JobState, JobsChanged, Problem, QueueFacts, QueueList, QueueState,
};
use numax_jobs::{JobId, JobName, State, Stored};
use numax_replica::{Draft, DraftError, Replica};
use tokio::runtime::Handle;

use crate::api::copies;
use crate::modules::Modules;
use crate::views::jobs::{find_queue, name_of, no_such_job, operator_draft, parse_id, queues, stored_state};

/// The jobs that one batch changes. A retry copies the job's last error, so this keeps the batch well below its limit.
const BATCH: usize = 200;

/// Why an action has left a job as it was.
enum Refusal {
    Absent,
    Running,
    AlreadyDue,
    /// It has left the state that was selected.
    OtherState,
}

pub(crate) async fn change(
    modules: &Modules,
    queue: QueueFacts,
    action: JobAction,
    selection: JobSelection,
) -> Result<JobsChanged, Problem> {
    let jobs = match selection {
        JobSelection { id: Some(id), state: None } => {
            change_one(modules, queue, action, parse_id(&id)?).await?
        }
        JobSelection { id: None, state: Some(state @ (JobState::Failed | JobState::Waiting)) } => {
            change_all(modules, queue, action, state).await?
        }
        _ => return Err(Problem::usage("give either an `id`, or a `state` that is `failed` or `waiting`")),
    };
    Ok(JobsChanged { jobs })
}

async fn change_one(
    modules: &Modules,
    queue: QueueFacts,
    action: JobAction,
    id: JobId,
) -> Result<u64, Problem> {
    let node = modules.node();
    let write = move |replica: &Replica| {
        let mut draft = operator_draft(replica);
        let name = numax_jobs::find(&mut draft, &name_of(&queue), id).map_err(unavailable)?;
        match apply(replica, &mut draft, action, &name, None).map_err(unavailable)? {
            Ok(()) => commit(replica, draft).map(|()| 1),
            Err(Refusal::Absent | Refusal::OtherState) => Err(no_such_job(&queue, id)),
            Err(Refusal::Running) => Err(Problem::conflict(format!(
                "the job is running, so it was not {}; pause its queue, and wait for the attempt to end",
                action.done()
            ))),
            Err(Refusal::AlreadyDue) => {
                Err(Problem::conflict("the job is due already; if it does not start, run `numax status`"))
            }
        }
    };
    copies::write(node, node.open().await.map_err(unavailable)?, true, write).await
}

/// Visits the jobs once, in the order of their ids. A job that fails again meanwhile is thus not retried twice.
async fn change_all(
    modules: &Modules,
    queue: QueueFacts,
    action: JobAction,
    state: JobState,
) -> Result<u64, Problem> {
    let node = modules.node();
    let name = name_of(&queue);
    let stored = stored_state(state);
    if node.jobs().status().is_loading {
        return Err(Problem::unavailable(
            "the node is still reading its jobs, so nothing was changed; try again",
        ));
    }
    // Jobs that are enqueued from now on are not selected, so a busy queue cannot keep the action going.
    let ids = node.jobs().ids(&name, Some(stored), None, usize::MAX);
    let write = move |replica: &Replica| {
        let mut changed = 0;
        for ids in ids.chunks(BATCH) {
            let batch = || {
                let mut draft = operator_draft(replica);
                let mut count = 0;
                for id in ids {
                    let applied = apply(replica, &mut draft, action, &name.job(*id), Some(stored));
                    count += u64::from(applied.map_err(unavailable)?.is_ok());
                }
                commit(replica, draft).map(|()| count)
            };
            changed += batch().map_err(|problem: Problem| Problem {
                detail: format!(
                    "{problem}; {} {} before that",
                    counted(changed, "job was", "jobs were"),
                    action.done()
                ),
                ..problem
            })?;
        }
        let are_due = if action == JobAction::Retry && state == JobState::Waiting {
            " that are not due yet"
        } else {
            ""
        };
        match changed {
            0 => Err(Problem::conflict(format!("{} has no {} jobs{are_due}", queue.subject(), state.name()))),
            _ => Ok(changed),
        }
    };
    copies::write(node, node.open().await.map_err(unavailable)?, true, write).await
}

/// Changes one job in the draft. With `selected`, the job must be in that state.
fn apply(
    replica: &Replica,
    draft: &mut Draft,
    action: JobAction,
    name: &JobName,
    selected: Option<State>,
) -> Result<Result<(), Refusal>, DraftError> {
    let Some(Stored { progress, .. }) = Stored::read(draft, name)? else { return Ok(Err(Refusal::Absent)) };
    let now_ms = replica.now_ms();
    Ok(match (action, progress.state) {
        (_, State::Running) => Err(Refusal::Running),
        (_, state) if selected.is_some_and(|selected| selected != state) => Err(Refusal::OtherState),
        (JobAction::Retry, State::Waiting) if progress.time_ms <= now_ms => Err(Refusal::AlreadyDue),
        (JobAction::Retry, _) => match numax_jobs::retry(draft, name, replica.node(), now_ms)? {
            None => Err(Refusal::Absent),
            Some(State::Running) => Err(Refusal::Running),
            Some(State::Waiting | State::Failed) => Ok(()),
        },
        (JobAction::Cancel, _) => numax_jobs::cancel(draft, name)?.then_some(()).ok_or(Refusal::Absent),
    })
}

pub(crate) async fn set_paused(
    modules: &Modules,
    queue: QueueFacts,
    paused: bool,
) -> Result<QueueFacts, Problem> {
    let node = modules.node();
    let name = name_of(&queue);
    let subject = queue.subject();
    let write = move |replica: &Replica| {
        let mut draft = operator_draft(replica);
        if numax_jobs::is_paused(&mut draft, &name).map_err(unavailable)? == paused {
            let state = if paused { "paused already" } else { "not paused" };
            return Err(Problem::conflict(format!("{subject} is {state}")));
        }
        numax_jobs::set_paused(&mut draft, &name, paused).map_err(unavailable)?;
        commit(replica, draft)
    };
    copies::write(node, node.open().await.map_err(unavailable)?, true, write).await?;
    // A queue that nothing declares and that has no jobs is listed only while it is paused.
    let changed = find_queue(modules, &queue.module, &queue.queue).await;
    Ok(changed.unwrap_or(QueueFacts { paused, state: QueueState::NotLoaded, ..queue }))
}

pub(crate) async fn resume_after_restore(modules: &Modules) -> Result<QueueList, Problem> {
    match modules.node().jobs().resume_after_restore().await.map_err(unavailable)? {
        true => Ok(QueueList { paused_after_restore: false, ..queues(modules) }),
        false => Err(Problem::conflict("this node is not paused by a restore; to resume a queue, name it")),
    }
}

/// Commits a draft, and waits until it is durable. Blocks.
pub(super) fn commit(replica: &Replica, mut draft: Draft) -> Result<(), Problem> {
    if draft.is_empty() {
        return Ok(());
    }
    Handle::current().block_on(async {
        let position = replica.commit(draft.take()).await.map_err(unavailable)?.position;
        let mut durable = replica.durable();
        let reached = durable.wait_for(|it| it.position >= position || it.failed.is_some());
        let reached = reached.await.map_err(unavailable)?;
        match &reached.failed {
            Some(why) if reached.position < position => {
                Err(unavailable(format!("the write was rolled back: {why}")))
            }
            _ => Ok(()),
        }
    })
}
