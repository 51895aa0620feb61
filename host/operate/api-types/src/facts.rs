//! The facts, as the API writes them.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use crate::{LockTakeover, TablesFacts, VoterFacts};

/// The status of a node.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct NodeFacts {
    /// The node id. Null until the datastore is open.
    pub id: Option<String>,
    /// The configured node name.
    pub name: Option<String>,
    /// The numax version.
    pub version: &'static str,
    /// The first 8 digits of the commit that numax was built from, or `unknown`.
    pub commit: &'static str,
    /// The date of that commit as `YYYY-MM-DD`, if known.
    pub commit_date: Option<&'static str>,
    /// The start time, in Unix milliseconds.
    pub started_ms: u64,
    /// Whether the node is ready.
    pub state: NodeState,
    /// Problems that need an operator's attention.
    pub troubles: Vec<Trouble>,
    /// The cluster name, if the node is in a cluster.
    pub cluster: Option<String>,
    /// When the cluster certificate expires, in Unix milliseconds.
    pub certificate_end_ms: Option<u64>,
    /// The `http` and `cluster` addresses.
    #[schema(value_type = BTreeMap<String, String>)]
    pub listeners: BTreeMap<&'static str, String>,
    /// The datastore folder.
    #[schema(value_type = String)]
    pub datastore: PathBuf,
    /// The storage engine. Null until the datastore is open.
    pub engine: Option<&'static str>,
    /// When a commit is acknowledged.
    pub durability: String,
    /// The highest `copies` of the node and its modules. `auto` counts as 2 if the cluster has another member.
    pub copies_wanted: usize,
    /// Nodes that can store a write now, including this one. Null if only one copy is wanted.
    pub copies_available: Option<usize>,
    /// The voters of claims, as this node's settings list them.
    pub voters: Vec<VoterFacts>,
    /// Whether this node can reach a majority of the voters. True outside a cluster, and null in a cluster without voters.
    pub majority_reachable: Option<bool>,
    /// The last takeover of locks that this node has run since it started.
    pub last_takeover: Option<LockTakeover>,
    /// When the node's newest snapshot in its own folder or bucket began, in Unix milliseconds.
    pub last_snapshot_ms: Option<u64>,
    /// How far back the node can read its data.
    pub history: crate::HistoryFacts,
    /// Bytes of log kept for peers that are behind.
    pub log_budget: u64,
    /// Free bytes on the datastore's disk.
    pub disk_free: Option<u64>,
}

/// Whether a node is ready, and if not, why.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum NodeState {
    /// Modules are loading.
    Starting,
    /// The node has just started, and is waiting for its peers or fetching what it lacks from them.
    CatchingUp,
    /// The node can serve requests.
    Ready,
    /// The log cannot be written. The node rejects writes until it is restarted.
    ReadOnly,
    /// All modules are stopped or failing, or the node has no version of a module whose release it cannot run.
    Unavailable,
    /// The disk is nearly full. The node rejects writes until space is freed.
    DiskFull,
    /// The storage engine has failed for so long that the node rejects writes.
    EngineFailing,
    /// The node is revoked. It rejects writes that would be replicated.
    Revoked,
    /// The node is handing its writes to a peer for `numax retire`. It rejects writes that would be replicated.
    Retiring,
    /// The node is shutting down.
    Stopping,
}

impl NodeState {
    /// Whether the node rejects writes.
    #[must_use]
    pub fn rejects_writes(self) -> bool {
        matches!(self, Self::ReadOnly | Self::DiskFull | Self::EngineFailing | Self::Revoked | Self::Retiring)
    }
}

/// A problem that needs an operator's attention.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct Trouble {
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub next: String,
}

/// Another member of the cluster.
#[derive(Debug, Clone, Default, Serialize, ToSchema)]
pub struct MemberFacts {
    /// The node id.
    pub id: String,
    /// The node name, or empty.
    pub name: String,
    /// The cluster address, or empty if the member does not listen.
    pub address: String,
    /// `alive`, `suspect`, `dead` or `left`.
    pub state: &'static str,
    /// The round-trip time in microseconds, if measured.
    pub rtt_us: Option<u64>,
    /// `quic` or `tcp`, if the member is connected to this node.
    pub transport: Option<&'static str>,
    /// Whole days until a connected member's certificate expires, if fewer than 30.
    pub certificate_days_left: Option<u64>,
    /// Whether the certificate authority has revoked the member.
    pub revoked: bool,
    /// The numax version, if reported. Only a member that is connected to this node reports.
    pub version: Option<String>,
    /// The first 8 digits of the commit of its numax, or `unknown`, if reported.
    pub commit: Option<String>,
    /// The date of that commit as `YYYY-MM-DD`, if reported.
    pub commit_date: Option<String>,
}

