//! The metrics of a node's history.

use super::format::Page;
use crate::HistoryFacts;

pub(super) fn facts(page: &mut Page, history: &HistoryFacts) {
    let seconds = |ms: Option<u64>| ms.unwrap_or(0) / 1000;
    page.gauge("numax_history_start_timestamp_seconds", "Earliest time that this node can read, or 0.")
        .value(seconds(history.earliest_ms));
    page.gauge("numax_history_archived_timestamp_seconds", "Time up to which the log is archived, or 0.")
        .value(seconds(history.archived_ms));
    page.gauge("numax_history_gaps", "Gaps in the log archive, including one that is still growing.")
        .value(history.gaps.len());
    page.counter(
        "numax_history_archive_failures_total",
        "Copies, snapshots and prunings of the log archive that failed.",
    )
    .value(history.failures);
}
