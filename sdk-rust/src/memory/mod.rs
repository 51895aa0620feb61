//! numax:runtime in memory, for tests: the functions of the host with its limits and errors, and no policy but what a test
//! denies.
//!
//! A value is its writes. Each stands under an entry (a map's field, a set's element …), replaces those that its node has seen
//! there, and is read when it is the latest. So nodes merge by exchanging the writes that the other has neither seen nor seen
//! replaced: what was written at the same time as a removal stays.

pub(crate) mod docs;
pub(crate) mod lists;
mod others;
mod position;
mod values;

pub(crate) use others::{changes, cluster, info, live, messaging, passwords, timers, turn};
pub(crate) use values::{counters, local, maps, pn_counters, registers, sets};

use crate::bindings::imports::numax::runtime::common::{Error, KeyPage, Range};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{SystemTime, UNIX_EPOCH};

const MAX_NAME: usize = 8 << 10;
const MAX_VALUE: usize = 1 << 20;
const MAX_ENTRIES: usize = 10_000;
const MAX_OPERATIONS: usize = 10_000;
const MAX_BYTES: usize = 4 << 20;

type Answer<T> = Result<T, Error>;

/// A family and a key.
type Row = (&'static str, String);

/// The name of a write: when, in microseconds, and on which node.
type Dot = (u64, u64);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Write {
    /// What decides which is the latest: that of a default is 0.
    time: u64,
    value: Vec<u8>,
}

/// What a node holds, and what its turn has done.
#[derive(Clone, Debug, Default)]
struct State {
    rows: BTreeMap<Row, BTreeMap<String, BTreeMap<Dot, Write>>>,
    /// Writes that were replaced, with where they stood.
    replaced: BTreeMap<Dot, (Row, String)>,
    /// Entries that were written since somebody was told, with the node that did it.
    touched: Vec<(Row, String, u64)>,
    sent: Vec<(String, Vec<u8>)>,
}

/// A node in memory.
#[derive(Clone)]
pub(crate) struct Node {
    /// Its number, which names it.
    pub(crate) number: u64,
    state: State,
    /// The state when the turn began, once it has written.
    before: Option<State>,
    operations: usize,
    bytes: usize,
    clock: u64,
    /// Milliseconds since 1970 that a test has set.
    pub(crate) now_ms: Option<u64>,
    pub(crate) denied: BTreeSet<String>,
    /// Whether `init` runs, which may ask for timers and changes.
    pub(crate) registering: bool,
    /// Whether a request is served.
    pub(crate) serving: bool,
    /// The nodes that it is linked with, by number, and their places among those of the test.
    pub(crate) peers: BTreeMap<u64, usize>,
    /// The module that runs there.
    pub(crate) handlers: &'static crate::Handlers,
}

thread_local! {
    /// The nodes of a test. Each test runs on a thread of its own, and finds an empty one.
    static NODES: RefCell<Vec<Node>> = RefCell::new(vec![Node::new(&crate::Handlers::NONE)]);
    /// The one that calls go to.
    static HERE: Cell<usize> = const { Cell::new(0) };
}

/// Does something with the node that calls go to.
pub(crate) fn here<T>(f: impl FnOnce(&mut Node) -> T) -> T {
    NODES.with_borrow_mut(|nodes| f(&mut nodes[HERE.get()]))
}

/// Has calls go to another node.
pub(crate) fn go(node: usize) {
    HERE.set(node);
}

/// Adds a node, and has calls go there.
pub(crate) fn add(node: Node) -> usize {
    let at = NODES.with_borrow_mut(|nodes| {
        nodes.push(node);
        nodes.len() - 1
    });
    go(at);
    at
}

fn invalid<T>(what: impl Into<String>) -> Answer<T> {
    Err(Error::Invalid(what.into()))
}

impl Node {
    pub(crate) fn new(handlers: &'static crate::Handlers) -> Self {
        use std::sync::atomic::{AtomicU64, Ordering};
        static NODES: AtomicU64 = AtomicU64::new(1);
        Self {
            number: NODES.fetch_add(1, Ordering::Relaxed),
            state: State::default(),
            before: None,
            operations: 0,
            bytes: 0,
            clock: 0,
            now_ms: None,
            denied: BTreeSet::new(),
            registering: false,
            serving: false,
            peers: BTreeMap::new(),
            handlers,
        }
    }

    /// The id that a number stands for.
    pub(crate) fn id(number: u64) -> String {
        format!("{number:064x}")
    }

    pub(crate) fn commit(&mut self) {
        (self.before, self.operations, self.bytes) = (None, 0, 0);
    }

    pub(crate) fn rollback(&mut self) {
        if let Some(before) = self.before.take() {
            self.state = before;
        }
        self.commit();
    }

    fn time(&mut self) -> u64 {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = self.now_ms.unwrap_or(u64::try_from(now.as_millis()).unwrap_or(u64::MAX));
        self.clock = now.saturating_mul(1000).max(self.clock + 1);
        self.clock
    }

    /// That a call may be made: of this family, with a key and other names, and a value.
    fn check(&self, family: &str, key: &str, names: &[&str], value: &[u8]) -> Answer<()> {
        if self.denied.contains(family) {
            return Err(Error::Denied(format!("{family} = [{key:?}]")));
        }
        if key.starts_with("__nx/") {
            return invalid("keys that begin with __nx/ are reserved");
        }
        if names.iter().chain([&key]).any(|name| name.len() > MAX_NAME) {
            return invalid(format!("a name has at most {MAX_NAME} bytes"));
        }
        if value.len() > MAX_VALUE {
            return invalid(format!("a value has at most {MAX_VALUE} bytes"));
        }
        Ok(())
    }

    /// Counts an operation against the turn's limits, before it is done.
    fn charge(&mut self, bytes: usize) -> Answer<()> {
        if self.operations == MAX_OPERATIONS || self.bytes + bytes > MAX_BYTES {
            return invalid("batch too large: write the rest in another turn");
        }
        self.before.get_or_insert_with(|| self.state.clone());
        self.operations += 1;
        self.bytes += bytes;
        Ok(())
    }

    /// The latest write of an entry.
    fn read(&self, family: &'static str, key: &str, entry: &str) -> Option<&[u8]> {
        let writes = self.state.rows.get(&(family, key.to_owned()))?.get(entry)?;
        let latest = writes.iter().max_by_key(|(dot, write)| (write.time, **dot));
        latest.map(|(_, write)| write.value.as_slice())
    }

    /// Every entry of a value with what it reads, in byte order.
    fn entries(&self, family: &'static str, key: &str) -> Vec<(String, Vec<u8>)> {
        let Some(row) = self.state.rows.get(&(family, key.to_owned())) else { return Vec::new() };
        row.keys()
            .filter_map(|entry| Some((entry.clone(), self.read(family, key, entry)?.to_vec())))
            .collect()
    }

    /// The keys of a family that have a value.
    fn keys(&self, family: &'static str) -> Vec<String> {
        self.state.rows.keys().filter(|(of, _)| *of == family).map(|(_, key)| key.clone()).collect()
    }

    /// Replaces what stands at an entry, with nothing if there is no value. Charged already.
    fn put(
        &mut self,
        family: &'static str,
        key: &str,
        entry: &str,
        value: Option<Vec<u8>>,
        time: Option<u64>,
    ) {
        let row = (family, key.to_owned());
        let dot = (self.time(), self.number);
        let entries = self.state.rows.entry(row.clone()).or_default();
        for (old, _) in entries.remove(entry).unwrap_or_default() {
            self.state.replaced.insert(old, (row.clone(), entry.to_owned()));
        }
        if let Some(value) = value {
            let write = Write { time: time.unwrap_or(dot.0), value };
            entries.entry(entry.to_owned()).or_default().insert(dot, write);
        } else if entries.is_empty() {
            self.state.rows.remove(&row);
        }
        self.state.touched.push((row, entry.to_owned(), self.number));
    }

    /// Checks, charges and puts.
    fn write(
        &mut self,
        family: &'static str,
        key: &str,
        entry: &str,
        value: Option<&[u8]>,
        time: Option<u64>,
    ) -> Answer<()> {
        let bytes = value.unwrap_or_default();
        self.check(family, key, &[entry], bytes)?;
        self.charge(key.len() + entry.len() + bytes.len() + 8)?;
        self.put(family, key, entry, value.map(<[u8]>::to_vec), time);
        Ok(())
    }

    /// Takes what another node has and this one has not.
    pub(crate) fn merge(&mut self, other: &Self) {
        let replicated = |row: &Row| row.0 != "local";
        for (row, entries) in other.state.rows.iter().filter(|(row, _)| replicated(row)) {
            for (entry, writes) in entries {
                for (dot, write) in writes.iter().filter(|(dot, _)| !self.state.replaced.contains_key(dot)) {
                    let here =
                        self.state.rows.entry(row.clone()).or_default().entry(entry.clone()).or_default();
                    if here.insert(*dot, write.clone()).is_none() {
                        self.state.touched.push((row.clone(), entry.clone(), other.number));
                    }
                }
            }
        }
        for (dot, (row, entry)) in other.state.replaced.iter().filter(|(_, (row, _))| replicated(row)) {
            self.state.replaced.insert(*dot, (row.clone(), entry.clone()));
            let Some(entries) = self.state.rows.get_mut(row) else { continue };
            let Some(writes) = entries.get_mut(entry) else { continue };
            if writes.remove(dot).is_some() {
                self.state.touched.push((row.clone(), entry.clone(), other.number));
            }
            if writes.is_empty() {
                entries.remove(entry);
            }
            if entries.is_empty() {
                self.state.rows.remove(row);
            }
        }
        self.clock = self.clock.max(other.clock);
    }

    /// The changes and messages that nobody was told of yet.
    pub(crate) fn news(&mut self) -> (Vec<crate::Change>, Vec<crate::Message>) {
        let mut changes: BTreeMap<Row, crate::Change> = BTreeMap::new();
        for (row, entry, node) in std::mem::take(&mut self.state.touched) {
            let (family, key) = row.clone();
            if family == "local" {
                continue;
            }
            let change = changes.entry(row.clone()).or_insert_with(|| crate::Change {
                family: family.to_owned(),
                key,
                entries: Vec::new(),
                removed: false,
                remote: false,
                node: None,
            });
            (change.remote, change.node) = (node != self.number, Some(Self::id(node)));
            change.removed |= !self.state.rows.get(&row).is_some_and(|entries| entries.contains_key(&entry));
            let name = entry.trim_end_matches(lists::MOVED).to_owned();
            if ["maps", "sets", "lists"].contains(&family) && !change.entries.contains(&name) {
                change.entries.push(name);
            }
        }
        let node = Self::id(self.number);
        let message = |(topic, payload)| crate::Message { topic, payload, node: node.clone() };
        (
            changes.into_values().collect(),
            std::mem::take(&mut self.state.sent).into_iter().map(message).collect(),
        )
    }
}

/// An entry in its order: its name, where it stands, and its value.
type Placed<V> = (String, String, V);

/// What of a collection lies within a range, in the order of the places. `stands` finds the places of the bounds.
fn select<V>(mut all: Vec<Placed<V>>, within: &Range, stands: impl Fn(&str) -> String) -> Vec<Placed<V>> {
    let (after, before) = (within.after.as_deref().map(&stands), within.before.as_deref().map(&stands));
    all.retain(|(name, place, _)| {
        name.starts_with(&within.prefix)
            && after.as_ref().is_none_or(|after| place > after)
            && before.as_ref().is_none_or(|before| place < before)
    });
    if within.backwards {
        all.reverse();
    }
    if within.limit > 0 {
        // One more, to see whether there is more.
        all.truncate(within.limit as usize + 1);
    }
    all
}

/// As much of what was selected as a page holds, and where to go on.
fn page<V>(
    found: Vec<Placed<V>>,
    within: &Range,
    size: impl Fn(&V) -> usize,
) -> (Vec<(String, V)>, Option<String>) {
    let limit = if within.limit == 0 { MAX_ENTRIES } else { MAX_ENTRIES.min(within.limit as usize) };
    let (mut entries, mut bytes) = (Vec::<(String, V)>::new(), 0);
    for (name, _, value) in found {
        bytes += name.len() + size(&value);
        if !entries.is_empty() && (entries.len() == limit || bytes > MAX_VALUE) {
            let next = entries.last().map(|(name, _)| name.clone());
            return (entries, next);
        }
        entries.push((name, value));
    }
    (entries, None)
}

/// Entries that stand where their names do.
fn by_name<V>(entries: impl IntoIterator<Item = (String, V)>) -> Vec<Placed<V>> {
    entries.into_iter().map(|(name, value)| (name.clone(), name, value)).collect()
}

/// A page of a family's keys.
fn keys(family: &'static str, within: &Range) -> Answer<KeyPage> {
    here(|node| {
        node.check(family, &format!("{}*", within.prefix), &[], &[])?;
        let all = by_name(node.keys(family).into_iter().map(|key| (key, ())));
        let (keys, next) = page(select(all, within, str::to_owned), within, |()| 0);
        Ok(KeyPage { keys: keys.into_iter().map(|(key, ())| key).collect(), next })
    })
}

/// Removes what was selected, as far as the turn goes.
fn clear<V>(
    node: &mut Node,
    mut found: Vec<Placed<V>>,
    within: &Range,
    mut remove: impl FnMut(&mut Node, &str) -> Answer<()>,
) -> bool {
    if within.limit > 0 {
        found.truncate(within.limit as usize);
    }
    found.iter().all(|(name, ..)| remove(node, name).is_ok())
}
