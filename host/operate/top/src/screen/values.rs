//! The views Values and Operations.

use numax_api_types::format::{ago, clock};
use numax_api_types::views::{Operation, OperationPage, SummaryPage, ValueDetail, ValueSummary};
use ratatui::style::Stylize;

use super::widgets::{Detail, List, columns, field, optional, text};

/// A longer key may not fit the title of its details, so they repeat it.
const MAX_TITLE_KEY: usize = 56;

pub(super) fn values(
    page: &SummaryPage,
    detail: Option<&ValueDetail>,
    selected: usize,
    number: usize,
) -> List {
    let row = |value: &ValueSummary| {
        vec![
            text(&value.key),
            text(&value.family).dim(),
            text(&value.preview),
            optional(value.changed_ms.map(ago)),
            text(&value.author),
        ]
    };
    List {
        title: if number > 1 || page.next.is_some() {
            format!("Values, page {number}")
        } else {
            "Values".to_owned()
        },
        columns: columns(&[("KEY", 0), ("FAMILY", 11), ("VALUE", 0), ("CHANGED", 7), ("BY", 10)]),
        rows: page.values.iter().map(row).collect(),
        if_empty: "There are no values yet. Send a request to a module, or run `numax set greeting hello`.",
        detail: page.values.get(selected).map(|summary| value(summary, detail)),
    }
}

fn value(summary: &ValueSummary, detail: Option<&ValueDetail>) -> Detail {
    let mut lines = vec![text(&summary.preview).bold().into()];
    // The rows of the previous selection remain until the next response.
    if let Some(detail) =
        detail.filter(|it| it.summary.key == summary.key && it.summary.family == summary.family)
    {
        let width = detail.rows.iter().map(|row| row.row.chars().count()).max().unwrap_or(0).min(32);
        for row in &detail.rows {
            let when = row.changed_ms.map(|ms| format!(", {} ago", ago(ms))).unwrap_or_default();
            let author = text(format!("  by {}{when}", row.author)).dim();
            lines.push(text(format!("{:<width$}  ", row.row)).dim() + text(&row.content) + author);
        }
        if detail.more {
            lines.push("`numax inspect` shows the other rows.".dim().into());
        }
    }
    if summary.key.chars().count() > MAX_TITLE_KEY {
        lines.push(field("key", &summary.key));
    }
    Detail { title: format!("{} {}", summary.family, summary.key), lines }
}

pub(super) fn operations(page: &OperationPage, selected: usize) -> List {
    let row = |op: &Operation| {
        let author = if op.remote {
            text(format!("↓ {}", op.author)).magenta()
        } else {
            text(format!("↑ {}", op.author)).green()
        };
        vec![
            text(clock(op.time_ms)).dim(),
            author,
            text(&op.family).dim(),
            text(op.short_key()),
            text(&op.change),
        ]
    };
    let detail = |op: &Operation| Detail {
        title: format!("Operation at {} UTC", clock(op.time_ms)),
        lines: vec![
            field("by", &op.author),
            field("family", &op.family),
            field("key", op.short_key()),
            field("change", &op.change),
        ],
    };
    List {
        title: page.summary(),
        columns: columns(&[("TIME (UTC)", 12), ("BY", 11), ("FAMILY", 11), ("KEY", 0), ("CHANGE", 0)]),
        rows: page.operations.iter().map(row).collect(),
        if_empty: "Writes appear here as they happen. Try `numax set greeting hello`.",
        detail: page.operations.get(selected).map(detail),
    }
}
