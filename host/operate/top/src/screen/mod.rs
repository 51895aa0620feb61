//! Draws the header, the current view and the footer.

mod cluster;
mod modules;
mod throughput;
mod values;
mod widgets;

use numax_api_types::format::{ago, clip, counted, now_ms, rate};
use numax_api_types::views::Severity;
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style, Stylize};
use ratatui::text::Line;
use ratatui::widgets::{Paragraph, Wrap};

use crate::app::{App, Mode};
use crate::data::{Data, View};
use widgets::{Detail, status, text};

/// A node that has not responded for this long is shown as lost, even before the request fails.
const SILENT_MS: u64 = 4_000;

const KEYS: [(&str, &str); 16] = [
    ("1-6, tab", "Switch the view"),
    (":NAME", "Open a view by the start of its name"),
    ("j k, ↓ ↑", "Move down and up"),
    ("ctrl-f ctrl-b", "Move by ten rows"),
    ("g G", "Go to the first and the last row"),
    ("enter, d", "Show the details on the whole screen"),
    ("esc", "Go back, or clear the filter"),
    ("/", "Filter: PREFIX family=maps peer=NODE, or a module name"),
    ("n p", "Next and previous page of values"),
    ("space", "Pause and resume"),
    ("!", "Show all problems and what to do"),
    ("c", "Compare all rows with the peers"),
    ("l", "Show the module's log"),
    ("r", "Reload the module"),
    ("s", "Stop or start the module"),
    ("q, ctrl-c", "Quit"),
];

pub(crate) fn draw(frame: &mut Frame, app: &mut App, has_colour: bool) {
    let area = frame.area();
    // The views are laid out for 80x24. Slightly less, as inside tmux, still works.
    if area.width < 72 || area.height < 16 {
        let lines = vec![state(app), "Too small. Resize to 80x24, or press q.".into()];
        frame.render_widget(Paragraph::new(lines).wrap(Wrap { trim: true }), area);
    } else {
        let banner = banner(app);
        let heights = [1, 1, u16::from(banner.is_some())].map(Constraint::Length);
        let [top, tabs_area, banner_area, body, bottom] =
            Layout::vertical(heights.into_iter().chain([Constraint::Fill(1), Constraint::Length(1)]))
                .areas(area);
        frame.render_widget(totals(app).right_aligned(), top);
        frame.render_widget(state(app), top);
        frame.render_widget(tabs(app.view), tabs_area);
        frame.render_widget(banner.unwrap_or_default(), banner_area);
        draw_body(frame, body, app);
        frame.render_widget(footer(app), bottom);
        if is_lost(app) {
            frame.buffer_mut().set_style(body, Style::new().fg(Color::Reset).dim());
        }
    }
    if !has_colour {
        frame.buffer_mut().set_style(area, Style::new().fg(Color::Reset));
    }
}

fn draw_body(frame: &mut Frame, area: Rect, app: &mut App) {
    let selected = app.selected;
    let mut list = match &app.data {
        Data::Cluster(nodes) => Some(cluster::members(nodes, selected)),
        Data::Values(page, detail) => {
            Some(values::values(page, detail.as_ref(), selected, app.cursors.len() + 1))
        }
        Data::Operations(page) => Some(values::operations(page, selected)),
        Data::Convergence(found, nodes) if found.findings.is_empty() => {
            Some(cluster::vectors(nodes, Some(selected), area.width))
        }
        Data::Convergence(found, _) => Some(cluster::findings(found, selected)),
        Data::Modules(all, nodes) => Some(modules::modules(all, nodes, selected)),
        Data::Logs(records) => {
            Some(modules::logs(app.logs_of.as_deref().unwrap_or_default(), records, selected))
        }
        Data::Loading | Data::Refused(_) | Data::Throughput(_) => None,
    };
    let full_screen = match (&app.mode, &app.data) {
        (Mode::Help, _) => Some(help()),
        (Mode::Problems, _) => Some(problems(app)),
        (_, Data::Loading) => Some(Detail::message(app.view.name(), "Loading …")),
        (_, Data::Refused(why)) => Some(Detail::message(app.view.name(), why)),
        (Mode::Detail, _) => list.as_mut().and_then(|list| list.detail.take()),
        _ => None,
    };
    if let Some(detail) = full_screen {
        app.scroll = detail.draw(frame, area, app.scroll);
    } else if let Data::Throughput(samples) = &app.data {
        throughput::draw(frame, area, samples);
    } else if let Some(mut list) = list {
        let mut area = area;
        match &app.data {
            Data::Cluster(_) => {
                let safeguards = app.overview.as_ref().map(|overview| overview.safeguards.as_slice());
                area = cluster::draw_safeguards(frame, area, safeguards.unwrap_or_default());
            }
            Data::Convergence(found, nodes) => area = cluster::draw_comparison(frame, area, found, nodes),
            Data::Operations(_) | Data::Logs(_) => list.detail = None,
            _ => {}
        }
        if !app.filter.is_empty() {
            list.title += &format!(" /{}", app.filter);
            list.if_empty = "Nothing matches the filter. Press esc to clear it.";
        }
        list.draw(frame, area, Some(selected));
    }
}

