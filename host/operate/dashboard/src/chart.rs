//! Line charts in SVG. Labels are placed in percent and only the lines are stretched, so text keeps its size at any width.

use maud::{Markup, html};
use numax_api_types::format::{count, latency, percent, rate};
use numax_api_types::views::Sample;

use crate::widgets::or_dash;

/// The width and the height of the lines' coordinate system.
const SIZE: f64 = 1000.0;

/// With more samples than this, a point is the highest of several.
const MAX_POINTS: usize = 180;

const TIME_STEPS: u64 = 5;

#[derive(Clone, Copy)]
pub(crate) enum Unit {
    PerSecond,
    Milliseconds,
    Percent,
}

impl Unit {
    fn value(self, value: f64) -> String {
        match self {
            Self::PerSecond => format!("{}/s", rate(value)),
            Self::Milliseconds => latency((value * 1000.0).round() as u64),
            Self::Percent => percent(value / 100.0),
        }
    }

    fn tick(self, value: f64) -> String {
        let (value, unit) = match self {
            Self::PerSecond if value >= 10_000.0 => (value / 1000.0, "k/s"),
            Self::PerSecond => (value, "/s"),
            Self::Milliseconds if value >= 1000.0 => (value / 1000.0, " s"),
            Self::Milliseconds => (value, " ms"),
            Self::Percent => (value, "%"),
        };
        if value >= 1000.0 {
            count(value.round() as u64) + unit
        } else {
            format!("{}{unit}", (value * 1e4).round() / 1e4)
        }
    }
}

pub(crate) struct Series<'a> {
    pub name: &'a str,
    /// The CSS class that gives the line its colour and dashes.
    pub class: &'a str,
    pub read: &'a dyn Fn(&Sample) -> Option<f64>,
}

/// The samples of a time range that ends with the last sample.
pub(crate) struct Timeline<'a> {
    pub samples: &'a [Sample],
    pub minutes: u64,
}

impl Timeline<'_> {
    /// A card with a chart, and a legend with the latest values. `if_empty` replaces lines that have no points.
    pub(crate) fn chart(&self, title: &str, unit: Unit, series: &[Series], if_empty: &str) -> Markup {
        let peak =
            series.iter().flat_map(|series| self.samples.iter().filter_map(series.read)).reduce(f64::max);
        let (step, steps) = scale(peak.unwrap_or_default());
        html! {
            article.chart {
                header {
                    h2 { (title) }
                    div.legend {
                        @for series in series {
                            span class=(series.class) {
                                (series.name) " "
                                b { (or_dash(self.samples.last().and_then(series.read).map(|value| unit.value(value)))) }
                            }
                        }
                    }
                }
                svg role="img" aria-label={ (title) ", peak " (unit.value(peak.unwrap_or_default())) } {
                    (self.axes(unit, step, steps))
                    @if peak.is_none() { text.hint x="50%" y="30%" { (if_empty) } }
                    svg viewBox={ "0 0 " (SIZE) " " (SIZE) } preserveAspectRatio="none" {
                        @for series in series.iter().rev() {
                            path class=(series.class) d=(self.path(series, step * f64::from(steps))) {}
                        }
                    }
                }
            }
        }
    }

    fn axes(&self, unit: Unit, step: f64, steps: u32) -> Markup {
        html! {
            @for index in 0..=steps {
                @let y = format!("{:.1}%", 100.0 - f64::from(100 * index) / f64::from(steps));
                line x2="100%" y1=(y) y2=(y) {}
                text.value x="-8" y=(y) { (unit.tick(step * f64::from(index))) }
            }
            @for index in 0..=TIME_STEPS {
                text x={ (100 - 100 * index / TIME_STEPS) "%" } y="100%" dy="18" {
                    @if index == 0 { "now" } @else { "−" (self.minutes * index / TIME_STEPS) " min" }
                }
            }
        }
    }

    /// The line has a gap where samples have no value. A point between two gaps is drawn as a dot.
    fn path(&self, series: &Series, top: f64) -> String {
        let end = self.samples.last().map_or(0, |sample| sample.time_ms);
        let mut path = String::new();
        let mut is_drawing = false;
        for group in self.samples.chunks(self.samples.len().div_ceil(MAX_POINTS).max(1)) {
            let age = end.saturating_sub(group.last().map_or(end, |sample| sample.time_ms));
            let x = SIZE * (1.0 - age as f64 / (self.minutes * 60_000) as f64);
            let value = group.iter().filter_map(series.read).reduce(f64::max).filter(|_| x >= 0.0);
            if let Some(value) = value {
                let x = x.round() as u32;
                let y = (SIZE * (1.0 - value / top)).round() as u32;
                path += &if is_drawing { format!("L{x} {y}") } else { format!("M{x} {y}h0") };
            }
            is_drawing = value.is_some();
        }
        path
    }
}

/// Returns a round distance between grid lines, and how many of them (at most four) reach the peak.
fn scale(peak: f64) -> (f64, u32) {
    let peak = if peak.is_normal() { peak } else { 1.0 };
    let magnitude = 10_f64.powf((peak / 4.0).log10().floor());
    let factor = [1.0, 2.0, 5.0].into_iter().find(|factor| 4.0 * factor * magnitude >= peak).unwrap_or(10.0);
    (factor * magnitude, (peak / (factor * magnitude)).ceil() as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(minutes: u64, values: &[f64]) -> String {
        let sample = |(index, value): (u64, &f64)| Sample {
            time_ms: index * 5000,
            requests_per_s: *value,
            ..Sample::default()
        };
        let samples = Vec::from_iter((0..).zip(values).map(sample));
        let series = Series {
            name: "",
            class: "",
            read: &|sample| Some(sample.requests_per_s).filter(|value| *value > 0.0),
        };
        Timeline { samples: &samples, minutes }.path(&series, 10.0)
    }

    #[test]
    fn axes_have_round_steps_with_units() {
        assert_eq!([0.0, 4.0, 97.0, 1184.0].map(scale), [(0.5, 2), (1.0, 4), (50.0, 2), (500.0, 3)]);
        assert_eq!([0.1 * 3.0, 1500.0].map(|ms| Unit::Milliseconds.tick(ms)), ["0.3 ms", "1.5 s"]);
    }

    #[test]
    fn a_line_has_gaps_where_nothing_was_measured() {
        assert_eq!(path(5, &[5.0, 10.0, 0.0, 1.0]), "M950 500h0L967 0M1000 900h0");
        assert_eq!(path(5, &[]), "");
    }

    #[test]
    fn an_hour_keeps_a_single_spike() {
        let mut values = [1.0; 720];
        values[301] = 10.0;
        let path = path(60, &values);
        assert!(path.contains(" 0L") && path.len() < 2000, "{path}");
    }
}
