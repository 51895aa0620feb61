//! The views Cluster and Convergence.

use numax_api_types::format::{count, latency, rate, wrap};
use numax_api_types::views::{ClusterFacts, ClusterNode, Convergence, Finding};
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Margin, Rect};
use ratatui::style::Stylize;
use ratatui::text::{Line, Span};
use ratatui::widgets::Paragraph;

use super::modules;
use super::widgets::{Detail, List, columns, field, optional, status, text};

fn name(node: &ClusterNode) -> Span<'static> {
    if node.is_self { text(format!("{} (this)", node.name)).bold() } else { text(&node.name) }
}

pub(super) fn members(cluster: &ClusterFacts, selected: usize) -> List {
    let row = |node: &ClusterNode| {
        vec![
            name(node),
            status(node.severity(), &node.state),
            optional(node.rtt_us.map(latency)),
            optional(node.ops_per_s.map(rate)),
            optional(node.uptime()),
            text(node.progress()),
        ]
    };
    List {
        title: "Nodes".to_owned(),
        columns: columns(&[
            ("NODE", 0),
            ("STATE", 9),
            ("RTT", 8),
            ("OPS/S", 7),
            ("UP", 7),
            ("REPLICATION", 24),
        ]),
        rows: cluster.nodes.iter().map(row).collect(),
        if_empty: "",
        detail: cluster.nodes.get(selected).map(|node| member(cluster, node)),
    }
}

fn member(cluster: &ClusterFacts, node: &ClusterNode) -> Detail {
    let transport = node.transport.as_ref().map(|name| format!(" over {name}")).unwrap_or_default();
    let address = if node.address.is_empty() { "none" } else { &node.address };
    let mut lines = vec![
        field("id", &node.id),
        field("address", format!("{address}{transport}")),
        field("version", node.build().unwrap_or_else(|| "unknown (no link with this node)".to_owned())),
        field("progress", node.progress()),
    ];
    for module in node.module_names() {
        let mut row = node.version_of(module);
        row.version = format!("{module} {}", row.version).trim_end().to_owned();
        lines.extend(modules::version("module", &row, ""));
    }
    if let Some(vector) = node.vector.as_ref().filter(|vector| !vector.is_empty()) {
        let entry = |(writer, _)| {
            Some(format!("{} of {}", count(*vector.get::<str>(writer)?), cluster.name_of(writer)))
        };
        let entries = cluster.writers().into_iter().filter_map(entry);
        lines.push(field("batches", Vec::from_iter(entries).join(", ")));
    }
    let own = cluster.links.iter().filter(|link| link.from == node.id || link.to == node.id);
    let mut links: Vec<_> = own
        .map(|link| (cluster.name_of(if link.to == node.id { &link.from } else { &link.to }), link.rtt_us))
        .collect();
    links.sort_unstable();
    for (index, (peer, rtt)) in links.iter().enumerate() {
        let (label, branch) = match (index == 0, index + 1 == links.len()) {
            (true, true) => ("links", '─'),
            (true, false) => ("links", '┬'),
            (false, false) => ("", '├'),
            (false, true) => ("", '╰'),
        };
        let rtt = rtt.map(|rtt| format!(" {} ", latency(rtt))).unwrap_or_default();
        lines.push(field(label, format!("{branch}{rtt:─^13} {peer}")));
    }
    if cluster.nodes.len() == 1 {
        lines.extend([
            Line::default(),
            "This node is alone. Connect nodes with `numax run --listen … --peer …`.".into(),
        ]);
    }
    Detail { title: node.name.clone(), lines }
}

/// Draws this node's copies, last snapshot and certificate expiry on as few lines as fit. Returns the area below them.
pub(super) fn draw_safeguards(frame: &mut Frame, area: Rect, safeguards: &[String]) -> Rect {
    let mut lines: Vec<Line> = Vec::new();
    for fact in safeguards.iter().map(text) {
        match lines.last_mut() {
            Some(line) if line.width() + 3 + fact.width() <= usize::from(area.width) => {
                line.extend([" · ".dim(), fact]);
            }
            _ => lines.push(Span::raw(" ") + fact),
        }
    }
    let [top, rest] =
        Layout::vertical([Constraint::Length(lines.len() as u16), Constraint::Fill(1)]).areas(area);
    frame.render_widget(Paragraph::new(lines), top);
    rest
}

