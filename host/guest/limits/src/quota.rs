//! The quotas of a module, as logs and metrics name them.

use std::sync::atomic::{AtomicU64, Ordering};

/// A limit of a module: one of its policy, its share of the node, or a fixed one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quota {
    /// Processor time of one call. Used: the most that a call has had.
    Cpu,
    /// Memories and tables of one instance. Used: the most that an instance has wanted within the limit.
    Memory,
    /// Writes a second.
    Ops,
    /// Bytes written a second.
    Bytes,
    /// What stands under the keys that it may write. Used: when that was last counted.
    Storage,
    /// Lines of output a second.
    Log,
    /// Streams, timers and other objects that the host has for one instance. Used: the most at once, rounded up to 32.
    Handles,
    /// Changed values that wait for its handler. Used: when that was last called.
    Changes,
    /// Messages that wait for its handler. Used: when that was last called.
    Messages,
    /// Its share of the node's instances.
    Instances,
    /// Its share of the memory of all instances.
    NodeMemory,
    /// Its share of the sockets and files that guests may open.
    Open,
    /// Its share of the node's concurrent requests.
    Connections,
    /// Its share of the disks of its folders, down to their reserve.
    Disk,
    /// Its replication window. Exceeded by each commit or message that has to wait because a peer gets them late.
    Window,
    /// Bytes a second through its sockets and requests. Exceeded by writes that wait.
    Sent,
    /// DNS lookups and outbound connections a second. Exceeded by those that wait.
    Flows,
}

impl Quota {
    /// All of them.
    pub const ALL: [Quota; 17] = {
        use Quota::*;
        [
            Cpu,
            Memory,
            Ops,
            Bytes,
            Storage,
            Log,
            Handles,
            Changes,
            Messages,
            Instances,
            NodeMemory,
            Open,
            Connections,
            Disk,
            Window,
            Sent,
            Flows,
        ]
    };

    /// Its name, with its unit: the key under `[quotas]`, if it has one.
    pub fn name(self) -> &'static str {
        match self {
            Quota::Cpu => "cpu_ms_per_run",
            Quota::Memory => "memory_max_mb",
            Quota::Ops => "ops_per_sec",
            Quota::Bytes => "bytes_written_per_sec",
            Quota::Storage => "storage_max_mb",
            Quota::Log => "log_lines_per_sec",
            Quota::Handles => "handles",
            Quota::Changes => "waiting_changes",
            Quota::Messages => "waiting_messages_kb",
            Quota::Instances => "instances",
            Quota::NodeMemory => "memory_total_mb",
            Quota::Open => "open_files",
            Quota::Connections => "connections",
            Quota::Disk => "disk",
            Quota::Window => "replication_window",
            Quota::Flows => "outbound_flows",
            Quota::Sent => "bytes_sent_per_sec",
        }
    }

    /// What the log says when it is exceeded. Nothing where an error or a line of its own says it.
    pub fn warning(self) -> Option<&'static str> {
        match self {
            Quota::Ops | Quota::Bytes => Some("writes were refused; see [quotas] in the module's policy"),
            Quota::Storage => Some(
                "writes were refused: the module has reached its storage_max_mb, or its share of the datastore's disk",
            ),
            Quota::Window => Some(
                "the module writes faster than a peer or its link can receive, so its commits or messages wait; see network.flow_control",
            ),
            Quota::Sent => Some(
                "the module's requests and sockets wait to send; if the uplink has spare capacity, raise bytes_sent_per_sec under [quotas] in its policy",
            ),
            Quota::Log => Some("the module logs too much; further lines are dropped"),
            Quota::Changes => {
                Some("its change handler fell behind, so it receives every watched value again")
            }
            Quota::Open => Some(
                "the module has its share of sockets and files open; see guests.max_open, guests.max_memory, its guarantee_percent and its share_percent",
            ),
            Quota::Disk => Some(
                "a folder's disk is nearly full, or the module has used its share of it. On the datastore's disk, \
                 files may use half of the space that would otherwise be free. Deleted files count while they \
                 are open. Free some space, or see guests.disk_reserve and the module's share_percent",
            ),
            _ => None,
        }
    }
}

/// How a module stands with one quota, in the unit of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaUse {
    /// Which one.
    pub quota: Quota,
    /// What it uses, where that is measured; of a rate, in the last whole second.
    pub used: Option<u64>,
    /// What it may use, where that is known; of a share, while its neighbours are idle.
    pub limit: Option<u64>,
    /// What no neighbour can take of a share.
    pub guaranteed: Option<u64>,
    /// How often it has wanted more.
    pub exceeded: u64,
}

/// Notes a value if it is the most so far. That is rare, and a write would take the line from the caches of all other workers.
pub(crate) fn raise(most: &AtomicU64, value: u64) {
    if value > most.load(Ordering::Relaxed) {
        most.fetch_max(value, Ordering::Relaxed);
    }
}
