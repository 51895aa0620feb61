//! A node in memory: a log of writes, and an index of those that are not replaced. See `docs/design/sdks.md`.

use crate::{Change, Handlers, Message, Peer, PeerState};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::SystemTime;

/// A family and a key.
type Row = (&'static str, String);

/// Replaces what its node has seen at an entry (a map's field, a set's element …); by nothing if there is no value.
pub(crate) struct Write {
    row: Row,
    entry: String,
    value: Option<Vec<u8>>,
    node: usize,
    /// Of concurrent writes the latest is read. A default has no time.
    time: Option<SystemTime>,
    number: u32,
    replaces: Vec<u32>,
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
    pub serving: bool,
    /// The time that a test has set.
    pub now: Option<SystemTime>,
    pub log: Vec<Rc<Write>>,
    pub rows: BTreeMap<Row, BTreeMap<String, Vec<Rc<Write>>>>,
    /// What the turn has written: by entry, and in all.
    pub sizes: BTreeMap<(Row, String), usize>,
    pub bytes: usize,
    /// How much of the log is committed, and how much of it was told.
    committed: usize,
    told: usize,
    clock: Option<SystemTime>,
}

thread_local! {
    /// The nodes of a test. Each test runs on a thread of its own, and finds an empty one.
    static NODES: RefCell<Vec<Node>> = RefCell::new(vec![Node::default()]);
    /// The one that calls go to.
    pub(crate) static HERE: Cell<usize> = const { Cell::new(0) };
    static NUMBERS: Cell<u32> = const { Cell::new(1) };
}

pub(crate) fn on<T>(node: usize, f: impl FnOnce(&mut Node) -> T) -> T {
    NODES.with_borrow_mut(|nodes| f(&mut nodes[node]))
}

pub(crate) fn here<T>(f: impl FnOnce(&mut Node) -> T) -> T {
    on(HERE.get(), f)
}

pub(crate) fn add(handlers: &'static Handlers) -> usize {
    let number = NODES.with_borrow(Vec::len);
    NODES.with_borrow_mut(|nodes| nodes.push(Node { number, handlers: Some(handlers), ..Node::default() }));
    number
}

pub(super) fn next_number() -> u32 {
    NUMBERS.replace(NUMBERS.get() + 1)
}

pub(super) fn id(node: usize) -> String {
    format!("{node:064x}")
}

/// A node as others see it.
pub(crate) fn peer(node: usize, state: PeerState) -> Peer {
    Peer { id: id(node), name: String::new(), addresses: Vec::new(), state, rtt_micros: None }
}

impl Node {
    pub fn commit(&mut self) {
        (self.committed, self.sizes, self.bytes) = (self.log.len(), BTreeMap::new(), 0);
    }

    pub fn rollback(&mut self) {
        self.rows.clear();
        std::mem::take(&mut self.log).iter().take(self.committed).for_each(|write| self.apply(write));
        self.commit();
    }

    fn apply(&mut self, write: &Rc<Write>) {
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
    pub fn merge(&mut self, log: &[Rc<Write>]) {
        let seen: BTreeSet<_> = self.log.iter().map(|write| write.number).collect();
        let replicated = log.iter().filter(|write| !["local", "messaging"].contains(&write.row.0));
        replicated.filter(|write| !seen.contains(&write.number)).for_each(|write| self.apply(write));
    }

    fn writes(&self, row: &Row, entry: &str) -> &[Rc<Write>] {
        self.rows.get(row).and_then(|row| row.get(entry)).map_or(&[], Vec::as_slice)
    }

    pub fn read(&self, row: &Row, entry: &str) -> Option<Vec<u8>> {
        self.writes(row, entry).iter().max_by_key(|write| (write.time, write.number))?.value.clone()
    }

    pub fn write(&mut self, row: Row, entry: &str, value: Option<Vec<u8>>, default: bool) {
        let time = if default { None } else { self.clock.max(self.now.or(Some(SystemTime::now()))) };
        let replaces = self.writes(&row, entry).iter().map(|write| write.number).collect();
        let (entry, node, number) = (entry.to_owned(), self.number, next_number());
        self.apply(&Rc::new(Write { row, entry, value, node, time, number, replaces }));
    }

    /// The changes and messages that nobody was told of yet.
    pub fn news(&mut self) -> (Vec<Change>, Vec<Message>) {
        let (mut values, mut messages) = (BTreeMap::<Row, (BTreeSet<_>, _)>::new(), Vec::new());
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
            let (remote, node) = (node != self.number, Some(id(node)));
            Change { family: row.0.to_owned(), key: row.1, entries, removed, remote, node }
        });
        (changes.collect(), messages)
    }
}
