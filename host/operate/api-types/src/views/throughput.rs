//! Throughput and latency over time.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The interval between two samples.
pub const SAMPLE_SECONDS: u64 = 5;

/// What a node did during five seconds.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
pub struct Sample {
    /// The end of the interval, in Unix milliseconds.
    pub time_ms: u64,
    /// Operations written on this node, per second.
    pub local_ops_per_s: f64,
    /// Operations applied from peers, per second.
    pub remote_ops_per_s: f64,
    /// HTTP responses per second.
    pub requests_per_s: f64,
    /// HTTP responses with a 5xx status, per second.
    pub errors_per_s: f64,
    /// The time until a local batch is in the log. Null if there was none.
    pub commit: Option<Percentiles>,
    /// The time from a commit on another node until it is applied here, by the two nodes' clocks.
    pub replication: Option<Percentiles>,
    /// The time until the headers of an HTTP response.
    pub http: Option<Percentiles>,
}

/// Latencies in microseconds, interpolated within buckets that double from 66 µs to 8.6 s.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Percentiles {
    /// The median.
    pub p50_us: u64,
    /// The 95th percentile.
    pub p95_us: u64,
    /// The 99th percentile.
    pub p99_us: u64,
}

impl Sample {
    /// Local and remote operations per second.
    pub fn ops_per_s(&self) -> f64 {
        self.local_ops_per_s + self.remote_ops_per_s
    }

    /// The share of responses with a 5xx status, from 0 to 1.
    pub fn error_rate(&self) -> f64 {
        if self.requests_per_s > 0.0 { self.errors_per_s / self.requests_per_s } else { 0.0 }
    }
}