/// Each node's lag and version vector, with as many writers as fit the width.
pub(super) fn vectors(cluster: &ClusterFacts, selected: Option<usize>, width: u16) -> List {
    let mut writers = cluster.writers();
    let all = writers.len();
    let fitting = usize::from(width.saturating_sub(40) / 10);
    writers.truncate(fitting);
    let row = |node: &ClusterNode| {
        let batches =
            |writer| node.vector.as_ref().map(|vector| count(vector.get(writer).copied().unwrap_or(0)));
        let progress = if node.is_behind() { text(node.progress()).yellow() } else { text(node.progress()) };
        [name(node), progress]
            .into_iter()
            .chain(writers.iter().map(|(writer, _)| optional(batches(*writer))))
            .collect()
    };
    let mut titles = vec![("NODE", 15), ("REPLICATION", 0)];
    titles.extend(writers.iter().map(|(writer, _)| (cluster.name_of(writer), 9)));
    let part = if all > fitting { format!(" ({fitting} of {all} writers)") } else { String::new() };
    List {
        title: format!("Version vectors: batches by writer{part}"),
        columns: columns(&titles),
        rows: cluster.nodes.iter().map(row).collect(),
        if_empty: "",
        detail: selected.and_then(|row| cluster.nodes.get(row)).map(|node| member(cluster, node)),
    }
}

pub(super) fn findings(found: &Convergence, selected: usize) -> List {
    let row = |finding: &Finding| vec![text(finding.title()), status(finding.severity(), &finding.status())];
    List {
        title: found.headline().1,
        columns: columns(&[("ROW", 0), ("STATUS", 28)]),
        rows: found.findings.iter().map(row).collect(),
        if_empty: "",
        detail: found.findings.get(selected).map(finding),
    }
}

fn finding(finding: &Finding) -> Detail {
    let mut lines = Vec::new();
    for side in &finding.sides {
        let alike = finding.sides.iter().filter(|other| other.content == side.content).count();
        let content = if 2 * alike > finding.sides.len() {
            text(&side.content)
        } else {
            text(&side.content).red().bold()
        };
        let batch = side.batch.as_ref().map(|batch| format!("  (batch {batch})")).unwrap_or_default();
        lines.push(text(format!("{:<9} ", side.name)) + content + text(batch).dim());
    }
    lines.extend([text(&finding.explanation).into(), "Next: ".bold() + text(&finding.next)]);
    Detail { title: finding.title(), lines }
}

/// Draws the result of the last comparison and, below any findings, the vectors. Returns the area between them.
pub(super) fn draw_comparison(
    frame: &mut Frame,
    area: Rect,
    found: &Convergence,
    cluster: &ClusterFacts,
) -> Rect {
    let (severity, headline) = found.headline();
    let mut lines =
        Vec::from_iter(found.findings.is_empty().then(|| Line::from(status(severity, &headline))));
    if found.comparing {
        lines.push("Comparing …".into());
    } else if let Some(last) = &found.last {
        lines.extend(
            wrap(&last.summary(), usize::from(area.width) - 2).into_iter().map(|line| Line::from(text(line))),
        );
        match last.not_compared.as_slice() {
            [] => {}
            [member] => lines.push(text(member.to_string()).yellow().into()),
            members => {
                lines.push(text(format!("{} members are unknown (press !).", members.len())).yellow().into())
            }
        }
    }
    let vectors = vectors(cluster, None, area.width);
    let height = if found.findings.is_empty() { 0 } else { vectors.height().min(area.height / 3) };
    let [top, middle, bottom] = Layout::vertical([
        Constraint::Length(lines.len() as u16),
        Constraint::Fill(1),
        Constraint::Length(height),
    ])
    .areas(area);
    frame.render_widget(Paragraph::new(lines), top.inner(Margin::new(1, 0)));
    vectors.draw(frame, bottom, None);
    middle
}
