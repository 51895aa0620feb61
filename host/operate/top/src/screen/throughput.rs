//! The view Throughput: six charts of up to an hour.

use numax_api_types::format::{latency, percent, rate, span};
use numax_api_types::views::{Percentiles, SAMPLE_SECONDS, Sample};
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::Color;
use ratatui::text::Line;
use ratatui::widgets::{RenderDirection, Sparkline};

use super::widgets::{Detail, panel};

struct Chart {
    title: &'static str,
    /// The newest sample in words.
    current: String,
    /// Newest first.
    values: Vec<f64>,
    format: fn(f64) -> String,
    colour: Color,
}

pub(super) fn draw(frame: &mut Frame, area: Rect, samples: &[Sample]) {
    let Some(now) = samples.last() else {
        Detail::message("Throughput", "The first sample arrives five seconds after the node starts.")
            .draw(frame, area, 0);
        return;
    };
    let of_rate = |title, current, read: fn(&Sample) -> f64| Chart {
        title,
        current,
        values: samples.iter().rev().map(read).collect(),
        format: rate,
        colour: Color::Green,
    };
    let of_latency = |title, read: fn(&Sample) -> Option<Percentiles>| Chart {
        title,
        current: read(now).map_or("idle".to_owned(), |it| {
            format!("p50 {} p95 {} p99 {}", latency(it.p50_us), latency(it.p95_us), latency(it.p99_us))
        }),
        values: samples.iter().rev().map(|sample| read(sample).map_or(0.0, |it| it.p99_us as f64)).collect(),
        format: |us| format!("p99 {}", latency(us as u64)),
        colour: Color::Magenta,
    };
    let operations =
        format!("{} local, {} from peers", rate(now.local_ops_per_s), rate(now.remote_ops_per_s));
    let errors = format!("{} of responses are 5xx", percent(now.error_rate()));
    let charts = [
        of_rate("Operations/s", operations, Sample::ops_per_s),
        of_latency("Commit latency", |sample| sample.commit),
        of_rate("HTTP requests/s", rate(now.requests_per_s), |sample| sample.requests_per_s),
        of_latency("HTTP latency", |sample| sample.http),
        Chart { format: percent, colour: Color::Red, ..of_rate("Error rate", errors, Sample::error_rate) },
        of_latency("Replication delay", |sample| sample.replication),
    ];
    let rows = Layout::vertical([Constraint::Fill(1); 3]).areas::<3>(area);
    let cells = rows.into_iter().flat_map(|row| Layout::horizontal([Constraint::Fill(1); 2]).areas::<2>(row));
    charts.into_iter().zip(cells).for_each(|(chart, cell)| chart.draw(frame, cell));
}

impl Chart {
    /// A bar shows the highest of the samples that it covers.
    fn draw(self, frame: &mut Frame, area: Rect) {
        let highest = |values: &[f64]| values.iter().copied().fold(0.0, f64::max);
        let peak = highest(&self.values);
        let period = span(self.values.len() as u64 * SAMPLE_SECONDS * 1000);
        let scale = Line::from(format!(" last {period}, peak {} ", (self.format)(peak)));
        let block = panel(self.title).title_bottom(scale.right_aligned());
        let [words, plot] =
            Layout::vertical([Constraint::Length(1), Constraint::Fill(1)]).areas(block.inner(area));
        let per_bar = self.values.len().div_ceil(plot.width.max(1).into());
        let eighths = u64::from(plot.height) * 8;
        let bars = self
            .values
            .chunks(per_bar)
            .map(|values| (highest(values) / peak.max(f64::EPSILON) * eighths as f64).ceil() as u64);
        frame.render_widget(block, area);
        frame.render_widget(self.current, words);
        let sparkline = Sparkline::default().data(bars).max(eighths).direction(RenderDirection::RightToLeft);
        frame.render_widget(sparkline.style(self.colour), plot);
    }
}
