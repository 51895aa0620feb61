//! Metrics of job queues.

use super::format::Page;
use crate::{JobState, QueueFacts, QueueList};

pub(super) fn facts(page: &mut Page, list: &QueueList, now_ms: u64) {
    page.gauge("numax_jobs", "Stored jobs: `waiting`, `running` or `failed`. Label: `state`.");
    for queue in &list.queues {
        for state in JobState::ALL {
            let [module, name] = labels(queue);
            page.sample(&[module, name, ("state", state.name())], queue.count(state));
        }
    }
    page.gauge("numax_jobs_oldest_due_seconds", "How long the oldest due job has waited, or 0.");
    for queue in &list.queues {
        page.sample(&labels(queue), queue.lateness_ms(now_ms) as f64 / 1e3);
    }
    page.gauge("numax_jobs_paused", "1 if an operator has paused the queue.");
    for queue in &list.queues {
        page.sample(&labels(queue), u8::from(queue.paused));
    }
    page.gauge("numax_jobs_paused_after_restore", "1 if the node runs no jobs because it was restored.")
        .value(u8::from(list.paused_after_restore));
    let help = "Attempts on this node: `done`, postponed to `later`, `retried`, or `failed` with no \
                further attempt. Label: `result`.";
    page.counter("numax_job_attempts_total", help);
    for queue in &list.queues {
        let [module, name] = labels(queue);
        let it = queue.attempts;
        for (result, count) in
            [("done", it.done), ("later", it.later), ("retried", it.retried), ("failed", it.failed)]
        {
            page.sample(&[module, name, ("result", result)], count);
        }
    }
}

fn labels(queue: &QueueFacts) -> [(&'static str, &str); 2] {
    [("module", &queue.module), ("queue", &queue.queue)]
}
