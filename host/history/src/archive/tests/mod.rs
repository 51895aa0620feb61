//! Archives of real datastores, under a clock that the tests set.

mod bucket;
mod damage;
mod fixture;
mod periods;
mod pruning;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use numax_crdt::{Key, NodeId};
use numax_replica::{Draft, Given, Replica, ReplicaConfig};
use numax_snapshots::{Repository, RestoreOptions, quiet};

use super::{Archive, ArchiveError, Period, Schedule, Writer, WriterOptions};

/// 2023-11-14T22:13:20Z.
const START_MS: u64 = 1_700_000_000_000;
const HOUR_MS: u64 = 3_600_000;
const DAY: Duration = Duration::from_secs(86_400);

fn id(number: u8) -> NodeId {
    NodeId([number; 32])
}

fn key(name: &str) -> Key {
    Key::new(name.to_owned()).unwrap()
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(work)
}

/// A wall clock and a monotonic one.
#[derive(Clone)]
struct Clocks {
    wall_ms: Arc<AtomicU64>,
    monotonic_ms: Arc<AtomicU64>,
}

impl Clocks {
    fn new() -> Self {
        Self { wall_ms: Arc::new(START_MS.into()), monotonic_ms: Arc::default() }
    }

    fn now(&self) -> u64 {
        self.wall_ms.load(Ordering::SeqCst)
    }

    fn pass(&self, ms: u64) {
        self.wall_ms.fetch_add(ms, Ordering::SeqCst);
        self.monotonic_ms.fetch_add(ms, Ordering::SeqCst);
    }

    fn jump_to(&self, ms: u64) {
        self.wall_ms.store(ms, Ordering::SeqCst);
    }
}

/// An open datastore and its archive's writer, which keeps one day.
struct Node {
    replica: Replica,
    writer: Writer,
    clocks: Clocks,
}

impl Node {
    fn open(dir: &Path, number: u8, location: &Repository, clocks: &Clocks) -> Self {
        let wall = clocks.clone();
        let given = Some(Given { now_ms: Arc::new(move || wall.now()) });
        Self::with(ReplicaConfig { given, ..ReplicaConfig::new(dir, id(number)) }, location, clocks)
    }

    fn with(config: ReplicaConfig, location: &Repository, clocks: &Clocks) -> Self {
        let replica = Replica::open(config).unwrap();
        Self { writer: writer(&replica, location, clocks), replica, clocks: clocks.clone() }
    }

    /// Lets a second pass, and commits a batch. Returns its time.
    fn write(&self) -> u64 {
        self.clocks.pass(1000);
        let mut draft = draft(&self.replica);
        draft.counter_increment(&key("n"), 1).unwrap();
        draft.register_set(&key("time"), self.clocks.now().to_string().into()).unwrap();
        block_on(self.replica.commit(draft.take())).unwrap();
        self.clocks.now()
    }

    /// Lets a second pass, and does all that is due.
    fn archive(&self) {
        self.clocks.pass(1000);
        self.writer.catch_up().unwrap();
    }

    fn close(self) {
        block_on(self.replica.shutdown()).unwrap();
    }
}

fn writer(replica: &Replica, location: &Repository, clocks: &Clocks) -> Writer {
    let (monotonic, began) = (clocks.monotonic_ms.clone(), clocks.monotonic_ms.load(Ordering::SeqCst));
    let options = WriterOptions {
        schedule: Schedule { period: DAY, snapshot_bytes: 1000 },
        cluster: None,
        uptime: Arc::new(move || Duration::from_millis(monotonic.load(Ordering::SeqCst) - began)),
    };
    Writer::new(replica.clone(), location, options)
}

fn draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), 7);
    draft.load_inline(true);
    draft
}

fn restore(location: &Repository, from: u8, at_ms: u64, into: &Path, node: u8) -> Result<(), ArchiveError> {
    let options = RestoreOptions { node: id(node), engine: None, cluster: None, other_cluster: false };
    let scratch = tempfile::tempdir().unwrap();
    Archive::open(location, id(from))?
        .unwrap()
        .restore(at_ms, into, scratch.path(), &options, &quiet)
        .map(drop)
}

/// Opens a stopped datastore. Returns its number of writes, and the hash of its state.
fn state(dir: &Path, node: u8) -> (u64, [u8; 32]) {
    let replica = Replica::open(ReplicaConfig::new(dir, id(node))).unwrap();
    let state = (draft(&replica).counter_value(&key("n")).unwrap(), replica.state_hash().unwrap());
    block_on(replica.shutdown()).unwrap();
    state
}

/// The state of a new datastore that is restored from a node's archive.
fn state_at(location: &Repository, from: u8, at_ms: u64) -> Result<(u64, [u8; 32]), ArchiveError> {
    let dir = tempfile::tempdir().unwrap();
    restore(location, from, at_ms, dir.path(), 99).map(|()| state(dir.path(), 99))
}

fn periods(location: &Repository, node: u8) -> Vec<Period> {
    Archive::open(location, id(node)).unwrap().unwrap().periods()
}

/// Every file below a folder, by its relative path.
fn files(root: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let (mut found, mut dirs) = (BTreeMap::new(), vec![root.to_owned()]);
    while let Some(dir) = dirs.pop() {
        for path in fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                dirs.push(path);
            } else {
                found.insert(path.strip_prefix(root).unwrap().to_owned(), fs::read(&path).unwrap());
            }
        }
    }
    found
}

/// A temporary folder with a snapshot location in it.
struct World {
    dir: tempfile::TempDir,
    location: Repository,
    clocks: Clocks,
}

impl World {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { location: Repository::folder(dir.path().join("backups")), dir, clocks: Clocks::new() }
    }

    fn datastore(&self, node: u8) -> PathBuf {
        self.dir.path().join(format!("node-{node}"))
    }

    /// Opens a node, and takes its first snapshot if it has none.
    fn start(&self, node: u8) -> Node {
        let node = Node::open(&self.datastore(node), node, &self.location, &self.clocks);
        node.archive();
        node
    }

    fn archive_dir(&self, node: u8) -> PathBuf {
        self.dir.path().join("backups/history").join(id(node).to_string())
    }
}
