//! The counters and histograms of a node at one moment. Counts begin when the process starts; times are Unix milliseconds,
//! and 0 means never.

use std::collections::BTreeMap;
use std::time::Duration;

use numax_metrics::Histogram;

/// All meters of a node.
#[derive(Debug, Clone, Default)]
pub struct Meters {
    /// The datastore.
    pub store: StoreMeters,
    /// Replication.
    pub cluster: ClusterMeters,
    /// Loaded modules, by name.
    pub modules: BTreeMap<String, ModuleMeters>,
    /// The version of each module that the node has or waits for, by name.
    pub versions: BTreeMap<String, crate::views::ModuleVersion>,
    /// Snapshots.
    pub snapshots: SnapshotMeters,
    /// The process.
    pub process: ProcessMeters,
}

/// Meters of the datastore.
#[derive(Debug, Clone, Default)]
pub struct StoreMeters {
    /// Every family, by name.
    pub families: BTreeMap<&'static str, FamilyMeters>,
    /// Batches written on this node.
    pub local_batches: u64,
    /// Batches from peers, by result.
    pub remote_batches: BTreeMap<&'static str, u64>,
    /// From submitting a local batch until it is in the log.
    pub commit: Histogram,
    /// One sync of the log.
    pub log_sync: Histogram,
    /// From the arrival of a peer's batch until it is visible.
    pub apply: Histogram,
    /// From the commit on another node until the batch is applied here.
    pub replication_delay: Histogram,
    /// Size of the log.
    pub log_bytes: u64,
}

/// Meters of one family of values.
#[derive(Debug, Clone, Default)]
pub struct FamilyMeters {
    /// Changes made on this node. A batch counts once for each value that it changes.
    pub local_ops: u64,
    /// Changes applied from peers.
    pub remote_ops: u64,
    /// Keys at the last scan; `None` before the first.
    pub keys: Option<u64>,
    /// Bytes of rows at the last scan.
    pub bytes: Option<u64>,
}

/// Meters of replication.
#[derive(Debug, Clone, Default)]
pub struct ClusterMeters {
    /// Members that have had a link with this node, by id.
    pub peers: BTreeMap<String, PeerMeters>,
    /// Errors between nodes, by kind.
    pub errors: BTreeMap<&'static str, u64>,
    /// Writes that needed more than one copy, by result.
    pub copy_results: BTreeMap<&'static str, u64>,
    /// Claims made on this node, by result.
    pub claim_results: BTreeMap<&'static str, u64>,
    /// Claimed keys that have more than one owner.
    pub claim_conflicts: u64,
    /// Holds on cluster locks, by any node.
    pub lock_holds: u64,
    /// The age of the oldest of them; zero without any.
    pub oldest_lock_hold: Duration,
    /// Takeovers of locks that this node has run.
    pub lock_takeovers: u64,
    /// Batches that did not fit a queue. They are fetched later.
    pub pushes_dropped: u64,
    /// Published messages that did not fit the queue of a link.
    pub messages_dropped: u64,
    /// State transfers that this node has received.
    pub state_transfers: u64,
    /// Comparisons that found different rows on a peer with the same batches.
    pub divergences: u64,
    /// Values that this node has found to differ on a peer, and that have not healed.
    pub differing_values: u64,
    /// Time of the last comparison.
    pub compared_ms: u64,
}

/// Meters of one peer.
#[derive(Debug, Clone, Default)]
pub struct PeerMeters {
    /// Age of the oldest batch that the peer has not confirmed, if that is known.
    pub lag: Option<Duration>,
    /// Batches that the peer has not confirmed, if that is known.
    pub lacks: Option<u64>,
    /// Bytes of frames sent to it.
    pub sent_bytes: u64,
    /// Bytes of frames received from it.
    pub received_bytes: u64,
    /// Links established.
    pub connects: u64,
    /// Links ended.
    pub disconnects: u64,
}

/// Meters of one module.
#[derive(Debug, Clone, Default)]
pub struct ModuleMeters {
    /// Time until the response headers, if the module serves HTTP.
    pub latency: Option<Histogram>,
    /// Requests in progress, if the module serves HTTP.
    pub in_flight: Option<u64>,
    /// Host calls, by interface.
    pub calls: BTreeMap<&'static str, u64>,
    /// Traps, by reason.
    pub traps: BTreeMap<&'static str, u64>,
    /// Calls of event handlers that failed.
    pub handler_failures: u64,
    /// Messages that did not fit the module's queue.
    pub messages_dropped: u64,
    /// Bytes of memory that its instances have been given.
    pub allocated_bytes: u64,
    /// The time of SQL queries, if the module has tables.
    pub queries: Option<Histogram>,
    /// Its use of cluster locks, if its policy allows them.
    pub locks: Option<LockMeters>,
}

/// Meters of one module's calls of `turn.lock` and `turn.once` on this node.
#[derive(Debug, Clone, Default)]
pub struct LockMeters {
    /// How long each call waited.
    pub waits: Histogram,
    /// How long each turn held its locks.
    pub holds: Histogram,
    /// Calls, by result.
    pub results: BTreeMap<&'static str, u64>,
    /// Turns with a lock that failed, by reason.
    pub failures: BTreeMap<&'static str, u64>,
}

/// Meters of snapshots.
#[derive(Debug, Clone, Default)]
pub struct SnapshotMeters {
    /// Time of this node's newest snapshot.
    pub last_success_ms: u64,
    /// Time of the last failed attempt.
    pub last_failure_ms: u64,
    /// Failed attempts.
    pub failures: u64,
}

/// Meters of the process, where the system reports them.
#[derive(Debug, Clone, Default)]
pub struct ProcessMeters {
    /// CPU time.
    pub cpu: Option<Duration>,
    /// Resident memory.
    pub resident_bytes: Option<u64>,
    /// Open file descriptors.
    pub open_files: Option<u64>,
    /// The limit on open file descriptors.
    pub max_files: Option<u64>,
}
