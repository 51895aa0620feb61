//! The results of the `[checks]` in a module's policy.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::SqlResult;
use crate::format::{counted, printable};

/// Selects the checks to run.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ChecksQuery {
    /// Leaves out the checks under `[checks.settled]`.
    #[serde(default)]
    #[param(required = false)]
    pub skip_settled: bool,
}

/// The results of a module's checks on one node.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct CheckResults {
    /// In the order of the policy, with the settled checks last. If rows of a database are set aside, the failed check
    /// `_set_aside` follows.
    pub checks: Vec<CheckResult>,
}

/// The result of one check.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct CheckResult {
    /// The check's key in the policy.
    pub name: String,
    /// Whether it is under `[checks.settled]`.
    pub settled: bool,
    /// Its SELECT statement.
    pub statement: String,
    /// Whether the rule holds.
    pub outcome: CheckOutcome,
    /// The rows that break the rule, at most 100.
    pub result: SqlResult,
    /// Whether the statement has more rows than those.
    pub truncated: bool,
    /// Why the check could not run.
    pub error: Option<String>,
}

/// A check has `passed` if it returns no rows, and `failed` if it returns some. An `error` is a statement that is invalid or
/// exceeds a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the OpenAPI document shows only the comment on the type")]
pub enum CheckOutcome {
    Passed,
    Failed,
    Error,
}

impl CheckResult {
    /// The most rows in a result.
    pub const MAX_ROWS: usize = 100;

    /// The outcome and the name, followed by the rows or the error, for a terminal that is `width` columns wide.
    pub fn text(&self, width: usize) -> String {
        const INDENT: &str = "        ";
        let table = || self.result.table(width.saturating_sub(INDENT.len()));
        let (outcome, details) = match self.outcome {
            CheckOutcome::Passed => ("ok", String::new()),
            CheckOutcome::Failed if self.truncated => ("FAILED", table() + "The check returns more rows."),
            CheckOutcome::Failed => ("FAILED", table()),
            CheckOutcome::Error => ("ERROR", printable(self.error.as_deref().unwrap_or_default())),
        };
        let details = String::from_iter(details.lines().map(|line| format!("{INDENT}{line}\n")));
        let settled = if self.settled { " (settled)" } else { "" };
        format!("{outcome:<8}{}{settled}\n{details}", printable(&self.name))
    }
}

impl CheckResults {
    /// The checks that have failed or could not run.
    pub fn not_passed(&self) -> impl Iterator<Item = &CheckResult> {
        self.checks.iter().filter(|check| check.outcome != CheckOutcome::Passed)
    }

    /// Such as `3 checks: 2 passed, 1 failed`.
    pub fn summary(&self) -> String {
        let words = [
            (CheckOutcome::Passed, "passed"),
            (CheckOutcome::Failed, "failed"),
            (CheckOutcome::Error, "could not run"),
        ];
        let parts = Vec::from_iter(words.into_iter().filter_map(|(outcome, word)| {
            let number = self.checks.iter().filter(|check| check.outcome == outcome).count();
            (number > 0).then(|| format!("{number} {word}"))
        }));
        match self.checks.len() {
            0 => "no checks".to_owned(),
            total => format!("{}: {}", counted(total as u64, "check", "checks"), parts.join(", ")),
        }
    }

    /// Every check and the summary, for a terminal that is `width` columns wide.
    pub fn text(&self, width: usize) -> String {
        String::from_iter(self.checks.iter().map(|check| check.text(width))) + &self.summary() + "\n"
    }
}
