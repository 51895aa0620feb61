//! The table at the end of a release check.

use std::time::Duration;

/// What no step covers, and what it would need.
const NOT_COVERED: &str = "\
Not covered by this command:
  linking and running on macOS and Windows   the release workflow
  keyless signing                            the release workflow
  building and running the image             the release workflow
  starting the chart's containers            a Kubernetes cluster
  24 hours of fuzzing, a soak of 7 days      `xtask fuzz`, `xtask soak`
";

/// How a step ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Passed,
    /// It passed, with only the skips that a release accepts.
    Partial,
    Failed,
    /// This machine lacks something that it needs.
    Unavailable,
    /// The caller left it out.
    Skipped,
}

impl Status {
    const ALL: [Self; 5] = [Self::Passed, Self::Partial, Self::Failed, Self::Unavailable, Self::Skipped];

    fn label(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Partial => "partly run",
            Self::Failed => "FAILED",
            Self::Unavailable => "cannot run",
            Self::Skipped => "skipped",
        }
    }
}

/// The result of one step.
pub struct Row {
    pub step: &'static str,
    pub status: Status,
    pub time: Duration,
    /// It may have several lines.
    pub note: String,
}

/// Formats the rows, the totals and the list of what is not covered.
pub fn table(rows: &[Row]) -> String {
    let line = |step: &str, result: &str, time: &str, note: &str| {
        format!("{step:<13}{result:<11}{time:>7}  {note}").trim_end().to_owned() + "\n"
    };
    let mut table = line("step", "result", "min:s", "note");
    for row in rows {
        let time = if row.status == Status::Skipped { "-".into() } else { minutes(row.time) };
        let mut notes = row.note.lines();
        table += &line(row.step, row.status.label(), &time, notes.next().unwrap_or_default());
        table.extend(notes.map(|note| line("", "", "", note)));
    }
    let counts = Status::ALL.into_iter().filter_map(|status| {
        let count = rows.iter().filter(|row| row.status == status).count();
        (count > 0).then(|| format!("{count} {}", status.label()))
    });
    table += &line(
        "total",
        "",
        &minutes(rows.iter().map(|row| row.time).sum()),
        &Vec::from_iter(counts).join(", "),
    );
    format!("{table}\n{NOT_COVERED}")
}

fn minutes(time: Duration) -> String {
    format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60)
}
