//! The report for a terminal: the verdict, the evidence, the totals, and how to repeat the run.

use std::path::Path;

use numax_api_types::format::{clip, count, counted, printable, wrap};

use super::{Failure, FailureKind, History, Injected, Outcome, Report};
use crate::schedule::FaultKind;

/// How many faults before a failure are listed.
const RECENT_FAULTS: usize = 4;
/// How many of a check's rows are listed.
const ROWS: usize = 10;
/// The width of the labels of the totals.
const LABEL: usize = 10;

/// Lines that are wrapped at a width. Every text is escaped, because most come from the app.
struct Page {
    text: String,
    width: usize,
}

impl Page {
    /// Wraps `text`, and indents further lines as far as `start` reaches. A word that is longer than a line is split.
    fn hanging(&mut self, start: &str, text: &str) {
        let indent = start.chars().count();
        let mut start = start;
        let room = self.width.saturating_sub(indent).max(1);
        for line in wrap(&printable(text), room) {
            let letters = Vec::from_iter(line.chars());
            for part in letters.chunks(room).chain(letters.is_empty().then_some(&[][..])) {
                let line = format!("{:indent$}{}", std::mem::take(&mut start), String::from_iter(part));
                self.text.extend([line.trim_end(), "\n"]);
            }
        }
    }

    fn blank(&mut self) {
        self.text.push('\n');
    }

    fn heading(&mut self, text: &str) {
        self.blank();
        self.hanging("", text);
    }

    fn total(&mut self, label: &str, text: &str) {
        self.hanging(&format!("{label:LABEL$}"), text);
    }
}

impl Report {
    /// The report for a terminal that is `width` columns wide. Paths and the command line are never broken.
    #[must_use]
    pub fn text(&self, width: usize) -> String {
        let mut page = Page { text: String::new(), width };
        match (&self.failure, self.outcome) {
            (Some(failure), Outcome::Failed) => page.hanging("FAILED: ", &failure.message),
            (Some(failure), _) => page.hanging("COULD NOT TEST: ", &failure.message),
            (None, Outcome::Passed) => page.hanging("PASSED: ", &self.verdict()),
            (None, _) => page.hanging("INTERRUPTED: ", "the test did not finish, so it has no result"),
        }
        if let Some(failure) = &self.failure {
            self.evidence(failure, &mut page);
        }
        if self.requests.total > 0 {
            page.blank();
            self.totals(&mut page);
        }
        for note in &self.notes {
            page.blank();
            page.hanging("Note: ", note);
        }
        if let Some(folder) = &self.kept {
            page.heading("The data and the logs are kept in:");
            page.text += &format!("  {}\n", printable(&folder.display().to_string()));
            if self.started_ms.is_some() {
                self.read_commands(folder, &mut page);
            }
            page.heading("To run it again (the seed repeats the faults, not the timing of requests):");
            page.text += &format!("  {}\n", printable(&self.repeat));
        }
        page.text
    }

    /// Commands that read a stopped node's data.
    fn read_commands(&self, folder: &Path, page: &mut Page) {
        let failure = self.failure.as_ref();
        let survivor = if self.destroyed() == Some("node-1") { "node-2" } else { "node-1" };
        let node = failure.and_then(|failure| failure.node.as_deref()).unwrap_or(survivor);
        let data = shell_word(&folder.join(node).display().to_string());
        page.heading(&format!("To read the data of {node}:"));
        page.text += &format!("  numax keys --data {}\n", printable(&data));
        if let Some(history) = failure.and_then(|failure| failure.history.first()) {
            let command = format!("numax get --data {data} -- {}", shell_word(&history.key));
            page.text += &format!("  {}\n", printable(&command));
        }
    }

    /// The name of the node that was destroyed.
    fn destroyed(&self) -> Option<&str> {
        self.faults.iter().find(|fault| fault.kind == FaultKind::Destroy)?.node.as_deref()
    }

    fn verdict(&self) -> String {
        let faults =
            counted(self.faults.iter().filter(|it| it.requests > 0).count() as u64, "fault", "faults");
        let Self { module, nodes, seed, .. } = self;
        format!("{module} withstood {faults} on {nodes} nodes in {} s (seed {seed})", self.elapsed_ms / 1000)
    }

    fn evidence(&self, failure: &Failure, page: &mut Page) {
        if let Some(check) = &failure.check {
            page.blank();
            page.hanging("  ", &Vec::from_iter(check.statement.split_whitespace()).join(" "));
            if failure.kind == FailureKind::Check {
                let mut shown = check.result.clone();
                shown.rows.truncate(ROWS);
                let table = shown.table(page.width.saturating_sub(2));
                // The table's last line counts only the rows that are shown.
                let (table, _) = table.trim_end().rsplit_once('\n').unwrap_or_default();
                page.blank();
                table.lines().for_each(|line| page.text.extend(["  ", line, "\n"]));
                if check.result.rows.len() > ROWS {
                    page.hanging("  ", "… and more; --json has up to 100 rows");
                }
            }
        }
        if !failure.output.is_empty() {
            page.blank();
            for line in &failure.output {
                page.hanging("  | ", &clip(&line.replace('\t', "    "), 8 * page.width));
            }
        }
        if let Some(hint) = &failure.hint {
            page.heading(hint);
        }
        if self.kept.is_some() {
            self.recent_faults(page);
        }
        for history in &failure.history {
            self.history(history, page);
        }
        if !failure.history.is_empty() {
            page.heading(
                "Each value merges the writes of all nodes up to that time. The node that wrote may not have seen \
                 them all.",
            );
        }
    }

