//! Looking into nodes: do they keep their promises?

use crate::act::TURN_KEY;
use crate::families::{Value, with_rows};
use crate::model::{Visible, visible};
use crate::node::Node;
use crate::oracle::show;
use crate::world::World;
use bytes::Bytes;
use numax_crdt::{BatchHeader, Dot, Origin, Told, VersionVector};
use numax_replica::{Applied, Core, Draft, DraftError, Health};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How far ahead of its own clock a node may be drawn, in milliseconds: what the data model says.
const MAX_SKEW_MS: u64 = 60_000;

impl World<'_> {
    /// A node is back: it has what was promised, its log says what its vector says, and its rows are those of its log.
    pub(crate) fn inspect_start(&mut self, node: usize, vector: &VersionVector) {
        let damaged = self.nodes.get(node).is_some_and(|machine| machine.storage.damaged);
        if damaged {
            // What decayed is lost here, and must be known to be.
            self.oracle.replaced(node, VersionVector::default());
            // Peers give back what the log lost at its end, but not the node-local part.
            let machine = self.nodes.get_mut(node).into_iter();
            machine.for_each(|machine| machine.storage.locals.retain(|(dot, _)| vector.covers(*dot)));
        }
        self.oracle.returned(node, vector);
        if damaged && self.quiet {
            self.count_what_is_there();
        }
        self.inspect_log(node);
        if let Some(machine) = self.nodes.get_mut(node).filter(|machine| machine.life.is_some())
            && std::mem::take(&mut machine.must_repair)
        {
            machine.storage.sound();
        }
        if self.nodes.len() < 5 {
            self.inspect_rows(node);
        }
        self.inspect_turn(node, vector);
    }

    /// A group was committed: each batch came once, in order, and readers see what was written.
    pub(crate) fn inspect_group(&mut self, node: usize, applied: &[Arc<Applied>]) {
        let Some(core) = self.nodes.get(node).and_then(|node| Some(&node.life.as_ref()?.store.core)) else {
            return;
        };
        let vector = core.rows_vector();
        let sick = core.health() != Health::Ok;
        self.trace.note((self.now, "commit", node, applied.len(), applied.last().map(|last| last.dot)));
        self.stats.applied += applied.len() as u64;
        let replaced = applied.iter().any(|applied| applied.dot.is_none());
        let mut written = Vec::new();
        // A session's batch depends on what its node had when it was proposed, and any node may publish it.
        let is_own = |applied: &Applied| {
            !applied.remote && applied.dot.is_some_and(|dot| !self.holders.sessions.contains(&dot.origin))
        };
        let own_last = applied.last().filter(|applied| is_own(applied));
        for applied in applied {
            let Some(dot) = applied.dot else {
                self.stats.transfers += 1;
                self.oracle.transferred(node, vector);
                continue;
            };
            if replaced || !vector.covers(dot) {
                // During a transfer batches are taken that the rows are not ready for.
                self.oracle.payload(node, dot, &applied.bytes, None);
            } else {
                self.oracle.applied(node, dot, &applied.bytes, !is_own(applied));
            }
            if let (true, Ok(header)) = (is_own(applied), BatchHeader::peek(&applied.bytes)) {
                self.oracle.wrote(node, dot, header.hlc, self.config.max_skew_ms.min(MAX_SKEW_MS));
                written.push(dot);
            }
        }
        if sick {
            // The log failed with this group, and what was not synced before may not be shown any more.
            self.oracle.taken_back(node, vector);
        }
        self.oracle.vector(node, vector);
        written.into_iter().for_each(|dot| self.inspect_origin(node, dot));
        if let Some(machine) = self.nodes.get_mut(node).filter(|_| replaced) {
            // All rows were replaced: what was lost of the old ones is back.
            machine.storage.rotten = false;
        }
        if let Some(last) = own_last {
            self.inspect_written(node, &last.bytes);
        }
        self.inspect_changed_records(node, applied);
    }

    /// A node has read something for its protocol.
    pub(crate) fn inspect_read(&mut self, node: usize, told: &Result<Told, String>, must_succeed: bool) {
        let Some(machine) = self.nodes.get_mut(node) else { return };
        match told {
            Ok(Told::Log(Some(page))) => {
                for batch in &page.batches {
                    if let Ok(header) = BatchHeader::peek(batch) {
                        self.oracle.payload(node, header.dot(), batch, None);
                    }
                }
            }
            // Whatever was lost is back.
            Ok(Told::State(_)) => machine.storage.rotten = false,
            // A full disk may stand in the way of what is still in memory.
            Err(error) if must_succeed && !machine.bad_disk => {
                self.oracle.violation("log", format!("node {node} cannot read its log: {error}"));
            }
            _ => {}
        }
    }

    /// The node-local part of the last turn that has one is there exactly if its replicated part is.
    fn inspect_turn(&mut self, node: usize, vector: &VersionVector) {
        let Some(machine) = self.nodes.get(node).filter(|machine| !machine.storage.damaged) else { return };
        let Some(life) = &machine.life else { return };
        let found = with_rows(&mut Draft::new(life.store.core.reader(), 0), |draft| draft.kv_get(TURN_KEY));
        let found: Option<u64> = match found {
            Ok(bytes) => bytes.and_then(|bytes| std::str::from_utf8(&bytes).ok()?.parse().ok()),
            Err(error) => return self.unreadable(node, &error),
        };
        let locals = &machine.storage.locals;
        let last = locals.iter().rposition(|(dot, _)| vector.covers(*dot));
        let at = locals.iter().rposition(|(_, turn)| Some(*turn) == found);
        // A turn whose commit was not answered may have come after.
        let unanswered = found.is_some() && at.is_none();
        if last > at && !unanswered && !self.plan.twins {
            let last = last.and_then(|last| locals.get(last));
            let detail =
                format!("node {node} has the node-local part of turn {found:?} alone, and not of {last:?}");
            self.oracle.violation("turns", detail);
        }
    }

    /// A batch leaves only when a power cut would spare its node-local part. Waiting for a power cut to show it would
    /// take hundreds of runs: it has to come within one sync, and the next turn covers its traces.
    pub(crate) fn inspect_leaving(&mut self, node: usize, leaving: &[Arc<Applied>]) {
        let Some(Node { life: Some(life), storage, .. }) = self.nodes.get(node) else { return };
        let synced = life.store.core.synced_position();
        for applied in leaving.iter().filter(|applied| !applied.remote && applied.position > synced) {
            if let Some((dot, _)) = storage.locals.last().filter(|(dot, _)| Some(*dot) == applied.dot) {
                self.oracle.violation(
                    "turns",
                    format!("node {node} sends {dot} before its node-local part is synced"),
                );
            }
        }
    }

    /// A process writes under one origin: that of the one before, if that ended in order and nothing happened since.
    pub(crate) fn inspect_origin(&mut self, node: usize, dot: Dot) {
        let twins = self.plan.twins;
        let Some(machine) = self.nodes.get_mut(node) else { return };
        let (bad_disk, Some(life)) = (machine.bad_disk, &mut machine.life) else { return };
        let before = life.origin.replace(dot.origin);
        if let Some(before) = before.filter(|before| *before != dot.origin && !bad_disk && !twins) {
            let detail = format!("node {node} writes {dot} and not under {before}, without need");
            self.oracle.violation("origins", detail);
        }
    }

    /// A disk that failed is replaced by starting anew, as a supervisor would.
    pub(crate) fn inspect_health(&mut self, node: usize) {
        let Some(life) = self.nodes.get(node).and_then(|node| node.life.as_ref()) else { return };
        if life.store.core.health() != Health::Ok {
            self.crash(node, crate::plan::Crash::Process, 1_000);
        }
    }

    /// The log holds, without gaps and in causal order, what the vector says.
    fn inspect_log(&mut self, node: usize) {
        let Some(life) = self.nodes.get_mut(node).and_then(|node| node.life.as_mut()) else { return };
        let batches = match read_log(&mut life.store.core) {
            Ok(batches) => batches,
            Err(_) if self.nodes.get(node).is_some_and(|machine| machine.storage.damaged) => {
                return self.begin_anew(node);
            }
            Err(error) => return self.oracle.violation("log", format!("node {node}: {error}")),
        };
        let Some(life) = self.nodes.get(node).and_then(|node| node.life.as_ref()) else { return };
        let start = life.store.core.unlogged();
        let vector = life.store.core.rows_vector().clone();
        let mut logged = BTreeSet::new();
        for (dot, bytes) in &batches {
            self.oracle.payload(node, *dot, bytes, None);
            // What a transfer that was given up had kept comes again later.
            logged.insert(*dot);
        }
        let lacks = |(origin, last): (&Origin, u64)| {
            let dots = (start.get(origin) + 1..=last).map(|seq| Dot { origin: *origin, seq });
            dots.into_iter().find(|dot| !logged.contains(dot))
        };
        if let Some(dot) = vector.iter().find_map(lacks) {
            let detail = format!("node {node} lacks {dot} in its log, which begins after {}", show(&start));
            self.oracle.violation("log", detail);
        }
        self.oracle.vector(node, &vector);
    }

    /// A reader sees what all batches make of everything that this node has applied.
    fn inspect_rows(&mut self, node: usize) {
        let good = |machine: &&Node| !machine.storage.rotten && !self.plan.twins;
        let Some(life) = self.nodes.get(node).filter(good).and_then(|node| node.life.as_ref()) else {
            return;
        };
        let want: &Visible = &self.oracle.visible(life.store.core.rows_vector());
        match visible(&mut Draft::new(life.store.core.reader(), 0)) {
            Ok(have) if have == *want => {}
            Ok(have) => {
                let (differs, item) = difference(want, &have);
                let history = item.map(|(key, item)| self.oracle.history(&key, &item)).unwrap_or_default();
                let detail = format!("node {node} does not read what it applied: {differs}{history}");
                self.oracle.violation("state", detail);
            }
            Err(error) => self.unreadable(node, &error),
        }
    }

    /// A node's rows cannot be read.
    pub(crate) fn unreadable(&mut self, node: usize, error: &DraftError) {
        if !self.died(node) && !self.suspect(node) {
            self.oracle.violation("state", format!("node {node} cannot be read: {error}"));
        }
    }

    /// Whether all nodes run and have applied the same, with nothing under way.
    pub(crate) fn agree(&self) -> bool {
        let mut vectors = self.nodes.iter().filter(|node| !node.gone).map(|node| {
            let idle = |life: &&crate::node::Life| {
                let core = &life.store.core;
                let done =
                    life.waiting.is_empty() && life.queue.is_empty() && core.vector() == *core.rows_vector();
                done && core.transfer_state().is_none() && !node.storage.rotten
            };
            let life = node.life.as_ref().filter(idle)?;
            Some(life.store.core.rows_vector())
        });
        let first = vectors.next().flatten();
        first.is_some() && vectors.all(|vector| vector == first)
    }

    /// Whether all nodes that run have the same rows.
    pub(crate) fn have_equal_rows(&self) -> bool {
        self.lives().map(|life| life.store.core.state_hash().ok()).collect::<BTreeSet<_>>().len() == 1
    }

    /// What stands between the nodes and agreement, for a report.
    pub(crate) fn disagreement(&self) -> String {
        let of = |(index, node): (usize, &Node)| match &node.life {
            None if node.gone => format!("node {index} is gone"),
            None => format!("node {index} is down"),
            Some(_) if node.storage.rotten => format!("node {index} has lost rows"),
            Some(life) => {
                let all: u64 = life.store.core.rows_vector().iter().map(|(_, seq)| seq).sum();
                let peers = life.cluster.peers().len();
                let pending = life.store.core.pending();
                let transfer = life.store.core.transfer_state().map(|state| (state.from, state.finishing));
                format!(
                    "node {index} has {all} batches, {peers} peers, {pending} pending, transfer {transfer:?}"
                )
            }
        };
        let all: Vec<String> = self.nodes.iter().enumerate().map(of).collect();
        all.join("; ")
    }

    /// At the end: everything that was acknowledged is everywhere, and all is the same.
    pub(crate) fn inspect_all(&mut self) {
        let mut hashes = Vec::new();
        for node in 0..self.nodes.len() {
            if self.nodes.get(node).is_none_or(|node| node.gone) {
                continue;
            }
            self.inspect_log(node);
            self.inspect_rows(node);
            let Some(life) = self.nodes.get(node).and_then(|node| node.life.as_ref()) else { continue };
            let vector = life.store.core.rows_vector().clone();
            match life.store.core.state_hash() {
                Ok(hash) => hashes.push(hash),
                Err(error) => self.oracle.violation("state", format!("node {node} cannot be read: {error}")),
            }
            self.oracle.complete(node, &vector);
            self.inspect_confirmed(node, &vector);
        }
        if hashes.windows(2).any(|pair| pair.first() != pair.last()) {
            self.oracle.violation("convergence", "equal vectors, but not equal states".into());
        }
        let Some(life) = self.nodes.iter().find_map(|node| node.life.as_ref()) else { return };
        let Ok(all) = visible(&mut Draft::new(life.store.core.reader(), 0)) else { return };
        self.trace.note(&all);
        if let Some(lost) = self.oracle.lost_turn(&all) {
            self.oracle
                .violation("twins", format!("turn {lost} is lost, which was written after all had met"));
        }
    }
}

