//! OpenTelemetry traces, exported with OTLP over HTTP.
//!
//! The program calls [`start`] once. A request begins with [`Span::server`], and is polled in that span's context. Code below it
//! calls [`Span::child`], and needs no parameter for that.
//!
//! While tracing is off, starting a span costs one relaxed load. A request that is not sampled only gets ids, for its log lines
//! and outbound requests. A sampled span goes to a bounded queue, so a request never waits for the collector.

#![cfg_attr(
    not(feature = "export"),
    allow(dead_code, reason = "only the exporter reads settings and records")
)]

mod context;
#[cfg_attr(not(feature = "export"), path = "no_exporter.rs")]
mod exporter;
#[doc(hidden)]
pub mod fuzz;
mod headers;
mod record;
mod settings;
mod span;

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

pub use context::{Scope, Scoped, SpanRef, TraceId, current_span, current_trace};
pub use settings::StartError;
pub use span::Span;

static IS_ON: AtomicBool = AtomicBool::new(false);

/// Whether this process records traces.
#[inline]
#[must_use]
pub fn is_on() -> bool {
    cfg!(feature = "export") && IS_ON.load(Relaxed)
}

/// Turns tracing on if the `OTEL_*` environment variables ask for it. `node` is this node's name. Call it outside an async runtime.
///
/// # Errors
/// A variable has a value that numax does not support. Tracing then stays off.
pub fn start(node: Option<&str>) -> Result<(), StartError> {
    let variables = |name: &str| Some(std::env::var_os(name)?.to_string_lossy().into_owned());
    IS_ON.store(exporter::start(&variables, node)?, Relaxed);
    Ok(())
}

/// Turns tracing off and exports the queued spans. It waits at most two seconds for the collector.
pub fn stop() {
    if IS_ON.swap(false, Relaxed) {
        exporter::stop();
    }
}