    fn recent_faults(&self, page: &mut Page) {
        let at = seconds(self.elapsed_ms);
        if self.faults.is_empty() {
            return page.heading(&format!("This was found at {at} s, before any fault was injected."));
        }
        page.heading(&format!("The last faults before this was found at {at} s:"));
        for fault in self.faults.iter().skip(self.faults.len().saturating_sub(RECENT_FAULTS)) {
            let end = fault.end_ms.map_or_else(|| "the end".to_owned(), |end| format!("{} s", seconds(end)));
            let struck = match fault.kind.has_node() {
                true => String::new(),
                false => format!(" ({})", counted(fault.requests, "request", "requests")),
            };
            page.hanging(
                &format!("{:>7} s to {end:>7}  ", seconds(fault.start_ms)),
                &(fault.describe() + &struck),
            );
        }
    }

    fn history(&self, history: &History, page: &mut Page) {
        page.heading(&match history.more {
            true => format!("The last writes to {} that concern these rows:", history.key),
            false => format!("The writes to {}:", history.key),
        });
        let mut previous = None;
        for change in &history.changes {
            let at = change.time_ms.saturating_sub(self.started_ms.unwrap_or(0));
            let covers = |fault: &Injected| fault.start_ms <= at && fault.end_ms.is_none_or(|end| at <= end);
            let during = self.faults.iter().position(covers);
            if std::mem::replace(&mut previous, during) != during {
                let fault =
                    during.map_or_else(|| "no fault".to_owned(), |index| self.faults[index].describe());
                page.hanging("  ", &format!("[{fault}]"));
            }
            let start = format!("{:>8.2} s  {}  ", at as f64 / 1e3, printable(&change.node));
            let room = page.width.saturating_sub(start.chars().count());
            // The end of a long value would be cut off, so the entries that changed come first.
            let text = match change.summary() {
                summary if change.entries.is_empty() || summary.chars().count() <= room => summary,
                _ => format!("changed {}: {}", change.entries.join(", "), change.preview),
            };
            page.hanging(&start, &clip(&printable(&text), room));
        }
    }

    fn totals(&self, page: &mut Page) {
        let mut requests = format!("{}: {}", count(self.requests.total), self.requests.statuses(", "));
        let unanswered = self.requests.total.saturating_sub(self.requests.by_status.values().sum());
        if unanswered > 0 {
            let comma = if self.requests.by_status.is_empty() { "" } else { ", " };
            requests += &format!("{comma}{} without a response", count(unanswered));
        }
        page.total("Requests", &requests);
        if self.runs.total > 0 {
            let failed = match self.runs.failed_during_faults {
                0 => String::new(),
                failed => format!("; {} failed during faults, which is expected", count(failed)),
            };
            page.total("Command", &(counted(self.runs.total, "run", "runs") + &failed));
        }
        let kinds = Vec::from_iter(FaultKind::ALL.into_iter().filter_map(|kind| {
            let number = self.faults.iter().filter(|fault| fault.kind == kind && fault.requests > 0).count();
            (number > 0).then(|| format!("{}×{number}", kind.name()))
        }));
        if !kinds.is_empty() {
            page.total("Faults", &kinds.join(", "));
        }
        if self.checks.declared > 0 && self.outcome == Outcome::Passed {
            let checks = counted(self.checks.held as u64, "check", "checks");
            let during = match self.checks.declared - self.checks.settled {
                0 => String::new(),
                _ if !self.checks.empty.is_empty() => String::new(),
                always => format!("; {always} also ran {} times before", count(self.checks.rounds)),
            };
            page.total("Checks", &format!("{checks} held on every node after healing{during}"));
            if !self.checks.empty.is_empty() {
                page.total("Untested", &format!("{} (no rows to check)", self.checks.empty.join(", ")));
            }
        }
        if let Some(jobs) = self.jobs {
            let [finished, left, failed] = [jobs.finished, jobs.left, jobs.failed].map(count);
            let retries = counted(jobs.retries, "retry", "retries");
            page.total("Jobs", &format!("{finished} finished, {left} left, {failed} failed; {retries}"));
        }
        if let Some(rows) = self.equal_rows {
            let rows = counted(rows, "row", "rows");
            let without = self.destroyed().map(|node| format!("; {node} stayed dead")).unwrap_or_default();
            page.total("Nodes", &format!("equal after healing, in {rows}{without}"));
        }
    }
}

/// Quotes a word for a POSIX shell, if it needs that.
#[must_use]
pub fn shell_word(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./:,=+@%".contains(letter);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

fn seconds(ms: u64) -> String {
    format!("{:.1}", ms as f64 / 1e3)
}
