//! What a node tells a peer about itself while somebody watches that peer.

use std::collections::BTreeMap;

use numax_introspect::views::Finding;
use numax_replica::Replica;
use serde::{Deserialize, Serialize};

use crate::history::History;

/// Later versions may add fields.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Report {
    pub version: String,
    pub started_ms: u64,
    pub ops_per_s: f64,
    /// The number of applied batches, by writing node.
    pub vector: BTreeMap<String, u64>,
    /// The round-trip time in microseconds, by linked peer.
    pub links: BTreeMap<String, Option<u64>>,
    /// The lag in milliseconds and in batches, by peer.
    pub lags: BTreeMap<String, (u64, u64)>,
    pub findings: Vec<Finding>,
}

impl Report {
    /// The part that does not depend on a cluster.
    pub(crate) fn local(replica: Option<&Replica>, history: &History) -> Self {
        let mut vector = BTreeMap::<_, u64>::new();
        for (origin, batches) in replica.map(Replica::vector).unwrap_or_default().iter() {
            let total = vector.entry(origin.node).or_default();
            *total = total.saturating_add(batches);
        }
        Self {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            started_ms: history.started_ms,
            ops_per_s: history.last(1).first().map_or(0.0, |sample| sample.local_ops_per_s),
            vector: vector.into_iter().map(|(node, batches)| (node.to_string(), batches)).collect(),
            ..Self::default()
        }
    }
}