/// The status of a module.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ModuleFacts {
    /// The module name.
    pub name: String,
    /// The SHA-256 of the component, in hexadecimal. Null until the component is loaded.
    pub sha256: Option<String>,
    /// The id of the upload. Null for a module from `numax.toml` or the command line.
    pub version: Option<String>,
    /// Any of `command`, `http`, `reactive` and `jobs`. Empty while the module is not loaded.
    pub kind: Vec<String>,
    /// `loading`, `starting`, `running`, `restarting`, `failing` or `stopped`.
    pub state: String,
    /// When the module entered this state, in Unix milliseconds.
    pub since_ms: u64,
    /// The most recent failure.
    pub trouble: Option<String>,
    /// Why the last reload left the old version running.
    pub refused: Option<String>,
    /// Only in the response to a reload: edits to the policy or configuration that did not take effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The number of restarts after a failure.
    pub restarts: u64,
    /// The number of times a new version took over.
    pub reloads: u64,
    /// The HTTP routes.
    pub routes: Vec<String>,
    /// The current number of instances.
    pub instances: u64,
    /// The number of open live connections.
    #[serde(default)]
    pub live_connections: u64,
    /// The memory of all instances, in bytes.
    pub memory: u64,
    /// The number of HTTP responses in each status class, 1xx to 5xx.
    pub answers: [u64; 5],
    /// The number of committed batches.
    pub commits: u64,
    /// The number of calls that the policy denied.
    pub denials: u64,
    /// The CPU time of all calls, in nanoseconds.
    pub cpu_ns: u64,
    /// The usage of each quota.
    pub quotas: Vec<QuotaFacts>,
    /// The number of host calls, by interface.
    #[serde(default)]
    pub calls: BTreeMap<String, u64>,
    /// The number of traps.
    #[serde(default)]
    pub traps: u64,
    /// HTTP responses per second during the last five-second sample.
    #[serde(default)]
    pub requests_per_s: f64,
    /// The CPU use during that sample; 1 is one core.
    #[serde(default)]
    pub cpu_share: f64,
    /// The SQL tables. Null if the policy declares none.
    #[serde(default)]
    pub tables: Option<TablesFacts>,
}

/// The usage of one quota.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct QuotaFacts {
    /// The quota name, which includes the unit.
    pub name: String,
    /// The amount in use, if measured.
    pub used: Option<u64>,
    /// The limit, if there is one.
    pub limit: Option<u64>,
    /// The amount of a shared resource that is reserved for this module.
    pub guaranteed: Option<u64>,
    /// The number of times the quota was exceeded.
    pub exceeded: u64,
}

/// A setting and its value.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct SettingFacts {
    /// The section in `numax.toml`.
    pub section: &'static str,
    /// The key in that section.
    pub name: &'static str,
    /// A string, a number, a boolean or a list of strings.
    pub value: Value,
    /// The flag, variable or line that set the value, or `default`.
    pub source: String,
    /// Overridden values, by source.
    pub hides: BTreeMap<String, Value>,
    /// Whether a change in the file takes effect without a restart.
    pub live: bool,
}

/// A snapshot of a datastore.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SnapshotFacts {
    /// The snapshot id.
    pub id: String,
    /// The snapshot's folder or URL.
    pub path: String,
    /// When the snapshot was started, in Unix milliseconds.
    pub created_ms: u64,
    /// The id of the node that made it.
    pub node: String,
    /// The id of that node's cluster, if known.
    pub cluster: Option<String>,
    /// The storage engine of the files.
    pub engine: String,
    /// The number of rows.
    pub rows: u64,
    /// The size of the files, in bytes.
    pub bytes: u64,
    /// The size of the keys and values, in bytes.
    pub row_bytes: u64,
    /// The program and version that wrote it.
    pub program: String,
}

/// An entry in the list of snapshots.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
pub enum ListedSnapshot {
    /// A snapshot that can be read.
    Intact(SnapshotFacts),
    /// A snapshot that cannot be read.
    Damaged {
        /// The snapshot id.
        id: String,
        /// What is wrong with it.
        error: String,
    },
}
