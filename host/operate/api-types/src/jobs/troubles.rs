//! What `numax status` reports about jobs. It quotes no error and no payload, because those are an app's data.

use super::{QueueFacts, QueueList, QueueState};
use crate::Trouble;
use crate::format::{counted, printable, span};

impl QueueList {
    /// The problems of this node and of each queue.
    pub fn troubles(&self, now_ms: u64) -> Vec<Trouble> {
        let mut all = Vec::from_iter(self.paused_after_restore.then(|| Trouble {
            what: "it was restored from a backup, so it runs no jobs".to_owned(),
            next: "connect it to a peer that was not restored, or run `numax jobs resume`".to_owned(),
        }));
        all.extend(self.held_without_majority.then(|| Trouble {
            what:
                "its jobs are held without a majority of the voters; only newly enqueued ones run".to_owned(),
            next: "start or reconnect the voters; the jobs then run".to_owned(),
        }));
        for queue in &self.queues {
            let is_shared = self.queues.iter().filter(|other| other.queue == queue.queue).count() > 1;
            let module = if is_shared { format!(" --module {}", queue.module) } else { String::new() };
            let operand = printable(&format!("{}{module}", queue.queue));
            all.extend(self.why_jobs_wait(queue, &operand, now_ms));
            all.extend((queue.failed > 0).then(|| Trouble {
                what: format!(
                    "{} failed in {}",
                    counted(queue.failed, "job has", "jobs have"),
                    queue.subject()
                ),
                next: format!("see `numax jobs list {operand} --state failed`, then retry or cancel"),
            }));
        }
        all
    }

    /// `operand` names the queue in a command.
    fn why_jobs_wait(&self, queue: &QueueFacts, operand: &str, now_ms: u64) -> Option<Trouble> {
        let subject = queue.subject();
        let module = printable(&queue.module);
        let waiting = counted(queue.waiting + queue.running, "job is waiting", "jobs are waiting");
        let overdue = format!("a job in {subject} is overdue by {}", span(queue.lateness_ms(now_ms)));
        let cancel = format!("`numax jobs cancel --waiting --queue {operand}`");
        let (what, next) = match queue.state {
            QueueState::Paused => {
                (format!("{subject} is paused; {waiting}"), format!("run `numax jobs resume {operand}`"))
            }
            QueueState::Dropped if queue.waiting + queue.running > 0 => (
                format!("{subject} is no longer declared; {waiting}"),
                format!("declare it again, or run {cancel}"),
            ),
            _ if !queue.is_overdue(now_ms) => return None,
            QueueState::NotLoaded => (overdue, format!("start {module} on a node, or run {cancel}")),
            // These are reported already, and explain the wait.
            _ if self.paused_after_restore || self.held_without_majority => return None,
            _ if queue.running > 0 => {
                (overdue, "raise the queue's `concurrency`, or find out why its jobs are slow".to_owned())
            }
            _ => (overdue, format!("`numax jobs list {operand}` names its node; run `numax status` there")),
        };
        Some(Trouble { what, next })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 3_600_000;

    fn mail(state: QueueState, due_ms: u64) -> QueueFacts {
        let module = "shop".to_owned();
        let queue = "mail".to_owned();
        QueueFacts { module, queue, state, waiting: 2, oldest_due_ms: Some(due_ms), ..QueueFacts::default() }
    }

    fn reported(paused_after_restore: bool, queues: Vec<QueueFacts>) -> Vec<String> {
        let troubles = QueueList { paused_after_restore, queues, ..QueueList::default() }.troubles(NOW_MS);
        troubles.iter().map(|Trouble { what, next }| format!("{what}: {next}")).collect()
    }

    #[test]
    fn each_reason_for_a_wait_is_reported_once() {
        use QueueState::{Active, Dropped, NotLoaded, Paused};
        for (queue, expected) in [
            (mail(Active, NOW_MS + 1), None),
            (mail(Active, NOW_MS - 300_000), None),
            (mail(Active, 0), Some("overdue by 60 min: `numax jobs list mail` names")),
            (QueueFacts { running: 4, ..mail(Active, 0) }, Some("`concurrency`")),
            (mail(Paused, 0), Some("is paused; 2 jobs are waiting: run `numax jobs resume mail`")),
            (mail(Dropped, NOW_MS + 1), Some("the queue mail of shop is no longer declared")),
            (mail(NotLoaded, NOW_MS), None),
            (mail(NotLoaded, 0), Some("start shop on a node")),
        ] {
            let found = reported(false, vec![queue]);
            assert_eq!(found.len(), usize::from(expected.is_some()), "{found:?}");
            assert!(found.iter().zip(expected).all(|(found, text)| found.contains(text)), "{found:?}");
        }
        let restored = reported(true, vec![mail(Active, 0)]);
        assert!(restored.len() == 1 && restored[0].contains("`numax jobs resume`"), "{restored:?}");
    }

    #[test]
    fn a_command_names_the_module_if_two_have_the_queue() {
        let failed = QueueFacts { failed: 1, ..mail(QueueState::Active, NOW_MS) };
        let other = QueueFacts { module: "blog".to_owned(), ..mail(QueueState::Active, NOW_MS) };
        let found = reported(false, vec![other, failed]);
        assert!(found[0].starts_with("1 job has failed in the queue mail of shop"), "{found:?}");
        assert!(found[0].contains("`numax jobs list mail --module shop --state failed`"), "{found:?}");
    }
}