/// The first value that differs, and what of it; and one entry that differs, by the value's key and its name.
fn difference(want: &Visible, have: &Visible) -> (String, Option<(Bytes, Bytes)>) {
    let none = Value::new();
    let names = want.keys().chain(have.keys());
    let pair = |name| (want.get(name).unwrap_or(&none), have.get(name).unwrap_or(&none));
    let Some(name) = names.into_iter().find(|name| want.get(*name) != have.get(*name)) else {
        return ("nothing differs".into(), None);
    };
    let (want, have) = pair(name);
    let only = |these: &Value, those: &Value| -> Vec<(Bytes, Bytes)> {
        these.iter().filter(|entry| !those.contains(entry)).take(4).cloned().collect()
    };
    let (kind, key) = name;
    let lacking = only(want, have);
    let extra = only(have, want);
    let item = lacking.iter().chain(&extra).next().map(|(item, _)| (key.clone(), item.clone()));
    let differs = format!(
        "{kind}, key {key:?}: {} entries instead of {}, lacking {:?}, with {:?} too much",
        have.len(),
        want.len(),
        lacking,
        extra
    );
    (differs, item)
}

fn read_log(core: &mut Core) -> Result<Vec<(Dot, Bytes)>, String> {
    let mut all = Vec::new();
    let mut cursor = None;
    loop {
        let page = core.log_page(cursor, 64 * 1024).map_err(|error| error.to_string())?;
        for bytes in page.batches {
            all.push((BatchHeader::peek(&bytes).map_err(|error| error.to_string())?.dot(), bytes));
        }
        match page.next {
            Some(next) => cursor = Some(next),
            None => return Ok(all),
        }
    }
}
