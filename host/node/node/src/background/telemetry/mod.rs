//! Opt-in telemetry. Unless it is enabled, no task runs and nothing is sampled or sent.

mod mean;

use std::sync::Arc;
use std::time::Duration;

use hyper::Request;
use hyper::header::{CONTENT_TYPE, HOST};
use numax_api_types::{RuntimeIntrospection, TelemetryReport};
use numax_config::{ConfigError, NodeConfig, Source};
use numax_http::endpoint::{Endpoint, Error};
use tokio::time::{Instant, sleep};

pub(crate) use mean::Mean;

const TIMEOUT: Duration = Duration::from_secs(10);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(60);
const MIN_REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The settings of enabled telemetry.
#[derive(Debug)]
pub struct Telemetry {
    endpoint: Endpoint,
    interval: Duration,
}

impl Telemetry {
    /// Checks the `[telemetry]` settings. Returns `None` if telemetry is off.
    ///
    /// # Errors
    /// Telemetry is on, and the endpoint or the interval is missing or invalid.
    pub fn from_config(config: &NodeConfig) -> Result<Option<Self>, ConfigError> {
        let NodeConfig {
            telemetry_enabled: enabled,
            telemetry_endpoint: url,
            telemetry_interval: interval,
            ..
        } = config;
        if !enabled.value {
            return Ok(None);
        }
        let invalid = |source: &Source, wrong: &str| ConfigError::Value {
            origin: source.to_string(),
            wrong: wrong.to_owned(),
        };
        let Some(text) = &url.value else {
            let wrong =
                "telemetry has no built-in endpoint; set [telemetry] endpoint to your collector's URL";
            return Err(invalid(&enabled.source, wrong));
        };
        let Some(endpoint) = Endpoint::parse(text) else {
            let wrong = "expected a URL without a user or password, such as https://HOST/reports";
            return Err(invalid(&url.source, wrong));
        };
        if interval.value < MIN_REPORT_INTERVAL {
            return Err(invalid(&interval.source, "the telemetry interval must be at least 1s"));
        }
        Ok(Some(Self { endpoint, interval: interval.value }))
    }

    async fn post(&self, report: &TelemetryReport) -> Result<(), Error> {
        let request = Request::post(self.endpoint.target())
            .header(HOST, self.endpoint.authority())
            .header(CONTENT_TYPE, "application/json")
            .body(serde_json::to_string(report)?)?;
        let sent = tokio::time::timeout(TIMEOUT, self.endpoint.send(request)).await;
        match sent.map_err(|_| format!("no response within {TIMEOUT:?}"))?? {
            (status, _) if status.is_success() => Ok(()),
            (status, _) => Err(format!("the response was {status}").into()),
        }
    }

    /// Samples the peer count, and sends a report at the end of each interval. Never returns.
    pub(crate) async fn run(self, node: impl RuntimeIntrospection, peers: Arc<Mean>) {
        let endpoint = self.endpoint.authority();
        tracing::info!(endpoint, "telemetry is on; `numax telemetry show` prints the report");
        loop {
            let start = Instant::now();
            while let Some(left) = self.interval.checked_sub(start.elapsed()) {
                sleep(left.min(SAMPLE_INTERVAL)).await;
                peers.add(connected_peers(&node));
            }
            if let Err(error) = self.post(&report(&node, &peers)).await {
                tracing::warn!(endpoint, %error, "the telemetry report was not delivered; check the collector");
            }
        }
    }
}

/// The report as it would be sent now. Before the first sample, it has the current peer count.
pub(crate) fn report(node: &impl RuntimeIntrospection, peers: &Mean) -> TelemetryReport {
    let mut families = node.meters().store.families;
    families.retain(|_, family| family.local_ops > 0 || family.remote_ops > 0);
    TelemetryReport {
        mean_peers: peers.get().unwrap_or_else(|| connected_peers(node) as f64),
        families: families.into_keys().collect(),
        ..TelemetryReport::default()
    }
}

fn connected_peers(node: &impl RuntimeIntrospection) -> u64 {
    node.members().iter().filter(|member| member.transport.is_some()).count() as u64
}
