//! Divergences: rows that differ between nodes although both have applied the same batches.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Severity;
use crate::format::{ago, counted, now_ms, printable, wrap};

/// A view that is opened compares again if the last comparison is older than this.
const STALE_MS: u64 = 60_000;

/// The results of comparing rows between nodes.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Convergence {
    /// Whether a requested comparison is running.
    pub comparing: bool,
    /// The last requested comparison.
    pub last: Option<Comparison>,
    /// The latest findings of this node and of its linked peers. Those that have not healed come first.
    pub findings: Vec<Finding>,
}

/// One comparison of this node with its peers.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Comparison {
    /// When it ended, in Unix milliseconds.
    pub ended_ms: u64,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
    /// The number of this node's rows that were compared.
    pub rows: u64,
    /// The number of rows that were skipped because a write to them had not reached both nodes.
    pub skipped_rows: u64,
    /// Whether more rows differ than the findings list.
    pub truncated: bool,
    /// The names of the peers that were compared.
    pub compared: Vec<String>,
    /// The members that were not compared.
    pub not_compared: Vec<NotCompared>,
}

/// A member whose rows are unknown.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NotCompared {
    /// The node name.
    pub name: String,
    /// Why it was not compared.
    pub reason: String,
}

/// A row that differs, or that did.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// Identifies the row on every node.
    pub id: String,
    /// The family of the value.
    pub family: String,
    /// The escaped key.
    pub key: String,
    /// The row, as `numax inspect` names it.
    pub row: String,
    /// What each node held when the difference was found, ordered by name.
    pub sides: Vec<Side>,
    /// The cause.
    pub cause: Cause,
    /// The cause in words.
    pub explanation: String,
    /// What to do.
    pub next: String,
    /// When the difference was found, in Unix milliseconds.
    pub found_ms: u64,
    /// When the row was found equal again. Null while it differs.
    pub healed_ms: Option<u64>,
}

/// What one node holds in a row that differs.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Side {
    /// The node id.
    pub id: String,
    /// The node name.
    pub name: String,
    /// The start of the row's content, or `(no row)`.
    pub content: String,
    /// The batch that wrote the content.
    pub batch: Option<String>,
    /// Whether the node's rows fail their checksum.
    pub damaged: bool,
}

/// Why a row differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// A node's rows fail their checksum.
    DamagedRows,
    /// Two different batches have the same id.
    TwoBatches,
    /// The rows do not show the cause.
    #[serde(other)]
    Unknown,
}

impl Finding {
    /// Such as `maps cart, field apple`.
    pub fn title(&self) -> String {
        format!("{} {}, {}", self.family, self.key, self.row)
    }

    /// `differs, found 4 s ago` or `healed 2 min ago`.
    pub fn status(&self) -> String {
        match self.healed_ms {
            Some(healed) => format!("healed {} ago", ago(healed)),
            None => format!("differs, found {} ago", ago(self.found_ms)),
        }
    }

    /// A healed row still deserves a look, because healing may have discarded a write.
    pub fn severity(&self) -> Severity {
        if self.healed_ms.is_some() { Severity::Warning } else { Severity::Error }
    }

    /// Derives `explanation` and `next` from the other fields.
    pub fn explain(&mut self) {
        let damaged = self.sides.iter().filter(|side| side.damaged);
        let damaged = Vec::from_iter(damaged.map(|side| side.name.as_str())).join(" and ");
        self.explanation = match self.cause {
            Cause::DamagedRows => format!("The rows of {damaged} fail their checksum."),
            Cause::TwoBatches => "Two different batches have the same id. This happens when a running node \
                                  is cloned or rolled back with its memory."
                .to_owned(),
            Cause::Unknown => "The nodes have the same batch ids but different rows. Either a running node \
                               was cloned with its memory, or numax has a bug."
                .to_owned(),
        };
        self.next = match (self.cause, self.healed_ms) {
            (Cause::DamagedRows, None) => format!("Stop {damaged} and run `numax repair` there."),
            (Cause::DamagedRows, Some(_)) => format!("Check the disk and the memory of {damaged}."),
            (_, Some(_)) => "The nodes agree again. Check the value with `numax get`.".to_owned(),
            (Cause::TwoBatches, None) => {
                "Pause writes so that the nodes reconcile the row. Then check the value with `numax get`."
                    .to_owned()
            }
            (Cause::Unknown, None) => "Pause writes so that the nodes reconcile the row. If no node was \
                                       cloned, report it with each node's `numax log export`."
                .to_owned(),
        };
    }
}

