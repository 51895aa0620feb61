//! The result of a test. `--json` prints these types, so their fields may be added to but not removed or renamed.

#[cfg(test)]
mod tests;
mod text;

use std::collections::BTreeMap;
use std::path::PathBuf;

use numax_api_types::format::count;
use numax_api_types::{CheckResult, KeyChange};
use serde::Serialize;

use crate::schedule::FaultKind;
pub use text::shell_word;

/// How a test ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The app was tested under faults, and nothing was wrong.
    Passed,
    /// The app failed.
    Failed,
    /// The test could not be completed, so it says nothing about the app.
    #[default]
    NotTested,
    /// A signal ended the test.
    Interrupted,
}

/// Why a test did not pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// A check returned rows.
    Check,
    /// The module trapped.
    Trap,
    /// A handler had an uncaught exception, which its SDK has reported.
    Exception,
    /// A job has failed, and will not run again.
    Job,
    /// The command failed while there was no fault.
    Command,
    /// The nodes have different rows after healing.
    NodesDiffer,
    /// A name stays locked after healing.
    Locked,
    /// The project, the command or a node could not be started.
    Setup,
    /// A check is slow or has an error.
    CheckError,
    /// The command's first run did not end.
    CommandTimeout,
    /// No request to the module succeeded, before the first fault or after healing.
    NoRequests,
    /// No check ever read a table with rows.
    NoData,
    /// No request met a fault.
    NoFaults,
    /// A node exited, or the cluster did not recover.
    Cluster,
}

impl FailureKind {
    pub(crate) fn outcome(self) -> Outcome {
        match self {
            Self::Check
            | Self::Trap
            | Self::Exception
            | Self::Job
            | Self::Command
            | Self::NodesDiffer
            | Self::Locked => Outcome::Failed,
            _ => Outcome::NotTested,
        }
    }
}

/// What went wrong, with the evidence.
#[derive(Debug, Clone, Serialize)]
pub struct Failure {
    pub(crate) kind: FailureKind,
    pub(crate) message: String,
    /// What to do, or how to read the failure.
    pub(crate) hint: Option<String>,
    pub(crate) node: Option<String>,
    pub(crate) check: Option<CheckResult>,
    pub(crate) history: Vec<History>,
    /// The end of the command's output, or lines of a node's log.
    pub(crate) output: Vec<String>,
}

impl Failure {
    /// A failure without evidence.
    pub fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { kind, message, hint: None, node: None, check: None, history: Vec::new(), output: Vec::new() }
    }

    pub(crate) fn hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    pub(crate) fn on(self, node: usize) -> Self {
        Self { node: Some(crate::cluster::node_name(node)), ..self }
    }

    /// Adds the last lines of a text.
    pub(crate) fn output(self, text: &str) -> Self {
        const LINES: usize = 20;
        let lines = Vec::from_iter(text.trim_end().lines());
        let last = lines.iter().skip(lines.len().saturating_sub(LINES));
        Self { output: last.map(|line| (*line).to_owned()).collect(), ..self }
    }
}

/// The latest changes of a key behind a failed check's rows, oldest first.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct History {
    pub key: String,
    pub changes: Vec<KeyChange>,
    /// Whether the key has other changes.
    pub more: bool,
}

/// A fault as it happened. Times are in milliseconds since [`Report::started_ms`].
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Injected {
    pub kind: FaultKind,
    pub node: Option<String>,
    pub delay_ms: Option<u64>,
    pub start_ms: u64,
    /// `None` if the test ended during the fault, as it always does for a destroyed node.
    pub end_ms: Option<u64>,
    /// The requests that it struck. For the fault of a node, all requests and WebSockets that were open during it.
    pub requests: u64,
}

impl Injected {
    pub(crate) fn describe(&self) -> String {
        let node = self.node.as_deref().unwrap_or_default();
        match self.kind {
            FaultKind::Kill => format!("{node} killed"),
            FaultKind::Pause => format!("{node} paused"),
            FaultKind::Cut => format!("{node} cut off"),
            FaultKind::Delay => format!("{node} delayed by {} ms", self.delay_ms.unwrap_or(0)),
            FaultKind::Lose => "responses lost".to_owned(),
            FaultKind::Duplicate => "requests sent twice".to_owned(),
            FaultKind::Drop => "clients dropped".to_owned(),
            FaultKind::Destroy => format!("{node} destroyed"),
        }
    }
}

/// What clients have sent to the proxy. Requests beyond those in `by_status` got no response.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Requests {
    pub total: u64,
    pub by_status: BTreeMap<u16, u64>,
    /// The responses with a status below 400, without static files.
    pub module_successes: u64,
}

impl Requests {
    pub(crate) fn server_errors(&self) -> u64 {
        self.by_status.range(500..).map(|(_, number)| number).sum()
    }

    /// Such as `200×1,204 503×2`, with `separator` between the statuses.
    pub(crate) fn statuses(&self, separator: &str) -> String {
        let statuses = self.by_status.iter().map(|(status, number)| format!("{status}×{}", count(*number)));
        Vec::from_iter(statuses).join(separator)
    }
}

/// The runs of the user's command that have ended.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct Runs {
    pub total: u64,
    pub failed_during_faults: u64,
}

/// The module's jobs. The first two numbers lack the attempts that ended just before their node was killed.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct Jobs {
    pub finished: u64,
    /// The failed attempts that another one follows.
    pub retries: u64,
    /// The jobs that were waiting or running at the end.
    pub left: u64,
    pub failed: u64,
}

/// How much the checks have run. A round runs them on one node.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Checks {
    pub declared: usize,
    pub settled: usize,
    pub rounds: u64,
    /// Rounds that were left out because the node was down or its tables were not readable.
    pub skipped_rounds: u64,
    /// The checks that have read rows and held. This and the two lists are set after the final checks.
    pub held: usize,
    /// The checks whose tables never had a row.
    pub empty: Vec<String>,
    /// The tables that a check reads, and that never had a row.
    pub empty_tables: Vec<String>,
}

/// The result of a test.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Report {
    /// How it ended.
    pub outcome: Outcome,
    pub(crate) failure: Option<Failure>,
    pub(crate) module: String,
    pub(crate) nodes: usize,
    pub(crate) seed: u64,
    /// When the cluster was ready for requests, in Unix milliseconds.
    pub(crate) started_ms: Option<u64>,
    pub(crate) elapsed_ms: u64,
    pub(crate) faults: Vec<Injected>,
    pub(crate) requests: Requests,
    pub(crate) runs: Runs,
    pub(crate) checks: Checks,
    /// `None` for a module without queues.
    pub(crate) jobs: Option<Jobs>,
    /// The number of rows in which the surviving nodes compared equal after healing.
    pub(crate) equal_rows: Option<u64>,
    /// What limits the meaning of the result.
    pub(crate) notes: Vec<String>,
    /// The folder with the data and the logs, if it was kept.
    pub(crate) kept: Option<PathBuf>,
    /// The command line that repeats the faults.
    pub(crate) repeat: String,
}

impl Report {
    /// The report of a test that was interrupted before it began.
    #[must_use]
    pub fn interrupted() -> Self {
        Self { outcome: Outcome::Interrupted, ..Self::default() }
    }
}

impl From<Failure> for Report {
    /// The report of a test that did not begin.
    fn from(failure: Failure) -> Self {
        Self { outcome: failure.kind.outcome(), failure: Some(failure), ..Self::default() }
    }
}
