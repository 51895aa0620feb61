//! Charts of this node's throughput, errors and latency.

use maud::{Markup, html};
use numax_api_types::RuntimeIntrospection;
use numax_api_types::views::{Percentiles, SAMPLE_SECONDS, Sample};

use crate::chart::{Series, Timeline, Unit};
use crate::location::{Params, View};
use crate::widgets::empty;

const RANGES: [u64; 3] = [5, 15, 60];

const NO_REQUESTS: &str = "Send a request to a module to see this";

fn minutes(params: &Params) -> u64 {
    params.minutes.filter(|minutes| RANGES.contains(minutes)).unwrap_or(RANGES[0])
}

pub(super) fn ranges(params: &Params) -> Markup {
    html! {
        nav.ranges aria-label="Time range" {
            @for range in RANGES {
                a href=(View::Throughput.url(&Params { minutes: Some(range), ..Params::default() }))
                    aria-current=[(range == minutes(params)).then_some("true")] { (range) " min" }
            }
        }
    }
}

pub(super) fn render(node: &dyn RuntimeIntrospection, params: &Params) -> Markup {
    let minutes = minutes(params);
    let samples = node.throughput((minutes * 60 / SAMPLE_SECONDS) as usize);
    if samples.is_empty() {
        return empty(
            "No samples yet",
            "The node takes a sample every five seconds and keeps an hour of them.",
            None,
        );
    }
    let timeline = Timeline { samples: &samples, minutes };
    let operations = [
        Series { name: "written here", class: "first", read: &|sample| Some(sample.local_ops_per_s) },
        Series { name: "from peers", class: "second", read: &|sample| Some(sample.remote_ops_per_s) },
    ];
    let requests =
        Series { name: "all modules", class: "first", read: &|sample| Some(sample.requests_per_s) };
    let errors = Series {
        name: "5xx responses",
        class: "error",
        read: &|sample| (sample.requests_per_s > 0.0).then(|| 100.0 * sample.error_rate()),
    };
    html! {
        div.charts {
            (timeline.chart("Operations", Unit::PerSecond, &operations, ""))
            (latency(&timeline, "Commit latency", |sample| sample.commit, "Write on this node to see this"))
            (latency(&timeline, "Replication delay", |sample| sample.replication, "Write on another node to see this"))
            (timeline.chart("HTTP requests", Unit::PerSecond, &[requests], ""))
            (latency(&timeline, "HTTP latency", |sample| sample.http, NO_REQUESTS))
            (timeline.chart("HTTP error rate", Unit::Percent, &[errors], NO_REQUESTS))
        }
    }
}

fn latency(
    timeline: &Timeline,
    title: &str,
    read: fn(&Sample) -> Option<Percentiles>,
    if_empty: &str,
) -> Markup {
    let series = [
        Series { name: "p50", class: "first", read: &|sample| Some(read(sample)?.p50_us as f64 / 1000.0) },
        Series { name: "p95", class: "second", read: &|sample| Some(read(sample)?.p95_us as f64 / 1000.0) },
        Series { name: "p99", class: "third", read: &|sample| Some(read(sample)?.p99_us as f64 / 1000.0) },
    ];
    timeline.chart(title, Unit::Milliseconds, &series, if_empty)
}
