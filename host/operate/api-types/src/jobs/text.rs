//! Queues and jobs for a terminal of 80 columns. Errors and payloads come from modules, so they are made printable.

use std::fmt::{self, Display, Formatter};

use super::{JobDetail, JobFacts, JobState, QueueFacts};
use crate::format::{clip, count, now_ms, printable, span, wrap};
use crate::text::table;

const WIDTH: usize = 80;

/// The width of the labels in the description of a job.
const LABEL: usize = 10;

/// `in 3 h` or `90 s ago`.
fn relative(ms: u64) -> String {
    let now = now_ms();
    if ms > now { format!("in {}", span(ms - now)) } else { format!("{} ago", span(now - ms)) }
}

impl QueueFacts {
    /// The queue in a sentence: `the queue mail of shop`.
    pub fn subject(&self) -> String {
        printable(&format!("the queue {} of {}", self.queue, self.module))
    }

    /// When the first waiting job is due, or was.
    pub fn oldest_due(&self) -> Option<String> {
        self.oldest_due_ms.map(relative)
    }

    /// The queues as a table. It fits 80 columns if the longest names of a module and a queue have 24 characters together.
    pub fn table(queues: &[Self]) -> String {
        let row = |queue: &Self| {
            [
                printable(&queue.module),
                printable(&queue.queue),
                queue.state.name().to_owned(),
                count(queue.waiting),
                count(queue.running),
                count(queue.failed),
                queue.oldest_due().unwrap_or_else(|| "-".to_owned()),
            ]
        };
        let head = ["MODULE", "QUEUE", "STATE", "WAITING", "RUNNING", "FAILED", "OLDEST DUE"];
        table(head, queues.iter().map(row).collect())
    }
}

impl JobFacts {
    /// When it is due, when its attempt started, or when it failed.
    pub fn when(&self) -> String {
        relative(self.time_ms)
    }

    /// The state with its time: `waiting, due in 3 h`.
    pub fn state_and_time(&self) -> String {
        let state = match self.state {
            JobState::Waiting => "waiting, due",
            JobState::Running => "running, started",
            JobState::Failed => "failed",
        };
        format!("{state} {}", self.when())
    }

    /// The jobs as a table, with the start of each key and error below its row.
    pub fn table(jobs: &[Self]) -> String {
        let row = |job: &Self| {
            let state = job.state.name().to_owned();
            [printable(&job.id), state, job.attempts.to_string(), job.when(), printable(&job.node)]
        };
        let rows = table(["ID", "STATE", "ATTEMPTS", "TIME", "NODE"], jobs.iter().map(row).collect());
        let below = |job: &Self| {
            let key = job.key.as_ref().map(|key| format!("key: {key}"));
            let error = job.error.as_deref().and_then(|error| error.lines().next());
            let lines = key.as_deref().into_iter().chain(error);
            String::from_iter(lines.map(|line| format!("  {}\n", clip(&printable(line), WIDTH - 2))))
        };
        let notes = [String::new()].into_iter().chain(jobs.iter().map(below));
        rows.lines().zip(notes).map(|(row, notes)| [row, "\n", notes.as_str()].concat()).collect()
    }
}

impl Display for JobDetail {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let job = &self.job;
        let fields = [
            ("id", Some(job.id.clone())),
            ("module", Some(job.module.clone())),
            ("queue", Some(job.queue.clone())),
            ("key", job.key.clone()),
            ("state", Some(job.state_and_time())),
            ("attempts", Some(job.attempts.to_string())),
            ("node", Some(job.node.clone())),
            ("error", job.error.as_deref().map(|error| wrap(error, WIDTH - LABEL).join("\n"))),
            ("payload", Some(self.payload.clone())),
        ];
        for (label, value) in fields {
            let Some(value) = value else { continue };
            // Further lines are indented, so that a text cannot pose as a field.
            let lines = Vec::from_iter(value.lines().map(printable));
            let field = format!("{label:<LABEL$}{}", lines.join(&format!("\n{:LABEL$}", "")));
            writeln!(f, "{}", field.trim_end())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::QueueState;

    #[test]
    fn a_full_queue_with_long_names_fits_80_columns() {
        let queue = QueueFacts {
            module: "box-office".to_owned(),
            queue: "confirmations".to_owned(),
            state: QueueState::NotLoaded,
            waiting: 1_000_000,
            failed: 100_000,
            oldest_due_ms: Some(now_ms() - 119 * 60_000),
            ..QueueFacts::default()
        };
        let text = QueueFacts::table(&[queue]);
        assert!(text.lines().all(|line| line.len() <= 80) && text.ends_with(" ago\n"), "{text}");
    }

    #[test]
    fn errors_and_payloads_cannot_control_the_terminal_or_pose_as_fields() {
        let error = Some(format!("\x1b[2J{}\nstate     done", "x".repeat(500)));
        let job = JobFacts { id: "7".repeat(32), state: JobState::Failed, error, ..JobFacts::default() };
        let rows = JobFacts::table(&[JobFacts::default(), job.clone()]);
        let lines = Vec::from_iter(rows.lines());
        assert!(lines.len() == 4 && lines[3].starts_with(r"  \x1b[2Jxx"), "{rows}");
        assert!(lines.iter().all(|line| line.chars().count() <= 80), "{rows}");

        let text = JobDetail { job, payload: "a\u{202e}\rb".to_owned(), payload_escaped: false }.to_string();
        assert_eq!(text.lines().filter(|line| line.starts_with("state")).count(), 1, "{text}");
        assert!(text.ends_with("payload   a\\xe2\\x80\\xae\\x0db\n") && !text.contains('\x1b'), "{text}");
    }
}
