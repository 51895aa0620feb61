//! What can be set.

use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use numax_crdt::NodeId;
use numax_store::{Engine, Reserve};

use crate::{planted::Planted, random::Random};

/// When a commit is durable: what output waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// When its group is synced. A power cut loses nothing that left the node.
    Fsync,
    /// When the operating system has it; the log is synced at this interval. A killed process loses nothing. A power
    /// cut loses the writes since the last completed sync, and peers send back what they have of them.
    Interval(Duration),
    /// When it is in memory. The end of the process may lose the last second.
    None,
}

/// For tools, which sync before they end, and for tests. A node takes its durability from its settings, where the default is `fsync`.
impl Default for Durability {
    fn default() -> Self {
        Self::Interval(Duration::from_millis(100))
    }
}

impl Durability {
    /// The name in configuration files.
    pub fn config_name(self) -> &'static str {
        match self {
            Self::Fsync => "fsync",
            Self::Interval(_) => "interval",
            Self::None => "none",
        }
    }
}

/// Settings of a [`Core`](crate::Core).
#[derive(Debug, Clone)]
pub struct CoreConfig {
    /// The node whose datastore it is.
    pub node: NodeId,
    /// When a commit counts.
    pub durability: Durability,
    /// Rows kept in memory beside those that the engine does not hold yet. 0 keeps none: everything works and every
    /// read goes to the engine.
    pub cache_rows: usize,
    /// Bytes of rows kept in memory.
    pub cache_bytes: usize,
    /// Bytes of documents kept in memory while nobody edits them. The one that was used last stays whatever it takes, or each read
    /// would load it anew.
    pub text_cache_bytes: usize,
    /// Bytes after which the log starts a new segment. The log is trimmed by whole segments.
    pub segment_bytes: u64,
    /// How far ahead of the own clock a remote time may be and still be adopted, in milliseconds.
    pub max_skew_ms: u64,
    /// Bytes of remote batches that wait in memory for batches before them.
    pub pending_bytes: usize,
    /// Bytes of rows that one remote batch may meet: more than a turn may change where it is written. Only concurrent writes, as
    /// behind a partition, make it meet more; it then has to come by a state transfer.
    pub max_read_bytes: usize,
    /// Bytes of log, or of rows, that the engine may lag behind. Beyond, commits wait: it bounds memory and the time to open.
    pub max_lag_bytes: u64,
    /// Bytes of log that are kept, or as many as the live rows take if that is more; fewer where the next checkpoint needs the
    /// room. Peers that need older batches get a state transfer.
    pub op_log_budget: u64,
    /// The longest time that committed rows stay out of the engine.
    pub flush_interval: Duration,
    /// Rows after which they go to the engine at once.
    pub flush_rows: usize,
    /// The same in bytes of log, or of rows.
    pub flush_bytes: u64,
    /// Where random numbers come from.
    pub random: Random,
    /// A planted bug.
    #[cfg(feature = "planted-bugs")]
    pub planted: Option<Planted>,
}

impl CoreConfig {
    /// Whether the core is to have this bug.
    pub(crate) fn has_bug(&self, bug: Planted) -> bool {
        #[cfg(feature = "planted-bugs")]
        return self.planted == Some(bug);
        #[cfg(not(feature = "planted-bugs"))]
        {
            let _ = bug;
            false
        }
    }

    /// The defaults for a node.
    pub fn new(node: NodeId) -> Self {
        Self {
            node,
            durability: Durability::default(),
            cache_rows: 65_536,
            cache_bytes: 64 << 20,
            text_cache_bytes: 128 << 20,
            segment_bytes: 64 << 20,
            max_skew_ms: 60_000,
            pending_bytes: 16 << 20,
            max_read_bytes: 96 << 20,
            max_lag_bytes: 256 << 20,
            op_log_budget: 1 << 30,
            flush_interval: Duration::from_secs(1),
            flush_rows: 65_536,
            flush_bytes: 16 << 20,
            random: Random::system(),
            #[cfg(feature = "planted-bugs")]
            planted: None,
        }
    }

    /// The same with other bytes for what is kept in memory.
    #[must_use]
    pub fn resized(self, resize: impl Fn(u64) -> u64) -> Self {
        let resize_usize = |bytes: usize| usize::try_from(resize(bytes as u64)).unwrap_or(bytes);
        Self {
            cache_bytes: resize_usize(self.cache_bytes),
            text_cache_bytes: resize_usize(self.text_cache_bytes),
            max_lag_bytes: resize(self.max_lag_bytes),
            flush_bytes: resize(self.flush_bytes),
            ..self
        }
    }
}

/// Settings of a [`Replica`](crate::Replica).
#[derive(Debug, Clone)]
pub struct ReplicaConfig {
    /// The datastore's directory; made if it does not exist.
    pub dir: PathBuf,
    /// The engine for rows.
    pub engine: Engine,
    /// What is kept free on the datastore's disk. Below it writes are refused, so that everything stays readable and
    /// the node recovers by itself once there is space.
    pub reserve: Reserve,
    /// The core's settings.
    pub core: CoreConfig,
    /// Bytes of submitted batches that may wait for the committer; submitting waits beyond.
    pub queue_bytes: usize,
    /// Change notices that a slow receiver may be behind before it loses some.
    pub notice_capacity: usize,
    /// The clock of a deterministic run; none for the machine's. With it the log is not trimmed in the background,
    /// because the time of that is not deterministic.
    pub given: Option<Given>,
}

/// What a [`Replica`](crate::Replica) would read from the machine. Random numbers are the core's:
/// [`CoreConfig::random`].
#[derive(Clone)]
pub struct Given {
    /// Unix time in milliseconds, asked for at each commit.
    pub now_ms: Arc<dyn Fn() -> u64 + Send + Sync>,
}

impl std::fmt::Debug for Given {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Given")
    }
}

impl ReplicaConfig {
    /// The defaults for a datastore at `dir`.
    pub fn new(dir: impl Into<PathBuf>, node: NodeId) -> Self {
        Self {
            dir: dir.into(),
            engine: Engine::default(),
            reserve: Reserve::default(),
            core: CoreConfig::new(node),
            queue_bytes: 32 << 20,
            notice_capacity: 16_384,
            given: None,
        }
    }

    /// Unix time in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        self.given.as_ref().map_or_else(now_ms, |given| (given.now_ms)())
    }
}

/// Unix time in milliseconds; 0 before 1970.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
