//! What a node tells a peer about itself while somebody watches that peer, and when that peer measures its clock.

use std::collections::BTreeMap;
use std::time::Duration;

use numax_api_types::Build;
use numax_api_types::format::now_ms;
use numax_api_types::views::{Finding, ModuleVersion};
use numax_replica::{Health, Replica, Trouble};
use serde::{Deserialize, Serialize};

use crate::throughput::Throughput;

/// Later versions may add fields.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The version of numax.
    pub version: String,
    /// The commit of its build.
    pub commit: Option<String>,
    /// The date of that commit.
    pub commit_date: Option<String>,
    /// When the node started, in Unix milliseconds.
    pub started_ms: u64,
    /// Its own operations per second, in the latest sample.
    pub ops_per_s: f64,
    /// The number of applied batches, by writing node.
    pub vector: BTreeMap<String, u64>,
    /// The round-trip time in microseconds, by linked peer.
    pub links: BTreeMap<String, Option<u64>>,
    /// The lag in milliseconds and in batches, by peer.
    pub lags: BTreeMap<String, (u64, u64)>,
    /// The rows that it has found to differ.
    pub findings: Vec<Finding>,
    /// Why the node cannot store batches.
    pub storage_trouble: Option<String>,
    /// The node's wall clock when it made the report, in Unix milliseconds.
    pub clock_ms: Option<i64>,
    /// The SHA-256 of each running module's component, by module name.
    pub modules: Option<BTreeMap<String, String>>,
    /// The version and state of each module, by module name.
    pub versions: Option<BTreeMap<String, ModuleVersion>>,
    /// The node can undo nothing before this time, in Unix milliseconds. It is 0 until the node has notes of undos to clean up.
    pub history_start_ms: Option<u64>,
    /// Whether the node has no voter list. Nodes of 0.2.2 do not send it.
    pub lacks_voters: bool,
    /// How far that clock is ahead of this node's. The receiver computes it.
    #[serde(skip)]
    pub clock_offset_ms: Option<i64>,
}

impl Report {
    /// The part that does not depend on a cluster.
    pub fn local(replica: Option<&Replica>, throughput: &Throughput) -> Self {
        let mut vector = BTreeMap::<_, u64>::new();
        for (origin, batches) in replica.map(Replica::vector).unwrap_or_default().iter() {
            let total = vector.entry(origin.node).or_default();
            *total = total.saturating_add(batches);
        }
        Self {
            version: Build::current().version.to_owned(),
            commit: Some(Build::current().commit.to_owned()),
            commit_date: Build::current().commit_date.map(str::to_owned),
            started_ms: throughput.started_ms,
            ops_per_s: throughput.last(1).first().map_or(0.0, |sample| sample.local_ops_per_s),
            vector: vector.into_iter().map(|(node, batches)| (node.to_string(), batches)).collect(),
            clock_ms: i64::try_from(now_ms()).ok(),
            clock_offset_ms: Some(0),
            storage_trouble: replica.and_then(storage_trouble),
            ..Self::default()
        }
    }

    /// Adds the node's modules.
    pub fn with_modules(self, versions: BTreeMap<String, ModuleVersion>) -> Self {
        let running = versions.iter().filter(|(_, it)| matches!(it.state.as_str(), "running" | "restarting"));
        let hashes = running.filter_map(|(name, version)| Some((name.clone(), version.sha256.clone()?)));
        Self { modules: Some(hashes.collect()), versions: Some(versions), ..self }
    }

    /// Compares the peer's clock with this node's in the middle of the request, which took `round_trip`.
    pub(crate) fn measure_clock(&mut self, now_ms: u64, round_trip: Duration) {
        let own_ms = now_ms.saturating_sub(round_trip.as_millis() as u64 / 2);
        self.clock_offset_ms = self.clock_ms.map(|theirs| theirs.saturating_sub_unsigned(own_ms));
    }
}

fn storage_trouble(replica: &Replica) -> Option<String> {
    match (replica.health(), replica.trouble()) {
        (Health::ReadOnly(reason), _) => Some(format!("its log has failed: {reason}")),
        (_, Some(Trouble::DiskFull)) => Some("its disk is nearly full".to_owned()),
        (_, Some(Trouble::EngineBlocksWrites)) => Some("its storage engine is failing".to_owned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn received(json: &str) -> Report {
        let mut report: Report = serde_json::from_str(json).unwrap();
        report.measure_clock(100_000, Duration::from_secs(2));
        report
    }

    #[test]
    fn a_clock_is_compared_in_the_middle_of_the_request() {
        assert_eq!(received(r#"{"clock_ms":99000}"#).clock_offset_ms, Some(0));
        assert_eq!(received(r#"{"clock_ms":9000}"#).clock_offset_ms, Some(-90_000));
    }
}
