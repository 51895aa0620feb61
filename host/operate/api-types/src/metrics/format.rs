//! Prometheus' text format. Client libraries would append `_total` to the released counter `numax_module_cpu_ms`.

use std::fmt::{Display, Write};
use std::time::Duration;

use numax_metrics::Histogram;

/// Label names with their values.
type Labels<'a> = [(&'a str, &'a str)];

/// A page of metrics. Samples belong to the metric that was declared last.
#[derive(Default)]
pub(super) struct Page {
    pub(super) text: String,
    name: &'static str,
}

impl Page {
    pub(super) fn gauge(&mut self, name: &'static str, help: &str) -> &mut Self {
        self.declare(name, "gauge", help)
    }

    pub(super) fn counter(&mut self, name: &'static str, help: &str) -> &mut Self {
        self.declare(name, "counter", help)
    }

    pub(super) fn histogram(&mut self, name: &'static str, help: &str) -> &mut Self {
        self.declare(name, "histogram", help)
    }

    fn declare(&mut self, name: &'static str, kind: &str, help: &str) -> &mut Self {
        let _ = writeln!(self.text, "# HELP {name} {help}\n# TYPE {name} {kind}");
        self.name = name;
        self
    }

    /// Writes a sample without labels.
    pub(super) fn value(&mut self, value: impl Display) {
        self.sample(&[], value);
    }

    /// Writes a sample without labels, if its value is known.
    pub(super) fn optional(&mut self, value: Option<impl Display>) {
        if let Some(value) = value {
            self.value(value);
        }
    }

    /// Writes a sample for each value of one label.
    pub(super) fn by(
        &mut self,
        label: &str,
        samples: impl IntoIterator<Item = (impl AsRef<str>, impl Display)>,
    ) {
        for (name, value) in samples {
            self.sample(&[(label, name.as_ref())], value);
        }
    }

    pub(super) fn sample(&mut self, labels: &Labels, value: impl Display) {
        self.line("", labels, value);
    }

    /// Writes the samples of a histogram, with durations in multiples of `unit`.
    pub(super) fn buckets(&mut self, labels: &Labels, histogram: &Histogram, unit: Duration) {
        let bounded =
            histogram.cumulative().map(|(bound, count)| (bound.div_duration_f64(unit).to_string(), count));
        for (bound, count) in bounded.chain([("+Inf".to_owned(), histogram.count())]) {
            self.line("_bucket", &[labels, &[("le", &bound)]].concat(), count);
        }
        self.line("_sum", labels, histogram.sum().div_duration_f64(unit));
        self.line("_count", labels, histogram.count());
    }

    fn line(&mut self, suffix: &str, labels: &Labels, value: impl Display) {
        self.text.extend([self.name, suffix]);
        for (index, (name, value)) in labels.iter().enumerate() {
            self.text.extend([if index == 0 { "{" } else { "," }, name, "=\""]);
            for character in value.chars() {
                match character {
                    '\\' | '"' | '\n' => self.text.extend(character.escape_default()),
                    _ => self.text.push(character),
                }
            }
            self.text.push('"');
        }
        let _ = writeln!(self.text, "{} {value}", if labels.is_empty() { "" } else { "}" });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_value_cannot_end_its_line() {
        let mut page = Page::default();
        page.gauge("up", "Help.").by("module", [("ü\"\\\n", 0)]);
        assert_eq!(page.text.lines().last(), Some(r#"up{module="ü\"\\\n"} 0"#));
    }

    #[test]
    fn a_histogram_is_written_in_its_unit() {
        let mut page = Page::default();
        let histogram = Histogram::default();
        histogram.record_many(Duration::from_micros(100), 5);
        page.histogram("t", "Help.").buckets(&[], &histogram, Duration::from_millis(1));
        assert!(page.text.contains("t_bucket{le=\"0.065536\"} 0\nt_bucket{le=\"0.131072\"} 5\n"));
        assert!(page.text.ends_with("t_bucket{le=\"+Inf\"} 5\nt_sum 0.5\nt_count 5\n"));
    }
}