impl Comparison {
    /// Such as `Compared 3,118 rows with 2 peers 4 s ago.`
    pub fn summary(&self) -> String {
        if self.compared.is_empty() {
            return "There was no peer to compare with.".to_owned();
        }
        let peers = counted(self.compared.len() as u64, "peer", "peers");
        let mut text = format!(
            "Compared {} with {peers} {} ago.",
            counted(self.rows, "row", "rows"),
            ago(self.ended_ms)
        );
        if self.skipped_rows > 0 {
            text +=
                &format!(" Skipped {} with writes in transit.", counted(self.skipped_rows, "row", "rows"));
        }
        if self.truncated {
            text += " More rows differed than are listed.";
        }
        text
    }
}

impl Display for NotCompared {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} is unknown: {}", self.name, self.reason)
    }
}

impl Convergence {
    /// The number of values with a row that has not healed.
    pub fn differing_values(&self) -> u64 {
        count_values(self.findings.iter().filter(|finding| finding.healed_ms.is_none()))
    }

    /// Whether a view that is opened should start a comparison.
    pub fn is_stale(&self) -> bool {
        let is_recent = |last: &Comparison| {
            !last.compared.is_empty() && now_ms().saturating_sub(last.ended_ms) <= STALE_MS
        };
        !self.comparing && !self.last.as_ref().is_some_and(is_recent)
    }

    /// The result in a few words, such as `1 value differs`.
    pub fn headline(&self) -> (Severity, String) {
        let has_compared = self.last.as_ref().is_some_and(|last| !last.compared.is_empty());
        let unknown = self.last.as_ref().map_or(0, |last| last.not_compared.len() as u64);
        match (self.differing_values(), count_values(self.findings.iter())) {
            (0, 0) if unknown > 0 => {
                (Severity::Warning, format!("{} not compared", counted(unknown, "member", "members")))
            }
            (0, 0) if has_compared => (Severity::Ok, "no differences found".to_owned()),
            (0, 0) => (Severity::Warning, "not compared yet".to_owned()),
            (0, healed) => (Severity::Warning, counted(healed, "value healed", "values healed")),
            (differing, _) => (Severity::Error, counted(differing, "value differs", "values differ")),
        }
    }
}

fn count_values<'a>(findings: impl Iterator<Item = &'a Finding>) -> u64 {
    BTreeSet::from_iter(findings.map(|finding| (&finding.family, &finding.key))).len() as u64
}

impl Display for Convergence {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let mut lines = vec![self.headline().1];
        if let Some(last) = &self.last {
            lines.extend(wrap(&last.summary(), 80));
            for member in &last.not_compared {
                for (number, line) in wrap(&member.to_string(), 78).iter().enumerate() {
                    lines.push(format!("{} {line}", if number == 0 { '!' } else { ' ' }));
                }
            }
        }
        for finding in &self.findings {
            lines.extend([String::new(), format!("{}: {}", finding.title(), finding.status())]);
            let width = finding.sides.iter().map(|side| side.name.chars().count()).max().unwrap_or(0).min(40);
            for Side { name, content, batch, .. } in &finding.sides {
                let batch = batch.as_ref().map(|batch| format!("  (batch {batch})")).unwrap_or_default();
                lines.push(format!("  {name:<width$}  {content}{batch}"));
            }
            for paragraph in [&finding.explanation, &format!("Next: {}", finding.next)] {
                lines.extend(wrap(paragraph, 78).iter().map(|line| format!("  {line}")));
            }
        }
        lines.iter().try_for_each(|line| writeln!(f, "{}", printable(line)))
    }
}