fn is_lost(app: &App) -> bool {
    app.failure.is_some() || app.responded_ms.is_some_and(|at| now_ms().saturating_sub(at) > SILENT_MS)
}

fn state(app: &App) -> Line<'static> {
    let Some((overview, responded)) = app.overview.as_ref().zip(app.responded_ms) else {
        return " Connecting …".into();
    };
    let state = match is_lost(app) {
        true => status(Severity::Error, &format!("no response for {}", ago(responded))),
        false => status(overview.severity, &overview.summary),
    };
    text(format!(" {}  ", clip(&overview.name, 20))).bold() + state.bold()
}

fn totals(app: &App) -> Line<'static> {
    let totals =
        app.overview.as_ref().map(|all| format!("{} · {} ops/s ", all.node_count(), rate(all.ops_per_s)));
    (if app.is_paused { "PAUSED  " } else { "" }).yellow().bold() + text(totals.unwrap_or_default())
}

fn tabs(current: View) -> Line<'static> {
    let tab = |view: View| {
        let number = text(format!(" {} ", view as usize + 1)).cyan();
        let name = text(format!("{} ", view.name()));
        [number, name].map(|part| if view == current { part.cyan().bold().reversed() } else { part })
    };
    View::ALL.into_iter().flat_map(tab).collect()
}

fn banner(app: &App) -> Option<Line<'static>> {
    if let Some(failure) = &app.failure {
        return Some(text(format!(" Reconnecting: {failure}")).red().into());
    }
    let problems = &app.overview.as_ref()?.problems;
    let count = counted(problems.len() as u64, "problem", "problems");
    Some(text(format!(" {count} (press !): {}", problems.first()?.what)).yellow().into())
}

fn footer(app: &App) -> Line<'static> {
    if let Some(notice) = &app.notice {
        return text(format!(" {notice}")).bold().into();
    }
    let keys: &[(&str, &str)] = match (&app.mode, app.view) {
        (Mode::Prompt(kind, typed), _) => return text(format!(" {kind}{typed}")) + " ".reversed(),
        (Mode::Confirm(action), _) => {
            return text(format!(" Run `{}`? y/n", action.command())).yellow().bold().into();
        }
        (Mode::Detail | Mode::Help | Mode::Problems, _) => &[("j k", "scroll"), ("esc", "back")],
        _ if app.logs_of.is_some() => &[("enter", "details"), ("space", "pause"), ("esc", "back")],
        (_, View::Cluster | View::Convergence) => &[("j k", "move"), ("enter", "details"), ("c", "compare")],
        (_, View::Values) => &[("enter", "details"), ("/", "filter"), ("n p", "page")],
        (_, View::Operations) => &[("enter", "details"), ("/", "filter"), ("space", "pause")],
        (_, View::Throughput) => &[("space", "pause")],
        (_, View::Modules) => {
            &[("enter", "details"), ("/", "filter"), ("l", "log"), ("r", "reload"), ("s", "stop/start")]
        }
    };
    let hint =
        |(key, what): &(&str, &str)| [text(format!(" {key} ")).cyan().bold(), text(format!("{what} ")).dim()];
    keys.iter().chain(&[("?", "help"), ("q", "quit")]).flat_map(hint).collect()
}

fn help() -> Detail {
    Detail {
        title: "Keys".to_owned(),
        lines: KEYS.map(|(key, what)| text(format!("{key:<15}")).cyan() + text(what)).into(),
    }
}

fn problems(app: &App) -> Detail {
    let mut lines = Vec::new();
    for problem in app.overview.iter().flat_map(|overview| &overview.problems) {
        lines.extend([
            status(Severity::Warning, &problem.what).into(),
            "Next: ".bold() + text(&problem.next),
            Line::default(),
        ]);
    }
    if let Data::Convergence(found, _) = &app.data {
        let members = found.last.iter().flat_map(|last| &last.not_compared);
        lines.extend(members.map(|member| Line::from(status(Severity::Warning, &member.to_string()))));
    }
    if lines.is_empty() {
        lines.push("The node reports no problems.".into());
    }
    Detail { title: "Problems".to_owned(), lines }
}
