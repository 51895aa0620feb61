//! The facts, as the API writes them.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Serialize;
use serde_json::Value;

/// A node.
#[derive(Debug, Clone, Serialize)]
pub struct NodeFacts {
    /// Its id; none as long as it has not opened its datastore.
    pub id: Option<String>,
    /// What it calls itself.
    pub name: Option<String>,
    /// Of the program.
    pub version: &'static str,
    /// When it was started, in Unix milliseconds.
    pub started_ms: u64,
    /// How it is.
    pub state: NodeState,
    /// What somebody should look at.
    pub troubles: Vec<Trouble>,
    /// The name of its cluster, if it is part of one.
    pub cluster: Option<String>,
    /// When its certificate ends then, in Unix milliseconds.
    pub certificate_end_ms: Option<u64>,
    /// Where it is reached, by what for.
    pub listeners: BTreeMap<&'static str, String>,
    /// Its datastore's folder.
    pub datastore: PathBuf,
    /// The engine of its rows, once it is open.
    pub engine: Option<&'static str>,
    /// When a commit counts as done.
    pub durability: String,
    /// Bytes of log that are kept for nodes that lack them.
    pub log_budget: u64,
    /// Bytes that are free on the datastore's disk.
    pub disk_free: Option<u64>,
}

/// How a node is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeState {
    /// Its modules are being loaded.
    Starting,
    /// It began empty, and fetches what its peers have.
    CatchingUp,
    /// It does what it is for.
    Ready,
    /// Its log has failed: it takes no writes until it is started again.
    ReadOnly,
}

/// Something that somebody should look at.
#[derive(Debug, Clone, Serialize)]
pub struct Trouble {
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub next: String,
}

/// Another member of the cluster.
#[derive(Debug, Clone, Default, Serialize)]
pub struct MemberFacts {
    /// Its id.
    pub id: String,
    /// What it calls itself; empty if nothing.
    pub name: String,
    /// Where it listens; empty if nowhere.
    pub address: String,
    /// `alive`, `suspect` or `dead`.
    pub state: &'static str,
    /// Round trip to it, if it was measured.
    pub rtt_us: Option<u64>,
    /// `quic` or `tcp`, if there is a link with it.
    pub transport: Option<&'static str>,
    /// Whole days until its certificate ends, if they are fewer than 30 and there is a link with it.
    pub certificate_days_left: Option<u64>,
    /// Whether the authority has revoked it.
    pub revoked: bool,
}

/// A module.
#[derive(Debug, Clone, Serialize)]
pub struct ModuleFacts {
    /// Its name.
    pub name: String,
    /// What it is: `command`, `http`, `reactive`. Nothing as long as it could not be loaded.
    pub kind: Vec<&'static str>,
    /// How it is.
    pub state: &'static str,
    /// Since when, in Unix milliseconds.
    pub since_ms: u64,
    /// Why it failed last.
    pub trouble: Option<String>,
    /// Why its last reload has left the old version in place.
    pub refused: Option<String>,
    /// Only in the answer to a reload: that its project's policy has edits which do not count yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// How often it was started again.
    pub restarts: u64,
    /// How often another version took its place.
    pub reloads: u64,
    /// Paths on which it answers.
    pub routes: Vec<String>,
    /// Instances that it has.
    pub instances: u64,
    /// Bytes of memory that they have.
    pub memory: u64,
    /// Answers over HTTP by the first digit of their status, from 1 to 5.
    pub answers: [u64; 5],
    /// Batches that it committed.
    pub commits: u64,
    /// Calls that its policy denied.
    pub denials: u64,
    /// Processor time of all its calls, in nanoseconds.
    pub cpu_ns: u64,
    /// How it stands with each of its limits.
    pub quotas: Vec<QuotaFacts>,
}

/// One limit of a module.
#[derive(Debug, Clone, Serialize)]
pub struct QuotaFacts {
    /// Its name, which says its unit.
    pub name: &'static str,
    /// What the module uses of it, where that is measured.
    pub used: Option<u64>,
    /// What it may use, where that is limited and known.
    pub limit: Option<u64>,
    /// What no neighbour can take of that, where modules share it.
    pub guaranteed: Option<u64>,
    /// How often it has wanted more.
    pub exceeded: u64,
}

/// A setting that has a value.
#[derive(Debug, Clone, Serialize)]
pub struct SettingFacts {
    /// Its section of `numax.toml`.
    pub section: &'static str,
    /// Its name there.
    pub name: &'static str,
    /// A text, a number or a list of texts.
    pub value: Value,
    /// The flag, the variable or the line that has set it, or `default`.
    pub source: String,
    /// What weaker sources say.
    pub hides: BTreeMap<String, Value>,
    /// Whether a change in the file counts without a restart.
    pub live: bool,
}
