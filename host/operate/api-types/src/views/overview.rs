//! The state of a node and its cluster in one line.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ClusterFacts, Convergence, Sample};
use crate::format::{counted, now_ms};
use crate::{NodeFacts, NodeState, Trouble};

/// A healed divergence stays in the summary for this long.
const HEALED_MS: u64 = 3_600_000;

/// How much attention something needs, most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the usual names")]
pub enum Severity {
    Error,
    Warning,
    Ok,
}

impl Severity {
    /// A symbol, so that no state depends on colour alone.
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Error => "✖",
            Self::Warning => "◐",
            Self::Ok => "●",
        }
    }
}

/// The header of every view.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Overview {
    /// The node name.
    pub name: String,
    /// The severity of the summary.
    pub severity: Severity,
    /// The most urgent fact, such as `1 value differs`, `shop-3 is dead` or `in sync`.
    pub summary: String,
    /// The number of members, including this node and those that are down.
    pub nodes: u64,
    /// How many of them are alive.
    pub alive: u64,
    /// Local and remote operations per second.
    pub ops_per_s: f64,
    /// Problems that need an operator's attention.
    pub problems: Vec<Trouble>,
    /// The node's copies, last snapshot, certificate expiry and last takeover of locks, in words.
    #[serde(default)]
    pub safeguards: Vec<String>,
}

impl Overview {
    /// Summarises the other facts.
    pub fn new(
        node: NodeFacts,
        cluster: &ClusterFacts,
        convergence: &Convergence,
        latest: Option<&Sample>,
    ) -> Self {
        let (severity, summary) = summarise(&node, cluster, convergence);
        let members = || cluster.nodes.iter();
        let safeguards = node.safeguards();
        let mut problems = node.troubles;
        problems.extend(members().filter(|member| member.state == "alive" && member.is_behind()).map(
            |member| Trouble {
                what: format!("{} {}", member.name, member.progress()),
                next: "if the lag keeps growing, check that node's load, disk and network".to_owned(),
            },
        ));
        Self {
            name: members().find(|member| member.is_self).map(|own| own.name.clone()).unwrap_or_default(),
            severity,
            summary,
            nodes: members().count() as u64,
            alive: members().filter(|member| member.state == "alive").count() as u64,
            ops_per_s: latest.map_or(0.0, Sample::ops_per_s),
            problems,
            safeguards,
        }
    }

    /// `3 nodes` or `2 of 3 nodes`.
    pub fn node_count(&self) -> String {
        let all = counted(self.nodes, "node", "nodes");
        if self.alive == self.nodes { all } else { format!("{} of {all}", self.alive) }
    }
}

fn summarise(node: &NodeFacts, cluster: &ClusterFacts, convergence: &Convergence) -> (Severity, String) {
    if convergence.differing_values() > 0 {
        return convergence.headline();
    }
    match node.state {
        NodeState::Ready => {}
        NodeState::Starting | NodeState::CatchingUp | NodeState::Stopping => {
            return (Severity::Warning, node.state.to_string());
        }
        _ => return (Severity::Error, node.state.to_string()),
    }
    let members = || cluster.nodes.iter();
    if let Some(worst) = members().find(|member| member.severity() != Severity::Ok) {
        let state = match worst.state.as_str() {
            "alive" => "behind",
            "left" => "stopped",
            other => other,
        };
        return (worst.severity(), format!("{} is {state}", worst.name));
    }
    if !node.troubles.is_empty() {
        return (Severity::Warning, counted(node.troubles.len() as u64, "problem", "problems"));
    }
    let mut healed = convergence.findings.iter().filter_map(|finding| finding.healed_ms);
    if healed.any(|at| now_ms().saturating_sub(at) < HEALED_MS) {
        return convergence.headline();
    }
    let is_measured = members().any(|member| !member.is_self && member.lag_ms.is_some());
    (Severity::Ok, if is_measured { "in sync" } else { "ready" }.to_owned())
}
