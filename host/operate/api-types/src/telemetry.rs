//! The telemetry report. docs/guides/monitoring.md lists its fields; it must never identify a node or its data.

use serde::Serialize;
use utoipa::ToSchema;

/// Everything that a node sends if telemetry is enabled.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct TelemetryReport {
    /// The numax version.
    pub version: &'static str,
    /// The operating system, such as `linux`.
    pub os: &'static str,
    /// The CPU architecture, such as `x86_64`.
    pub arch: &'static str,
    /// The mean number of connected peers since the node started.
    pub mean_peers: f64,
    /// The families in which a value has changed since the node started.
    pub families: Vec<&'static str>,
}

impl Default for TelemetryReport {
    /// The report of this program before it has peers or writes.
    fn default() -> Self {
        Self {
            version: env!("CARGO_PKG_VERSION"),
            os: std::env::consts::OS,
            arch: std::env::consts::ARCH,
            mean_peers: 0.0,
            families: Vec::new(),
        }
    }
}
