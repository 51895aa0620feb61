//! The buttons of the Jobs view. Each applies to the whole cluster.

use maud::{Markup, html};
use numax_api_types::format::counted;
use numax_api_types::views::Severity;
use numax_api_types::{JobAction, JobSelection, JobState, Problem, QueueFacts, QueueList, RuntimeControl};
use serde::Deserialize;

use crate::location::Params;
use crate::widgets::{alert, text};

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum JobButton {
    Retry,
    Cancel,
    RetryFailed,
    CancelFailed,
    Pause,
    Resume,
}

impl JobButton {
    /// A button that asks for confirmation. `target` names the queue, and the job if the action needs one.
    pub(crate) fn render(self, target: &Params, is_admin: bool) -> Markup {
        let queue = text(target.queue.as_deref().unwrap_or_default());
        let (path, label, question) = match self {
            Self::Retry => ("retry", "Run now", "Run this job now?".to_owned()),
            Self::Cancel => ("cancel", "Cancel job", "Remove this job permanently?".to_owned()),
            Self::RetryFailed => {
                ("retry-failed", "Retry all failed", format!("Run all failed jobs of {queue} again?"))
            }
            Self::CancelFailed => (
                "cancel-failed",
                "Cancel all failed",
                format!("Remove all failed jobs of {queue} permanently?"),
            ),
            Self::Pause => ("pause", "Pause queue", format!("Pause {queue} on all nodes?")),
            Self::Resume => ("resume", "Resume queue", format!("Resume {queue} on all nodes?")),
        };
        html! {
            @if is_admin {
                button hx-post={ "actions/jobs/" (path) (target.query()) } hx-target="#notice" hx-confirm=(question) { (label) }
            } @else {
                button disabled title="This needs the admin token" { (label) }
            }
        }
    }

    /// Returns a notice of what was done.
    pub(crate) async fn run(self, node: &dyn RuntimeControl, target: Params) -> Result<Markup, Problem> {
        let Some((module, queue)) = target.module.zip(target.queue) else {
            return Err(Problem::usage("the parameter `module` or `queue` is missing"));
        };
        let one = JobSelection { id: target.job, state: None };
        let failed = JobSelection { id: None, state: Some(JobState::Failed) };
        let (done, action, selection) = match self {
            Self::Retry => ("Retried", JobAction::Retry, one),
            Self::Cancel => ("Cancelled", JobAction::Cancel, one),
            Self::RetryFailed => ("Retried", JobAction::Retry, failed),
            Self::CancelFailed => ("Cancelled", JobAction::Cancel, failed),
            Self::Pause | Self::Resume => {
                let queue = node.set_queue_paused(module, queue, self == Self::Pause).await?;
                return Ok(match self {
                    Self::Pause => alert(Severity::Ok, &format!("Paused {}", queue.subject()), None),
                    _ => released(&format!("Resumed {}", queue.subject()), &node.queues(), Some(&queue)),
                });
            }
        };
        let changed = node.change_jobs(module.clone(), queue.clone(), action, selection).await?;
        let done = format!("{done} {}", counted(changed.jobs, "job", "jobs"));
        if action == JobAction::Cancel {
            return Ok(alert(Severity::Ok, &done, None));
        }
        let list = node.queues();
        let queue = list.queues.iter().find(|listed| listed.module == module && listed.queue == queue);
        Ok(released(&done, &list, queue))
    }
}

/// The notice of an action that should let jobs start. It is a warning if they still cannot.
fn released(done: &str, list: &QueueList, queue: Option<&QueueFacts>) -> Markup {
    let warnings: Vec<_> = queue.and_then(QueueFacts::warning).into_iter().chain(list.warnings()).collect();
    if warnings.is_empty() {
        return alert(Severity::Ok, done, None);
    }
    let reasons: Vec<_> = warnings.iter().map(|warning| warning.what.as_str()).collect();
    let steps: Vec<_> = warnings.iter().map(|warning| format!("Next: {}", warning.next)).collect();
    alert(Severity::Warning, &format!("{done}, but {}", reasons.join(", and ")), Some(&steps.join("\n")))
}
