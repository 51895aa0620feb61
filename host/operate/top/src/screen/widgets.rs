//! The parts that all views are made of. They use the terminal's 16 colours, so they suit light and dark themes.

use numax_api_types::format::{clip_middle, printable};
use numax_api_types::views::Severity;
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style, Stylize};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, BorderType, Padding, Paragraph, Row, Table, TableState};

/// The columns that hold keys. Keys often differ only at the end, so they are shortened in the middle.
const KEY_COLUMNS: [&str; 2] = ["KEY", "ROW"];

/// Text from the node. Control characters become visible.
pub(super) fn text(content: impl AsRef<str>) -> Span<'static> {
    Span::raw(printable(content.as_ref()))
}

pub(super) fn optional(content: Option<String>) -> Span<'static> {
    content.map_or("-".dim(), text)
}

pub(super) fn status(severity: Severity, label: &str) -> Span<'static> {
    text(format!("{} {label}", severity.symbol())).fg(match severity {
        Severity::Error => Color::Red,
        Severity::Warning => Color::Yellow,
        Severity::Ok => Color::Green,
    })
}

/// A line with a label.
pub(super) fn field(label: &str, value: impl AsRef<str>) -> Line<'static> {
    text(format!("{label:<9} ")).dim() + text(value)
}

pub(super) fn panel(title: &str) -> Block<'static> {
    let title = text(format!(" {title} ")).cyan().bold().not_dim();
    Block::bordered()
        .border_type(BorderType::Rounded)
        .border_style(Style::new().dim())
        .padding(Padding::horizontal(1))
        .title(title)
}

/// A panel of wrapped text.
pub(super) struct Detail {
    pub title: String,
    pub lines: Vec<Line<'static>>,
}

impl Detail {
    pub(super) fn message(title: &str, message: &str) -> Self {
        Self { title: title.to_owned(), lines: message.lines().map(|line| text(line).into()).collect() }
    }

    fn wrapped(&self, area: Rect) -> Vec<Line<'static>> {
        self.lines.iter().flat_map(|line| wrap(line, panel("").inner(area).width.into())).collect()
    }

    /// Draws from line `scroll` on. Returns that line, limited to the length of the text.
    pub(super) fn draw(&self, frame: &mut Frame, area: Rect, scroll: usize) -> usize {
        let title = fit_middle(text(&self.title), area.width.saturating_sub(4).into());
        let mut lines = self.wrapped(area);
        let mut block = panel(&title.content);
        let hidden = lines.len().saturating_sub(block.inner(area).height.into());
        if scroll < hidden {
            block = block.title_bottom(Line::from(format!(" {} more ", hidden - scroll)).right_aligned());
        }
        frame.render_widget(Paragraph::new(lines.split_off(scroll.min(hidden))).block(block), area);
        scroll.min(hidden)
    }
}

/// Wraps at spaces where it can. ratatui has no stable way to count wrapped lines, which scrolling needs.
fn wrap(line: &Line, width: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    let mut current = Line::default();
    for span in &line.spans {
        for word in span.content.split_inclusive(' ') {
            let is_too_long = Span::raw(word).width() > width;
            for piece in word.split_inclusive(|_| is_too_long) {
                if current.width() + Span::raw(piece.trim_end()).width() > width {
                    lines.push(std::mem::take(&mut current));
                }
                current.push_span(Span::styled(piece.to_owned(), span.style));
            }
        }
    }
    lines.push(current);
    lines
}

/// A table, with the details of its selected row below it.
pub(super) struct List {
    pub title: String,
    pub columns: Vec<(String, Constraint)>,
    pub rows: Vec<Vec<Span<'static>>>,
    /// Says how to fill an empty table.
    pub if_empty: &'static str,
    pub detail: Option<Detail>,
}

/// Columns by title and width. Those of width 0 share the remaining space.
pub(super) fn columns(columns: &[(&str, u16)]) -> Vec<(String, Constraint)> {
    let constraint = |width| if width == 0 { Constraint::Fill(1) } else { Constraint::Length(width) };
    columns.iter().map(|(title, width)| ((*title).to_owned(), constraint(*width))).collect()
}

impl List {
    /// The height of the table with its header and border.
    pub(super) fn height(&self) -> u16 {
        u16::try_from(self.rows.len() + 3).unwrap_or(u16::MAX)
    }

    pub(super) fn draw(self, frame: &mut Frame, mut area: Rect, selected: Option<usize>) {
        if self.rows.is_empty() {
            Detail::message(&self.title, self.if_empty).draw(frame, area, 0);
            return;
        }
        if let Some(detail) = &self.detail {
            let height = self.height().min(area.height.saturating_sub(8).max(5));
            let [above, below] =
                Layout::vertical([Constraint::Length(height), Constraint::Fill(1)]).areas(area);
            detail.draw(frame, below, 0);
            area = above;
        }
        let mut block = panel(&self.title);
        if self.height() > area.height {
            let position = selected.map_or(area.height.saturating_sub(3).into(), |row| row + 1);
            block = block
                .title_bottom(Line::from(format!(" {position} of {} ", self.rows.len())).right_aligned());
        }
        let (titles, constraints): (Vec<_>, Vec<_>) = self.columns.into_iter().unzip();
        let cells = Layout::horizontal(constraints).spacing(1).split(block.inner(area));
        let widths = || cells.iter().map(|cell| cell.width);
        let row = |row: Vec<Span<'static>>| {
            let cell =
                |((span, width), title): ((_, u16), &String)| match KEY_COLUMNS.contains(&title.as_str()) {
                    true => fit_middle(span, width.into()),
                    false => fit(span, width.into()),
                };
            Row::new(row.into_iter().zip(widths()).zip(&titles).map(cell))
        };
        let table = Table::new(self.rows.into_iter().map(row), widths())
            .header(row(titles.iter().map(text).collect()).bold())
            .row_highlight_style(Style::new().fg(Color::Cyan).not_dim().reversed())
            .block(block);
        frame.render_stateful_widget(table, area, &mut TableState::new().with_selected(selected));
    }
}

/// Marks a cell that is cut.
fn fit(mut span: Span<'static>, width: usize) -> Span<'static> {
    if span.width() > width {
        span.content = span.content.chars().take(width).collect();
        while span.width() >= width.max(1) {
            span.content.to_mut().pop();
        }
        span.content.to_mut().push('…');
    }
    span
}

/// Replaces the middle of a text that is too wide. A character can take two columns.
fn fit_middle(span: Span<'static>, width: usize) -> Span<'static> {
    if span.width() <= width {
        return span;
    }
    let mut shorter =
        (1..=width).rev().map(|limit| Span::styled(clip_middle(&span.content, limit), span.style));
    shorter.find(|candidate| candidate.width() <= width).unwrap_or_default()
}
