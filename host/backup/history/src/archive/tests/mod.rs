//! Archives of real datastores, under a clock that the tests set.

mod bucket;
mod damage;
mod fixture;
mod merging;
mod periods;
mod pruning;

use parking_lot::Mutex;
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

use numax_crdt::{Key, NodeId, VersionVector};
use numax_replica::{Draft, Given, Replica, ReplicaConfig, at_rest::StateView};
use numax_snapshots::{
    Facts, Repository, RestoreOptions,
    facts::{Intent, Restore},
    quiet,
};

use super::{
    Archive, ArchiveError, Choice, Period, Plan, RestoredAt, Schedule, Verdict, Writer, WriterOptions,
};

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
    /// What each node knows about its cluster.
    facts: Arc<Mutex<BTreeMap<NodeId, Facts>>>,
}

impl Clocks {
    fn new() -> Self {
        Self { wall_ms: Arc::new(START_MS.into()), monotonic_ms: Arc::default(), facts: Arc::default() }
    }

    fn now(&self) -> u64 {
        self.wall_ms.load(Ordering::SeqCst)
    }

    fn pass(&self, ms: u64) {
        self.wall_ms.fetch_add(ms, Ordering::SeqCst);
        self.monotonic_ms.fetch_add(ms, Ordering::SeqCst);
    }

    fn facts(&self, node: NodeId) -> Facts {
        self.facts.lock().get(&node).cloned().unwrap_or_default()
    }

    /// Makes `node` know that `other` is revoked and retired.
    fn retire(&self, node: u8, other: u8) {
        let list = BTreeMap::from([(id(other).to_string(), String::new())]);
        self.facts.lock().entry(id(node)).or_default().revocations.insert(other.to_string(), list);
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

    /// Applies the batches of another node.
    fn fetch(&self, from: &Self) {
        let page = from.replica.batches_after(&self.replica.vector(), None, 1 << 20).unwrap();
        block_on(self.replica.ingest(page.batches)).unwrap();
    }

    fn close(self) {
        block_on(self.replica.shutdown()).unwrap();
    }
}

fn writer(replica: &Replica, location: &Repository, clocks: &Clocks) -> Writer {
    let monotonic = clocks.monotonic_ms.clone();
    let began = clocks.monotonic_ms.load(Ordering::SeqCst);
    let node = replica.node();
    let [for_facts, for_retired] = [clocks.clone(), clocks.clone()];
    let options = WriterOptions {
        schedule: Schedule { period: DAY, snapshot_bytes: 1000 },
        cluster: None,
        facts: Arc::new(move || Ok(for_facts.facts(node))),
        is_retired: Arc::new(move |other| for_retired.facts(node).is_revoked(other)),
        uptime: Arc::new(move || Duration::from_millis(monotonic.load(Ordering::SeqCst) - began)),
    };
    Writer::new(replica.clone(), location, options)
}

fn draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), 7);
    draft.load_inline(true);
    draft
}

fn plan(location: &Repository, from: &[u8], at_ms: Option<u64>) -> Result<Plan, ArchiveError> {
    let from = Vec::from_iter(from.iter().map(|node| id(*node).short()));
    Plan::new(
        location,
        &Choice { at_ms, from: &from, known: &Facts::default(), is_own_cluster: &|_, _| false },
    )
}

fn carry_out(
    plan: Plan,
    into: &Path,
    node: u8,
    before_switch: impl Fn(&VersionVector),
) -> Result<RestoredAt, ArchiveError> {
    let options = RestoreOptions { node: id(node), engine: None, cluster: None, other_cluster: false };
    let scratch = tempfile::tempdir().unwrap();
    let before_switch = |rows: &StateView| {
        before_switch(rows.vector());
        Ok(())
    };
    plan.restore(into, scratch.path(), &options, &before_switch, &quiet)
}

fn restore(
    location: &Repository,
    from: u8,
    at_ms: u64,
    into: &Path,
    node: u8,
) -> Result<RestoredAt, ArchiveError> {
    carry_out(plan(location, &[from], Some(at_ms))?, into, node, |_| ())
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
    restore(location, from, at_ms, dir.path(), 99).map(|_| state(dir.path(), 99))
}

fn periods(location: &Repository, node: u8) -> Vec<Period> {
    Archive::open(location, id(node)).unwrap().unwrap().periods()
}

/// Every file below a folder, by its relative path.
fn files(root: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    let mut dirs = vec![root.to_owned()];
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

    /// Restores a node from all archives, and records that as the command does.
    fn restore(&self, node: u8, at_ms: Option<u64>) -> Result<RestoredAt, ArchiveError> {
        self.clocks.pass(1000);
        let plan = plan(&self.location, &[], at_ms)?;
        let facts = plan.facts();
        carry_out(plan, &self.datastore(node), node, |writes| {
            let mut facts = facts.clone();
            facts.restores.push(Restore {
                done_ms: self.clocks.now(),
                intent: if at_ms.is_some() { Intent::Rollback } else { Intent::Latest },
                writes: writes.clone(),
            });
            self.clocks.facts.lock().insert(id(node), facts);
        })
    }

    /// The number of writes in a restore from all archives, and the verdict on each period.
    fn merged(&self, at_ms: Option<u64>) -> Result<(u64, Vec<Verdict>), ArchiveError> {
        let dir = tempfile::tempdir().unwrap();
        let done = carry_out(plan(&self.location, &[], at_ms)?, dir.path(), 99, |_| ())?;
        Ok((state(dir.path(), 99).0, done.archives.iter().filter_map(|line| line.verdict).collect()))
    }

    fn archive_dir(&self, node: u8) -> PathBuf {
        self.dir.path().join("backups/history").join(id(node).to_string())
    }
}
