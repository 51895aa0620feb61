//! Which version of each module runs on each node.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ClusterFacts, ClusterNode, Severity};
use crate::Traffic;
use crate::text::short_hash;

/// One module on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ModuleVersion {
    /// The SHA-256 of the component, in hexadecimal. Null until the component is loaded.
    pub sha256: Option<String>,
    /// The id of the upload or release. Null for a module from `numax.toml` or the command line.
    pub version: Option<String>,
    /// The number of the release, if this version came from one.
    pub release: Option<u64>,
    /// `loading`, `starting`, `running`, `restarting`, `failing` or `stopped`. `absent` if the node only knows of a release.
    pub state: String,
    /// Why the module is failing, or why its last reload left the old version running.
    pub trouble: Option<String>,
    /// The traffic since this version took over.
    pub traffic: Traffic,
    /// The calls that failed for lack of a lock, a majority, copies or capacity. It includes earlier versions, so only a rise matters.
    pub unavailable_calls: u64,
    /// A release that the node knows of and does not run.
    pub pending: Option<PendingRelease>,
}

/// A release that a node has not switched to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct PendingRelease {
    /// The number of the release.
    pub release: u64,
    /// One word for the node's progress, such as `fetching` or `compiling`. `failed` if the node cannot run the release.
    pub state: String,
    /// What the node lacks, or why it cannot run the release.
    pub trouble: Option<String>,
}

/// What the dashboard and `numax top` show for the nodes on which a module has the same version and state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionRow<'a> {
    /// The node names.
    pub nodes: Vec<&'a str>,
    /// Such as `release 3 (5f2a81c0d9e4)`, or only the hash. Empty if no version is known.
    pub version: String,
    /// Such as `running`, or `running, release 4 failed`.
    pub state: String,
    /// How much attention the state needs.
    pub severity: Severity,
    /// The cause of a problem. It may quote the guest.
    pub trouble: Option<&'a str>,
}

impl PendingRelease {
    /// Whether the node has tried to run the release and could not.
    pub fn has_failed(&self) -> bool {
        self.state == "failed"
    }
}

impl ModuleVersion {
    fn row<'a>(&'a self, node: &'a str) -> VersionRow<'a> {
        let version = match (self.release, self.sha256.as_deref().map(short_hash)) {
            (Some(release), Some(hash)) => format!("release {release} ({hash})"),
            (Some(release), None) => format!("release {release}"),
            (None, hash) => hash.unwrap_or_default().to_owned(),
        };
        let pending = self.pending.as_ref();
        let state = match pending.map(|pending| format!("release {} {}", pending.release, pending.state)) {
            Some(progress) if self.state == "absent" => progress,
            Some(progress) => format!("{}, {progress}", self.state),
            None => self.state.clone(),
        };
        let trouble = pending.and_then(|pending| pending.trouble.as_deref()).or(self.trouble.as_deref());
        let severity = match self.state.as_str() {
            _ if pending.is_some_and(PendingRelease::has_failed) => Severity::Error,
            "failing" | "restarting" => Severity::Error,
            "running" if pending.is_none() && trouble.is_none() => Severity::Ok,
            _ => Severity::Warning,
        };
        VersionRow { nodes: vec![node], version, state, severity, trouble }
    }
}

impl ClusterNode {
    /// The names of the modules that the node reports.
    pub fn module_names(&self) -> BTreeSet<&str> {
        self.versions.iter().flat_map(|versions| versions.keys()).map(String::as_str).collect()
    }

    /// The version of a module on this node.
    pub fn version_of(&self, module: &str) -> VersionRow<'_> {
        if let Some(version) = self.versions.as_ref().and_then(|versions| versions.get(module)) {
            return version.row(&self.name);
        }
        VersionRow {
            nodes: vec![&self.name],
            version: String::new(),
            state: if self.versions.is_some() { "absent" } else { "unknown" }.to_owned(),
            severity: Severity::Warning,
            trouble: None,
        }
    }
}

impl ClusterFacts {
    /// The names of the modules that any node reports.
    pub fn module_names(&self) -> BTreeSet<&str> {
        self.nodes.iter().flat_map(ClusterNode::module_names).collect()
    }

    /// The versions of a module on each node. Problems come first.
    pub fn versions_of(&self, module: &str) -> Vec<VersionRow<'_>> {
        let mut each: Vec<_> = self.nodes.iter().map(|node| node.version_of(module)).collect();
        each.sort_by(|one, other| (one.severity, &one.nodes).cmp(&(other.severity, &other.nodes)));
        let mut rows = Vec::<VersionRow<'_>>::new();
        for new in each {
            let same = rows.iter_mut().find(|row| {
                row.version == new.version && row.state == new.state && row.trouble == new.trouble
            });
            match same {
                Some(row) => row.nodes.extend(new.nodes),
                None => rows.push(new),
            }
        }
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_nodes_share_a_row_and_problems_come_first() {
        let nodes = serde_json::json!([
            { "name": "a", "versions": { "shop": { "sha256": "22", "release": 2, "state": "running" } } },
            { "name": "b", "versions": { "shop": {
                "sha256": "11", "release": 1, "state": "running",
                "pending": { "release": 2, "state": "failed", "trouble": "no KEY" },
            } } },
            { "name": "c", "versions": { "shop": { "state": "absent", "pending": { "release": 2, "state": "fetching" } } } },
            { "name": "d", "versions": { "shop": { "sha256": "22", "release": 2, "state": "running" } } },
            { "name": "other", "versions": {} },
            { "name": "silent" },
        ]);
        let node = |json: &serde_json::Value| ClusterNode {
            name: json["name"].as_str().unwrap().to_owned(),
            versions: serde_json::from_value(json["versions"].clone()).unwrap(),
            ..ClusterNode::default()
        };
        let cluster =
            ClusterFacts { nodes: nodes.as_array().unwrap().iter().map(node).collect(), links: Vec::new() };
        let rows = cluster.versions_of("shop");
        assert_eq!(
            Vec::from_iter(rows.iter().map(|row| format!(
                "{}|{}|{}",
                row.nodes.join(","),
                row.version,
                row.state
            ))),
            [
                "b|release 1 (11)|running, release 2 failed",
                "c||release 2 fetching",
                "other||absent",
                "silent||unknown",
                "a,d|release 2 (22)|running",
            ]
        );
        assert_eq!((rows[0].severity, rows[0].trouble), (Severity::Error, Some("no KEY")));
    }
}
