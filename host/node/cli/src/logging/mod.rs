//! Logs: to stderr, for people or as one JSON object a line.

mod backlog;
#[cfg(feature = "console")]
mod console;
mod recent;
mod trace_id;

use std::io::Write;
use std::sync::OnceLock;

use numax_node::config::{LogFormat, LogLevel, NodeConfig};
use tokio::sync::watch;
use tracing::Level;
use tracing_subscriber::filter::{LevelFilter, Targets};
#[cfg(not(feature = "console"))]
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry, reload};

use crate::exit::coloured;
use backlog::Stderr;
pub(crate) use recent::RecentLayer;
use trace_id::WithTraceId;

/// By which the level of the process's one log changes.
static FILTER: OnceLock<reload::Handle<Targets, Registry>> = OnceLock::new();

/// Starts logging.
pub(crate) fn start(level: LogLevel, format: LogFormat) {
    let (filter, handle) = reload::Layer::new(filter(level));
    FILTER.get_or_init(|| handle);
    let layer = tracing_subscriber::fmt::layer().with_writer(WithTraceId(Stderr::IMPORTANT, format));
    let output = RecentLayer.and_then(match format {
        LogFormat::Text => layer.with_ansi(coloured()).with_target(false).boxed(),
        LogFormat::Json => layer.json().flatten_event(true).boxed(),
    });
    #[cfg(not(feature = "console"))]
    let registry = tracing_subscriber::registry().with(filter).with(output);
    #[cfg(feature = "console")]
    let registry = console::subscriber(filter, output);
    // A second call, in tests, leaves the first in place.
    let _ = registry.try_init();
}

/// Starts exporting traces, if the `OTEL_*` variables ask for it.
pub(crate) fn start_traces(config: &NodeConfig) {
    // A platform may set these variables for all of its programs, so a bad value does not stop the node.
    if let Err(error) = numax_traces::start(config.node_name.value.as_deref()) {
        tracing::warn!("tracing is off: {error}");
    }
}

/// Exports the last spans and lets the log's reader catch up, before the process ends.
pub(crate) fn end() {
    numax_traces::stop();
    // It cannot fail.
    let _ = { Stderr::IMPORTANT }.flush();
}

/// Our own crates and the guests log at `level`; the libraries below them warn.
pub(crate) fn filter(level: LogLevel) -> Targets {
    let ours = match level {
        LogLevel::Error => Level::ERROR,
        LogLevel::Warn => Level::WARN,
        LogLevel::Info => Level::INFO,
        LogLevel::Debug => Level::DEBUG,
        LogLevel::Trace => Level::TRACE,
    };
    let theirs = if level == LogLevel::Error { LevelFilter::ERROR } else { LevelFilter::WARN };
    // Any client can make h2 warn as often as it likes, and any guest the crates whose names begin with `wasmtime_wasi`.
    Targets::new()
        .with_default(theirs)
        .with_target("h2", Level::ERROR)
        .with_target("wasmtime_wasi", Level::ERROR)
        // It dumps every packet that a firewall rejects. The node reports the unreachable peer itself.
        .with_target("quinn_udp", Level::ERROR)
        // These crates log every failed export. The crate `numax-traces` reports an outage once.
        .with_target("opentelemetry", LevelFilter::OFF)
        .with_target("numax", ours)
        .with_target("guest", ours)
        // `http.access_log` alone decides whether these events exist.
        .with_target("access", Level::INFO)
}

/// Logs at the level that is in force on a node, for as long as that lives.
pub(crate) async fn follow(mut settings: watch::Receiver<NodeConfig>) {
    while settings.changed().await.is_ok()
        && let Some(handle) = FILTER.get()
    {
        let level = settings.borrow_and_update().log_level.value;
        if handle.reload(filter(level)).is_ok() {
            tracing::debug!(%level, "changed the log level");
        }
    }
}

/// Says something that scripts wait for, such as an address: a line of its own, and as a record
/// of the log when that is JSON.
pub(crate) fn announce(format: LogFormat, text: &str) {
    let line = match format {
        LogFormat::Text => format!("{text}\n"),
        LogFormat::Json => {
            format!("{}\n", serde_json::json!({ "level": "INFO", "message": text, "target": "numax" }))
        }
    };
    // It cannot fail.
    let _ = { Stderr::IMPORTANT }.write_all(line.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_that_clients_and_guests_can_cause_at_will_are_left_out() {
        let warns = |target| filter(LogLevel::Info).would_enable(target, &Level::WARN);
        let targets =
            ["h2::proto", "wasmtime_wasi::p1", "wasmtime_wasi_http::p2::error", "wasmtime::runtime"];
        assert_eq!(targets.map(warns), [false, false, false, true]);
        assert!(!warns("quinn_udp"));
    }
}
