//! The nodes of a cluster, their links and their progress.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ModuleVersion, Severity};
use crate::build_info::describe;
use crate::format;

/// Lag is measured once a second, so a shorter one is normal under load.
const BEHIND_MS: u64 = 3_000;

/// The cluster as one node sees it.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ClusterFacts {
    /// All members, including this node and those that are down. Nodes with a problem come first, then by name.
    pub nodes: Vec<ClusterNode>,
    /// The links of this node and of the nodes that report to it. Each pair appears once.
    pub links: Vec<LinkFacts>,
}

/// One node. A node that has no link with this one reports nothing about itself.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ClusterNode {
    /// The node id.
    pub id: String,
    /// The node name, or the start of its id.
    pub name: String,
    /// Whether this is the node that was asked.
    pub is_self: bool,
    /// `alive`, `suspect`, `dead` or `left`.
    pub state: String,
    /// The cluster address, or empty.
    pub address: String,
    /// `quic` or `tcp`, if the node has a link with this one.
    pub transport: Option<String>,
    /// The round-trip time from this node, in microseconds.
    pub rtt_us: Option<u64>,
    /// The numax version, if reported.
    pub version: Option<String>,
    /// The first 8 digits of the commit of its numax, or `unknown`, if reported.
    pub commit: Option<String>,
    /// The date of that commit as `YYYY-MM-DD`, if reported.
    pub commit_date: Option<String>,
    /// The start time in Unix milliseconds, if reported.
    pub started_ms: Option<u64>,
    /// Operations written on that node per second, if reported.
    pub ops_per_s: Option<f64>,
    /// The number of batches that the node has not confirmed, if measured.
    pub lacks: Option<u64>,
    /// The age of the oldest such batch, in milliseconds.
    pub lag_ms: Option<u64>,
    /// The version vector, if reported: the number of applied batches by the id of the node that wrote them.
    pub vector: Option<BTreeMap<String, u64>>,
    /// How far the node's clock is ahead of this node's, in milliseconds, if reported. Negative if it is behind.
    pub clock_offset_ms: Option<i64>,
    /// The SHA-256 of each running module's component by module name, if reported.
    pub modules: Option<BTreeMap<String, String>>,
    /// The version and state of each module by module name, if reported.
    pub versions: Option<BTreeMap<String, ModuleVersion>>,
    /// Why the node cannot store the writes of its peers, if it reports that.
    pub storage_trouble: Option<String>,
    /// How much the node has of each release that the asked node is sending. Absent if there is none, or without a report.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub transfers: Vec<TransferProgress>,
}

/// How much a node has received of the files of a release.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TransferProgress {
    /// The id of the release.
    pub release: String,
    /// The bytes that the node has.
    pub received_bytes: u64,
    /// The bytes that are sent to each node.
    pub total_bytes: u64,
}

/// A current or former member. A deployment counts it unless it is revoked.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct KnownMember {
    /// The node id.
    pub id: String,
    /// The node name, or the start of its id.
    pub name: String,
    /// Whether it is revoked or retired.
    pub revoked: bool,
}

/// A connection between two nodes.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct LinkFacts {
    /// The id of the node that reported the link.
    pub from: String,
    /// The id of the other node.
    pub to: String,
    /// The round-trip time in microseconds, if measured.
    pub rtt_us: Option<u64>,
}

impl ClusterFacts {
    /// The name of a node, or the start of its id if it is not a member.
    pub fn name_of<'a>(&'a self, id: &'a str) -> &'a str {
        self.nodes.iter().find(|node| node.id == id).map_or(id.get(..8).unwrap_or(id), |node| &node.name)
    }

    /// The id of each node that has written, with the most batches that any node has of it. Live members come first, then
    /// dead ones, then former members, each ordered by name.
    pub fn writers(&self) -> Vec<(&str, u64)> {
        let mut most = BTreeMap::<&str, u64>::new();
        for (writer, batches) in self.nodes.iter().flat_map(|node| node.vector.iter().flatten()) {
            let entry = most.entry(writer).or_default();
            *entry = (*entry).max(*batches);
        }
        let mut writers = Vec::from_iter(most);
        writers.sort_by_cached_key(|(id, _)| {
            let rank = match self.nodes.iter().find(|node| node.id == *id).map(|node| node.state.as_str()) {
                Some("dead") => 1,
                Some("left") => 2,
                Some(_) => 0,
                None => 3,
            };
            (rank, self.name_of(id))
        });
        writers
    }
}

impl ClusterNode {
    /// The numax version with its commit and date, as far as the node reports them.
    pub fn build(&self) -> Option<String> {
        Some(describe(self.version.as_deref()?, self.commit.as_deref(), self.commit_date.as_deref()))
    }

    /// Whether the node lags by more than replication normally takes.
    pub fn is_behind(&self) -> bool {
        self.lag_ms.is_some_and(|lag| lag >= BEHIND_MS)
    }

    /// The time since the node started, if reported. It is right even if the node's clock is wrong.
    pub fn uptime(&self) -> Option<String> {
        let offset = self.clock_offset_ms.unwrap_or(0);
        Some(format::ago(self.started_ms?.saturating_add_signed(offset.saturating_neg())))
    }

    /// How much attention the node needs.
    pub fn severity(&self) -> Severity {
        match self.state.as_str() {
            "dead" => Severity::Error,
            "alive" if !self.is_behind() => Severity::Ok,
            _ => Severity::Warning,
        }
    }

    /// `in sync`, `lacks 312 batches, 4 s` or `unknown`.
    pub fn progress(&self) -> String {
        match self.lacks.zip(self.lag_ms) {
            Some((lacks, lag)) if self.is_behind() => {
                format!("lacks {}, {}", format::counted(lacks, "batch", "batches"), format::span(lag))
            }
            Some(_) if self.vector.is_some() => "in sync".to_owned(),
            _ => "unknown".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_clock_does_not_change_the_uptime() {
        // By its own clock, which is 2 h ahead, the node started 3.5 h ago.
        let started_ms = Some(format::now_ms() - 90 * 60_000);
        let node = ClusterNode { started_ms, clock_offset_ms: Some(120 * 60_000), ..ClusterNode::default() };
        assert_eq!(node.uptime().as_deref(), Some("3 h"));
    }

    #[test]
    fn live_writers_come_before_former_ones() {
        let vector = Some(["0", "a", "b", "y", "z"].map(|id| (id.to_owned(), 1)).into());
        let template = ClusterNode { vector, ..ClusterNode::default() };
        let node = |(id, state): (&str, &str)| ClusterNode {
            id: id.into(),
            name: id.into(),
            state: state.into(),
            ..template.clone()
        };
        let nodes = [("a", "left"), ("b", "dead"), ("z", "alive"), ("y", "suspect")].map(node).into();
        let cluster = ClusterFacts { nodes, links: Vec::new() };
        assert_eq!(
            Vec::from_iter(cluster.writers().into_iter().map(|(id, _)| id)),
            ["y", "z", "b", "a", "0"]
        );
    }
}
