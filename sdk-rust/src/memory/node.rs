//! A node in memory: a log of writes, and an index of those that are not replaced. See `docs/design/sdks.md`.

use super::limits::{Lock, Turn};
use crate::id::Ids;
use crate::{Change, Handlers, Message, OpKind, Peer, PeerState, RemoteOp};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

/// A family and a key.
type Row = (&'static str, String);

/// The patterns of each grant, by its path such as `maps.read`. A flag that is true has the pattern `true`.
pub(crate) type Grants = BTreeMap<String, Vec<String>>;

/// Replaces what its node has seen at an entry (a map's field, a set's element …); by nothing if there is no value.
pub(crate) struct Write {
    pub(super) row: Row,
    pub(super) entry: String,
    pub(super) value: Option<Vec<u8>>,
    node: usize,
    /// Of concurrent writes the latest is read. A default has no time.
    time: Option<SystemTime>,
    pub(super) number: u32,
    pub(super) replaces: Vec<u32>,
}

impl Write {
    /// What this did to its value; none if readers see no difference.
    fn kind(&self) -> Option<OpKind> {
        let is_new = self.replaces.is_empty();
        Some(match self.row.0 {
            "receipts" | "jobs" => return None,
            "pn-counters" if self.entry.starts_with('-') => OpKind::Decrement,
            "counters" | "pn-counters" => OpKind::Increment,
            "docs" => OpKind::Edit,
            _ if self.value.is_none() => OpKind::Remove,
            "sets" if is_new => OpKind::Add,
            "sets" => return None,
            "lists" if is_new => OpKind::Insert,
            "moves" => OpKind::Insert,
            _ => OpKind::Set,
        })
    }
}

/// One state of a job.
#[cfg(feature = "json")]
#[derive(Clone)]
pub(crate) struct Stored {
    pub queue: String,
    pub id: String,
    pub key: Option<String>,
    pub payload: Vec<u8>,
    pub due: SystemTime,
    /// Its place in the order of enqueuing.
    pub number: u32,
    pub attempts: u32,
    pub error: Option<String>,
    /// A finished job only refuses its key.
    pub is_finished: bool,
    /// When a finished or failed job is removed. `None` while it waits.
    pub kept_until: Option<SystemTime>,
}

/// One thread of control on a node: the test itself with the number 0, or one of its concurrent functions.
#[derive(Default)]
pub(crate) struct Task {
    pub number: usize,
    pub turn: Turn,
    pub is_serving: bool,
    /// Whether it runs a handler other than that of requests.
    pub is_handling: bool,
    /// What the `live` calls have named, until the response to a GET request begins.
    pub live: Option<BTreeSet<String>>,
    /// The uncommitted writes, while another task runs.
    pub writes: Vec<Arc<Write>>,
    /// The open uploads of the current call, by id.
    pub uploads: BTreeMap<u64, super::transfers::Upload>,
    /// The files that the current request can respond with, by token.
    #[cfg(feature = "http")]
    pub(super) downloads: BTreeMap<String, super::transfers::Download>,
    pub wants: Option<Lock>,
    pub is_waiting: bool,
}

#[derive(Default)]
pub(crate) struct Node {
    /// Its place among the nodes of the test.
    pub number: usize,
    pub handlers: Option<&'static Handlers>,
    /// The names of the timers that were registered.
    pub timers: Vec<String>,
    pub denied: BTreeSet<String>,
    pub peers: BTreeSet<usize>,
    /// Its peers, and those that were cut off.
    pub ever_linked: BTreeSet<usize>,
    pub env: BTreeMap<String, String>,
    /// The limit on a request's body that a test has set.
    #[cfg(feature = "http")]
    pub max_body: Option<usize>,
    /// The task that runs.
    pub task: Task,
    /// The other tasks that have not finished, in order of arrival.
    pub queue: Vec<Task>,
    pub ids: Ids,
    /// The time that a test has set.
    pub now: Option<SystemTime>,
    /// The first time that a test has set. `Some(None)` once the schedules' first occurrences are stored.
    pub schedules_start: Option<Option<SystemTime>>,
    pub log: Vec<Arc<Write>>,
    pub rows: BTreeMap<Row, BTreeMap<String, Vec<Arc<Write>>>>,
    /// For each uncommitted write, what its entry held before.
    undo: Vec<Vec<Arc<Write>>>,
    /// How much of the log was told.
    told: usize,
    clock: Option<SystemTime>,
}

/// The nodes of a test. The threads of its concurrent tasks share them.
pub(crate) struct World {
    nodes: Mutex<Vec<Node>>,
    /// Signals that a node has started another task.
    switched: Condvar,
    numbers: AtomicU32,
    pub grants: Mutex<Option<Grants>>,
    /// The queues of the policy, if the test has passed one.
    #[cfg(feature = "json")]
    pub queues: Mutex<Option<BTreeMap<String, super::queues::Settings>>>,
    #[cfg(feature = "json")]
    pub jobs: Mutex<Vec<Arc<Stored>>>,
    #[cfg(feature = "test-sql")]
    pub tables: Mutex<Vec<super::sql::tables::Table>>,
}

thread_local! {
    /// Each test runs on a thread of its own, and finds an empty node.
    static WORLD: RefCell<Arc<World>> = RefCell::new(Arc::new(World {
        nodes: Mutex::new(vec![Node::default()]),
        switched: Condvar::new(),
        numbers: AtomicU32::new(1),
        grants: Mutex::default(),
        #[cfg(feature = "json")]
        queues: Mutex::default(),
        #[cfg(feature = "json")]
        jobs: Mutex::default(),
        #[cfg(feature = "test-sql")]
        tables: Mutex::default(),
    }));
    /// The node that calls go to.
    pub(crate) static HERE: Cell<usize> = const { Cell::new(0) };
}

impl World {
    pub fn current() -> Arc<Self> {
        WORLD.with_borrow(Arc::clone)
    }

    /// Makes these the nodes of this thread.
    pub fn enter(self: Arc<Self>) {
        WORLD.set(self);
    }

    pub fn notify(&self) {
        self.switched.notify_all();
    }

    /// Wakes the task that the node has started, and blocks until it starts the one with this number.
    pub fn wait_for_task(&self, node: usize, number: usize) {
        self.notify();
        drop(self.switched.wait_while(self.nodes(), |nodes| nodes[node].task.number != number));
    }

    fn nodes(&self) -> MutexGuard<'_, Vec<Node>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) fn on<T>(node: usize, f: impl FnOnce(&mut Node) -> T) -> T {
    WORLD.with_borrow(|world| f(&mut world.nodes()[node]))
}

pub(crate) fn here<T>(f: impl FnOnce(&mut Node) -> T) -> T {
    on(HERE.get(), f)
}

pub(crate) fn add(handlers: &'static Handlers) -> usize {
    let world = World::current();
    let mut nodes = world.nodes();
    let number = nodes.len();
    nodes.push(Node { number, handlers: Some(handlers), ..Node::default() });
    number
}

pub(super) fn next_number() -> u32 {
    WORLD.with_borrow(|world| world.numbers.fetch_add(1, Ordering::Relaxed))
}

pub(super) fn id(node: usize) -> String {
    format!("{node:064x}")
}

/// A node as others see it.
pub(crate) fn peer(node: usize, state: PeerState) -> Peer {
    Peer { id: id(node), name: String::new(), addresses: Vec::new(), state, rtt_micros: None }
}

impl Node {
    pub fn time(&self) -> SystemTime {
        self.now.unwrap_or_else(SystemTime::now)
    }

    pub fn commit(&mut self) {
        self.undo.clear();
        self.task.turn = Turn::default();
    }

    /// The log without the writes of the open turn.
    pub fn committed(&self) -> &[Arc<Write>] {
        &self.log[..self.log.len() - self.undo.len()]
    }

    /// The writes of the open turn.
    #[cfg(feature = "test-sql")]
    pub fn uncommitted(&self) -> &[Arc<Write>] {
        &self.log[self.committed().len()..]
    }

    /// Takes the uncommitted writes out of the log and the index.
    pub fn suspend(&mut self) -> Vec<Arc<Write>> {
        let writes = self.log.split_off(self.log.len() - self.undo.len());
        for (write, before) in writes.iter().zip(self.undo.drain(..)).rev() {
            let row = self.rows.entry(write.row.clone()).or_default();
            if before.is_empty() {
                row.remove(&write.entry);
            } else {
                row.insert(write.entry.clone(), before);
            }
        }
        writes
    }

    /// Repeats suspended writes on top of what other turns have committed since.
    pub fn resume(&mut self, writes: &[Arc<Write>]) {
        for write in writes {
            let default = write.time.is_none();
            if !default || self.writes(&write.row, &write.entry).is_empty() {
                self.write(write.row.clone(), &write.entry, write.value.clone(), default);
            }
        }
    }

    fn apply(&mut self, write: &Arc<Write>) {
        self.log.push(write.clone());
        self.clock = self.clock.max(write.time);
        let row = self.rows.entry(write.row.clone()).or_default();
        let left = row.entry(write.entry.clone()).or_default();
        left.push(write.clone());
        left.retain(|old| old.value.is_some() && !write.replaces.contains(&old.number));
        if left.is_empty() {
            row.remove(&write.entry);
        }
    }

    /// Takes what another node's log has and this one has not.
    pub fn merge(&mut self, log: &[Arc<Write>]) {
        let seen: BTreeSet<_> = self.log.iter().map(|write| write.number).collect();
        let replicated = log.iter().filter(|write| !["local", "messaging"].contains(&write.row.0));
        replicated.filter(|write| !seen.contains(&write.number)).for_each(|write| self.apply(write));
        self.commit();
    }

    /// Like [`merge`](Self::merge), but the open turn goes on.
    pub fn merge_before_turn(&mut self, log: &[Arc<Write>]) {
        let writes = self.suspend();
        let turn = std::mem::take(&mut self.task.turn);
        self.merge(log);
        self.task.turn = turn;
        self.resume(&writes);
    }

    fn writes(&self, row: &Row, entry: &str) -> &[Arc<Write>] {
        self.rows.get(row).and_then(|row| row.get(entry)).map_or(&[], Vec::as_slice)
    }

    pub fn read(&self, row: &Row, entry: &str) -> Option<Vec<u8>> {
        self.view(row, entry).map(Vec::from)
    }

    pub fn view(&self, row: &Row, entry: &str) -> Option<&[u8]> {
        self.writes(row, entry).iter().max_by_key(|write| (write.time, write.number))?.value.as_deref()
    }

    pub fn write(&mut self, row: Row, entry: &str, value: Option<Vec<u8>>, default: bool) {
        let time = if default { None } else { self.clock.max(Some(self.time())) };
        let replaces = self.writes(&row, entry).iter().map(|write| write.number).collect();
        self.undo.push(self.writes(&row, entry).to_vec());
        let entry = entry.to_owned();
        let node = self.number;
        let number = next_number();
        self.apply(&Arc::new(Write { row, entry, value, node, time, number, replaces }));
    }

    /// The operations of other nodes among the [`news`](Self::news): the last one of each kind on each value.
    pub fn remote_ops(&self) -> Vec<RemoteOp> {
        let mut seen = BTreeSet::new();
        let mut ops = Vec::new();
        for write in self.log[self.told..].iter().rev().filter(|write| write.node != self.number) {
            let family = if write.row.0 == "moves" { "lists" } else { write.row.0 };
            let key = &write.row.1;
            if let Some(kind) = write.kind().filter(|kind| seen.insert((family, key, *kind as u8))) {
                ops.push(RemoteOp {
                    family: family.into(),
                    key: key.clone(),
                    kind,
                    node: Some(id(write.node)),
                });
            }
        }
        ops.reverse();
        ops
    }

    /// The changes and messages that nobody was told of yet.
    pub fn news(&mut self) -> (Vec<Change>, Vec<Message>) {
        let mut values = BTreeMap::<Row, (BTreeSet<_>, _)>::new();
        let mut messages = Vec::new();
        for write in &self.log[std::mem::replace(&mut self.told, self.log.len())..] {
            let (family, key) = write.row.clone();
            if let ("messaging", Some(payload)) = (family, &write.value) {
                messages.push(Message { topic: key, payload: payload.clone(), node: id(write.node) });
                continue;
            }
            let family = if family == "moves" { "lists" } else { family };
            let (names, node) = values.entry((family, key)).or_default();
            names.insert(write.entry.clone());
            *node = write.node;
        }
        let changes = values.into_iter().map(|(row, (names, node))| {
            let removed = names.iter().any(|name| self.writes(&row, name).is_empty());
            let named = ["maps", "sets", "lists"].contains(&row.0) && names.len() <= 1000;
            let entries = if named { Vec::from_iter(names) } else { Vec::new() };
            let remote = node != self.number;
            let node = Some(id(node));
            Change { family: row.0.to_owned(), key: row.1, entries, removed, remote, node }
        });
        (changes.collect(), messages)
    }
}
