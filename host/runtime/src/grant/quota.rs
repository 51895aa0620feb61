//! Everything that a module can have too much of, and how much of it it has.

use super::blocked::Blocked;
use super::thrashing::Thrashing;
use super::waiters::Waiters;
use crate::deadlocks::Contested;
use crate::fair::ClientId;
use crate::in_use::InUse;
use crate::wasi::FilesInUse;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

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
    /// Its share of the connections of clients.
    Connections,
    /// Its share of the disks of its folders, down to their reserve.
    Disk,
    /// Its [window](crate::Flow). Exceeded by each commit or message that has to wait because a peer gets them late.
    Window,
    /// Bytes a second through its sockets and requests. Exceeded by writes that wait.
    Sent,
    /// New connections, look-ups and destinations of datagrams, which the system and the name server remember. Exceeded by those that wait.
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
    pub(super) fn warning(self) -> Option<&'static str> {
        match self {
            Quota::Ops | Quota::Bytes => Some("writes were refused; see [quotas] in the module's policy"),
            Quota::Storage => Some(
                "writes were refused: the module stores its storage_max_mb, or its share of the datastore's disk",
            ),
            Quota::Window => Some(
                "the module writes more than a peer or its link takes, so its commits or messages wait; see network.flow_control",
            ),
            Quota::Sent => Some(
                "the module's requests and sockets wait to send; if the line has room, set or raise bytes_sent_per_sec under [quotas] in its policy",
            ),
            Quota::Log => Some("the module logs too much; the rest is dropped"),
            Quota::Changes => Some("it was too slow for the changes and is told of every value"),
            Quota::Open => Some(
                "the module has its share of sockets and files open; see guests.max_open, guests.max_memory, its guarantee_percent and its share_percent",
            ),
            Quota::Disk => Some(
                "a folder's disk is nearly full, or is the datastore's, of which files may take half of what would be free without them, \
                 or the module has its share of that, removed files that it keeps open included; make room, or see guests.disk_reserve and its share_percent",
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

/// What one module has taken, all its instances together.
#[derive(Debug, Default)]
pub(crate) struct Held {
    pub(crate) places: AtomicU64,
    pub(crate) memory: AtomicU64,
    /// What it has taken of that beyond its share, less all that it has freed since.
    pub(crate) overdraft: AtomicU64,
    pub(crate) rest: crate::ceiling::Rest,
    /// The instances with its handlers or a command, and their part of that.
    pub(crate) residents: AtomicU64,
    pub(crate) resident_memory: AtomicU64,
    /// What of its memory is [wired](crate::wired).
    pub(crate) wired: AtomicU64,
    /// The most memory that one of its instances has wanted within its limit.
    pub(crate) largest: AtomicU64,
    /// The same before its first request: what a new one needs.
    pub(crate) initial: AtomicU64,
    /// The most handles that one of its instances has paid for.
    pub(crate) handles: AtomicU64,
    /// Changed values, and bytes of messages, that waited when its handlers were last called.
    pub(crate) changes: AtomicU64,
    pub(crate) messages: AtomicU64,
    /// Requests that wait for an instance or its memory, and those that wait for their part of the connections.
    pub(crate) heirs: Heirs,
    pub(crate) connection_heirs: Heirs,
    /// Those of its connections whose requests still arrive.
    pub(crate) arriving: AtomicU64,
    /// Streams of HTTP/2 that ask it, and have come in beyond the node's connections.
    pub(crate) extra_streams: AtomicUsize,
    /// Bytes of those that wait for others of their connection.
    pub(crate) deferred: AtomicU64,
    /// Held by each of its uploads that has had its turn.
    pub(crate) uploads: Arc<()>,
    /// Held by each of its guests that waits for memory.
    pub(crate) growing: Arc<()>,
    /// Wakes one of those.
    pub(crate) freed: Notify,
    pub(crate) waiters: Waiters,
    pub(crate) blocked: Blocked,
    pub(crate) contested: Contested,
    pub(crate) thrashing: Thrashing,
    /// Connections that are busy with its requests.
    pub(crate) connections: AtomicU64,
    /// Its own sockets and files.
    pub(crate) open: AtomicU64,
    /// A token for each client, held by each of its sockets and files: their number is that of its holders.
    pub(crate) open_of: InUse<ClientId, ()>,
    pub(crate) files: FilesInUse,
}

/// Notes a value if it is the most so far. That is rare, and a write would take the line from the caches of all other workers.
pub(crate) fn raise(most: &AtomicU64, value: u64) {
    if value > most.load(Ordering::Relaxed) {
        most.fetch_max(value, Ordering::Relaxed);
    }
}

impl Held {
    /// A request waits so long for the instance that it has ended. Meanwhile the next in the queue may end another.
    pub(crate) async fn inherit(&self, time: Duration) {
        let _counted = self.heirs.0.clone();
        self.waiters.wake(|| Arc::strong_count(&self.heirs.0));
        tokio::time::sleep(time).await;
    }

    /// How many of its guests wait for memory.
    pub(crate) fn waiting_to_grow(&self) -> u64 {
        Arc::strong_count(&self.growing) as u64 - 1
    }

    /// Whether most of its instances wait for a lock or a document.
    pub(crate) fn is_mostly_blocked(&self) -> bool {
        2 * self.blocked.count() > self.places.load(Ordering::Relaxed)
    }

    /// Bytes of memory that are free when its requests have ended.
    pub(crate) fn of_requests(&self) -> u64 {
        self.memory.load(Ordering::Relaxed).saturating_sub(self.resident_memory.load(Ordering::Relaxed))
    }

    /// The same for each of their instances.
    pub(crate) fn average_instance(&self) -> u64 {
        let instances =
            self.places.load(Ordering::Relaxed).saturating_sub(self.residents.load(Ordering::Relaxed));
        self.of_requests().checked_div(instances).unwrap_or_else(|| self.initial.load(Ordering::Relaxed))
    }
}

/// Requests that have each ended another, and wait for its room.
#[derive(Debug, Default)]
pub(crate) struct Heirs(Arc<()>);

impl Heirs {
    /// Is one of them for so long.
    pub(crate) async fn wait(&self, time: Duration) {
        let _counted = self.0.clone();
        tokio::time::sleep(time).await;
    }

    pub(crate) fn count(&self) -> u64 {
        Arc::strong_count(&self.0) as u64 - 1
    }
}
