//! The view Modules, and the log of one module.

use std::cmp::Reverse;

use numax_api_types::format::{ago, clock, count, percent, rate, size};
use numax_api_types::views::{ClusterFacts, Severity, VersionRow};
use numax_api_types::{Level, LogRecord, ModuleFacts, QuotaFacts};
use ratatui::style::Stylize;
use ratatui::text::Line;

use super::widgets::{Detail, List, columns, field, status, text};

const BAR_WIDTH: usize = 20;

pub(super) fn modules(modules: &[ModuleFacts], cluster: &ClusterFacts, selected: usize) -> List {
    let failures = |number| if number > 0 { text(count(number)).red() } else { "0".dim() };
    let row = |module: &ModuleFacts| {
        vec![
            text(&module.name),
            status(module.severity(), &module.state),
            text(percent(module.cpu_share)),
            text(size(module.memory)),
            text(rate(module.requests_per_s)),
            failures(module.answers[4]),
            failures(module.traps),
            failures(module.denials),
        ]
    };
    List {
        title: "Modules".to_owned(),
        columns: columns(&[
            ("MODULE", 0),
            ("STATE", 12),
            ("CPU", 5),
            ("MEMORY", 8),
            ("REQ/S", 7),
            ("5XX", 6),
            ("TRAPS", 6),
            ("DENIED", 6),
        ]),
        rows: modules.iter().map(row).collect(),
        if_empty: "No module runs here. Create one with `numax new`, and add it with `numax deploy`.",
        detail: modules.get(selected).map(|selected| module(selected, cluster)),
    }
}

/// A version with its state and `suffix`, and on a second line the cause of a problem.
pub(super) fn version(label: &str, row: &VersionRow, suffix: &str) -> Vec<Line<'static>> {
    let version = if row.version.is_empty() { String::new() } else { format!("{} ", row.version) };
    let first = field(label, version) + status(row.severity, &row.state) + text(suffix);
    [first]
        .into_iter()
        .chain(row.trouble.map(|trouble| field("", trouble.replace('\n', " ")).dim()))
        .collect()
}

fn module(module: &ModuleFacts, cluster: &ClusterFacts) -> Detail {
    let mut lines: Vec<Line> = module
        .problems()
        .iter()
        .map(|problem| status(Severity::Warning, &problem.replace('\n', " ")).into())
        .collect();
    lines.push(field("state", format!("{} for {}", module.state, ago(module.since_ms))));
    for (index, row) in cluster.versions_of(&module.name).iter().enumerate() {
        lines.extend(version(
            if index == 0 { "version" } else { "" },
            row,
            &format!(" on {}", row.nodes.join(", ")),
        ));
    }
    lines.push(field("kind", format!("{} {}", module.kind.join("+"), module.routes.join(" "))));
    let mut calls = Vec::from_iter(module.calls.iter().filter(|(_, calls)| **calls > 0));
    calls.sort_by_key(|(_, calls)| Reverse(**calls));
    let calls =
        Vec::from_iter(calls.into_iter().map(|(interface, calls)| format!("{interface} {}", count(*calls))));
    lines.push(field("calls", if calls.is_empty() { "none".to_owned() } else { calls.join(", ") }));
    let mut quotas = Vec::from_iter(&module.quotas);
    quotas.sort_by_key(|quota| (quota.exceeded == 0, quota.share().is_none()));
    lines.push(Line::default());
    lines.extend(quotas.into_iter().map(quota));
    Detail { title: module.name.clone(), lines }
}

fn quota(quota: &QuotaFacts) -> Line<'static> {
    let share = quota.share().unwrap_or(0.0);
    let filled = (share * BAR_WIDTH as f64).ceil() as usize;
    let used = text("━".repeat(filled));
    let used = if quota.exceeded > 0 || share > 0.9 { used.red() } else { used.green() };
    let free = (if quota.share().is_some() { "─" } else { " " }).repeat(BAR_WIDTH - filled);
    text(format!("{:<25} ", quota.name)).dim() + used + free.dim() + text(format!(" {}", quota.usage()))
}

pub(super) fn logs(module: &str, records: &[LogRecord], selected: usize) -> List {
    let row = |record: &LogRecord| {
        let level = text(format!("{:?}", record.level).to_uppercase());
        let level = if record.level <= Level::Warn { level.red() } else { level.dim() };
        vec![text(clock(record.time_ms)).dim(), level, text(&record.message)]
    };
    List {
        title: format!("Log of {module}"),
        columns: columns(&[("TIME (UTC)", 12), ("LEVEL", 5), ("MESSAGE", 0)]),
        rows: records.iter().map(row).collect(),
        if_empty: "The module has not logged anything recently.",
        detail: records.get(selected).map(|record| Detail::message(&clock(record.time_ms), &record.message)),
    }
}
