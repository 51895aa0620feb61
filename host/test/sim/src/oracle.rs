//! What must hold, whatever happens. The promises are listed in `docs/design/testing.md`, under the words that violations
//! carry.

use crate::deeds::Deeds;
use crate::model::{Known, Visible, visible_of};
use crate::trace::fingerprint;
use bytes::Bytes;
use numax_crdt::{Batch, Dot, Hlc, Kind, Origin, VersionVector};
use std::collections::BTreeMap;

/// The set to which every turn adds its number, so that its batch can be told from others wherever it turns up.
pub const TURNS: &[u8] = b"turns";

/// A promise that was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Simulated milliseconds.
    pub at: u64,
    /// Which promise, in a word.
    pub kind: &'static str,
    /// What was found.
    pub detail: String,
}

/// What a node's end leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Survives {
    /// Everything it had applied.
    Applied,
    /// What it had synced.
    Synced,
    /// What it would have had anyway: it was only just starting, and not heard of.
    AsBefore,
}

/// What is known of one node.
#[derive(Clone, Debug, Default)]
pub struct NodeFacts {
    /// What it had applied when it was last heard of: what survives the end of its process.
    pub applied: VersionVector,
    /// What survives a power cut too.
    pub synced: VersionVector,
    /// What it must have when it comes back.
    pub promised: VersionVector,
    /// The latest that its wall clock ever was, Unix milliseconds.
    pub latest_wall: u64,
}

/// What is known of the whole run.
#[derive(Default)]
pub struct Oracle {
    /// The time, for reports.
    pub now: u64,
    /// What was broken. Only the first few are kept.
    pub violations: Vec<Violation>,
    /// Dots may be doubled, and only what is written late is looked at.
    pub twins: bool,
    /// The turns that are: those committed since all copies have met.
    late: Option<Vec<u64>>,
    /// What turns did, and what they saw.
    turns: BTreeMap<u64, (Deeds, VersionVector)>,
    /// The content of each dot.
    payloads: BTreeMap<Dot, u64>,
    /// Every batch, in the order in which somebody had it first: those that its writer had come before.
    known: Vec<Known>,
    index: BTreeMap<Dot, usize>,
    /// The last time of each origin, and the batch that carries it.
    times: BTreeMap<Origin, (u64, Hlc)>,
    nodes: Vec<NodeFacts>,
    /// What all must have in the end.
    must: VersionVector,
}

impl Oracle {
    /// An oracle for some nodes.
    pub fn new(nodes: usize, twins: bool) -> Self {
        Self { nodes: vec![NodeFacts::default(); nodes], twins, ..Self::default() }
    }

    /// Notes a broken promise.
    pub fn violation(&mut self, kind: &'static str, detail: String) {
        const KEPT: usize = 8;
        if self.violations.len() < KEPT {
            self.violations.push(Violation { at: self.now, kind, detail });
        }
    }

    /// A turn goes to the committer.
    pub fn attempted(&mut self, turn: u64, deeds: Deeds, seen: VersionVector) {
        self.late.iter_mut().for_each(|late| late.push(turn));
        self.turns.insert(turn, (deeds, seen));
    }

    /// Whether a turn wrote node-local values.
    pub fn is_local(&self, turn: u64) -> bool {
        self.turns.get(&turn).is_some_and(|(deeds, _)| deeds.local)
    }

    /// A node told somebody that a turn is committed, so it may not lose it any more; not even by a power cut, if it said that
    /// it has `synced` it.
    pub fn acknowledged(&mut self, node: usize, dot: Dot, synced: bool) {
        let Some(facts) = self.nodes.get_mut(node) else { return };
        if synced {
            facts.synced.set_max(dot.origin, dot.seq);
        }
        if !facts.applied.covers(dot) {
            self.violation("durability", format!("node {node} answered {dot} and does not have it"));
        }
    }

    /// A node applied a batch for the first time, it says.
    pub fn applied(&mut self, node: usize, dot: Dot, bytes: &[u8], remote: bool) {
        // Taken and put back, not copied: it is as long as the cluster is large.
        let Some(mut past) = self.nodes.get_mut(node).map(|facts| std::mem::take(&mut facts.applied)) else {
            return;
        };
        self.payload(node, dot, bytes, (!remote).then_some(&past));
        if !self.twins {
            self.comes_in_order(node, dot, &past);
        }
        past.set_max(dot.origin, dot.seq);
        if let Some(facts) = self.nodes.get_mut(node) {
            facts.applied = past;
        }
    }

    fn comes_in_order(&mut self, node: usize, dot: Dot, past: &VersionVector) {
        if past.covers(dot) {
            return self.violation("once", format!("node {node} applied {dot} twice"));
        }
        if past.get(&dot.origin) + 1 != dot.seq {
            let have = past.get(&dot.origin);
            self.violation("order", format!("node {node} applied {dot} after {have} of its origin"));
        }
        if let Some(known) = self.batch(dot)
            && !past.covers_vector(&known.past)
        {
            let detail =
                format!("node {node} applied {dot} without what its writer had: {}", show(&known.past));
            self.violation("order", detail);
        }
    }

    fn batch(&self, dot: Dot) -> Option<&Known> {
        self.known.get(*self.index.get(&dot)?)
    }

    /// The rows of a node have another state than before: now it has all of this.
    pub fn transferred(&mut self, node: usize, vector: &VersionVector) {
        let before = self.facts(node).applied;
        if !vector.covers_vector(&before) && !self.twins {
            let detail =
                format!("node {node} has {} after a transfer, before it had {}", show(vector), show(&before));
            self.violation("order", detail);
        }
        let lacking = self.known.iter().find(|known| {
            let dot = known.batch.dot();
            vector.covers(dot) && !before.covers(dot) && !vector.covers_vector(&known.past)
        });
        if let Some(dot) = lacking.map(|known| known.batch.dot()).filter(|_| !self.twins) {
            self.violation("order", format!("node {node} was given {dot} without what its writer had"));
        }
        if let Some(facts) = self.nodes.get_mut(node) {
            facts.applied.clone_from(vector);
        }
    }

    /// A node has these bytes under this dot. `past` is what the node had before, if it wrote them just now.
    pub fn payload(&mut self, node: usize, dot: Dot, bytes: &[u8], past: Option<&VersionVector>) {
        let print = fingerprint(bytes);
        match self.payloads.insert(dot, print) {
            Some(known) if known != print && !self.twins => {
                self.violation("once", format!("node {node} has another content under {dot}"));
            }
            Some(_) => {}
            None => match Batch::decode(Bytes::copy_from_slice(bytes)) {
                Ok(batch) => self.first_seen(batch, past),
                Err(error) => self.violation("log", format!("node {node}, {dot}: {error}")),
            },
        }
    }

    fn first_seen(&mut self, batch: Batch, past: Option<&VersionVector>) {
        let (seq, hlc) = self.times.get(&batch.origin).copied().unwrap_or_default();
        if batch.seq > seq {
            if batch.hlc <= hlc && !self.twins {
                let detail =
                    format!("{} was written at {}, the {seq} before it at {hlc}", batch.dot(), batch.hlc);
                self.violation("clock", detail);
            }
            self.times.insert(batch.origin, (batch.seq, batch.hlc));
        }
        let past = past.cloned().unwrap_or_else(|| self.past_of(&batch));
        // The claims protocol writes no value that the model knows.
        let is_claims = batch.ops.iter().all(|op| op.kind == Kind::CLAIMS || op.key.is_reserved());
        let turn = turn_of(&batch).and_then(|turn| self.turns.get(&turn)).cloned();
        let Some((deeds, seen)) = turn.or_else(|| is_claims.then(|| (Deeds::default(), past.clone()))) else {
            return self.violation("turns", format!("no turn wrote {}", batch.dot()));
        };
        self.index.insert(batch.dot(), self.known.len());
        self.known.push(Known { batch, deeds, seen, past });
    }

    /// What a writer had of which nobody knows: its process ended before it could say that it had written.
    fn past_of(&self, batch: &Batch) -> VersionVector {
        let own = Dot { origin: batch.origin, seq: batch.seq - 1 };
        let mut past = VersionVector::default();
        for dot in batch.heads.iter().copied().chain([own]) {
            past.set_max(dot.origin, dot.seq);
            self.batch(dot).into_iter().for_each(|known| past.merge(&known.past));
        }
        past
    }

    /// What a reader must see on a node that has applied this.
    #[must_use]
    pub fn visible(&self, vector: &VersionVector) -> Visible {
        visible_of(self.known.iter().filter(|known| vector.covers(known.batch.dot())))
    }

    /// What was done to one row of a value, in the order in which somebody had it first, for a report.
    pub fn history(&self, key: &Bytes, name: &Bytes) -> String {
        let mut all = String::new();
        for Known { batch, deeds, seen, past } in &self.known {
            for (_, deed) in deeds.rows.iter().filter(|(row, _)| row.key == *key && row.name == *name) {
                let dot = batch.dot();
                all.push_str(&format!("; {dot} {deed:?}, saw {}, after {}", show(seen), show(past)));
            }
        }
        all
    }

    /// A node's wall clock shows this.
    pub fn wall(&mut self, node: usize, wall: u64) {
        if let Some(facts) = self.nodes.get_mut(node) {
            facts.latest_wall = facts.latest_wall.max(wall);
        }
    }

    /// A node wrote a batch at a time: it may not be further ahead than others may draw it.
    pub fn wrote(&mut self, node: usize, dot: Dot, time: Hlc, max_skew_ms: u64) {
        // The counter carries into the milliseconds: as many batches do not happen.
        const CARRIED: u64 = 10;
        let most = self.facts(node).latest_wall.saturating_add(max_skew_ms + CARRIED);
        if time.ms() > most {
            let ahead = time.ms() - most;
            self.violation("clock", format!("node {node} wrote {dot} {ahead} ms further ahead than it may"));
        }
    }

    /// A living node says what it has applied.
    pub fn vector(&mut self, node: usize, vector: &VersionVector) {
        let Some(facts) = self.nodes.get(node).filter(|_| !self.twins) else { return };
        if facts.applied != *vector {
            let detail = format!("node {node} says {}, it applied {}", show(vector), show(&facts.applied));
            self.violation("order", detail);
        }
    }

    /// What a node had applied is safe from power cuts.
    pub fn synced(&mut self, node: usize, vector: &VersionVector) {
        if let Some(facts) = self.nodes.get_mut(node) {
            facts.synced.merge(vector);
        }
    }

    /// A node's log has failed, and what was not synced is not shown there any more.
    pub fn taken_back(&mut self, node: usize, vector: &VersionVector) {
        let Some(facts) = self.nodes.get_mut(node) else { return };
        if vector.covers_vector(&facts.synced) {
            facts.applied.clone_from(vector);
        } else {
            let detail = format!(
                "node {node} shows {} after a failed sync, {} was synced",
                show(vector),
                show(&facts.synced)
            );
            self.violation("durability", detail);
        }
    }

    /// What is known of a node.
    pub fn facts(&self, node: usize) -> NodeFacts {
        self.nodes.get(node).cloned().unwrap_or_default()
    }

    /// A node has ended: what must it have when it comes back?
    pub fn ended(&mut self, node: usize, survives: Survives) {
        let Some(facts) = self.nodes.get_mut(node) else { return };
        match survives {
            Survives::Applied => facts.promised = facts.applied.clone(),
            Survives::Synced => facts.promised = facts.synced.clone(),
            Survives::AsBefore => {}
        }
    }

    /// Another disk is in a node, with this on it.
    pub fn replaced(&mut self, node: usize, promised: VersionVector) {
        if let Some(facts) = self.nodes.get_mut(node) {
            // Made by copying files, so all of it was written anew; but nobody has synced it.
            facts.synced = VersionVector::default();
            facts.promised = promised;
        }
    }

    /// A node is a clone of another.
    pub fn cloned(&mut self, node: usize, of: usize) {
        let wall = self.facts(of).latest_wall;
        self.wall(node, wall);
    }

    /// A node left for good, with what only it had.
    pub fn left(&mut self, node: usize) {
        self.nodes.get_mut(node).into_iter().for_each(|facts| *facts = NodeFacts::default());
    }

    /// A node came back with this vector, which must cover what was promised.
    pub fn returned(&mut self, node: usize, vector: &VersionVector) {
        let promised = self.facts(node).promised;
        if !vector.covers_vector(&promised) {
            let detail =
                format!("node {node} came back with {}, promised was {}", show(vector), show(&promised));
            self.violation("durability", detail);
        }
        if let Some(facts) = self.nodes.get_mut(node) {
            // Opening syncs what it finds.
            facts.applied.clone_from(vector);
            facts.synced.clone_from(vector);
            facts.promised.clone_from(vector);
        }
    }

    /// Faults are over: what any node has, running or promised to come back, all must have in the end.
    pub fn count_what_is_there(&mut self, runs: &[bool]) {
        self.must = VersionVector::default();
        for (facts, runs) in self.nodes.iter().zip(runs) {
            self.must.merge(if *runs { &facts.applied } else { &facts.promised });
        }
    }

    /// All copies of processes have met: from now on what turns write must be there in the end.
    pub fn look_from_now_on(&mut self) {
        self.late = Some(Vec::new());
    }

    /// A turn of those that is not there.
    pub fn lost_turn(&self, all: &Visible) -> Option<u64> {
        let turns = all.get(&(Kind::Set, Bytes::from_static(TURNS)))?;
        let there = |turn: &&u64| turns.iter().any(|(name, _)| *name == turn.to_string());
        self.late.iter().flatten().find(|turn| !there(turn)).copied()
    }

    /// A node's vector at the end.
    pub fn complete(&mut self, node: usize, vector: &VersionVector) {
        let missing = self.must.iter().find(|(origin, seq)| vector.get(origin) < *seq);
        if let Some((origin, seq)) = missing {
            let detail = format!("node {node} lacks {origin}#{seq}, which was there when the faults ended");
            self.violation("durability", detail);
        }
    }
}

/// The turn that wrote a batch.
pub fn turn_of(batch: &Batch) -> Option<u64> {
    let op = batch.ops.iter().find(|op| op.kind == Kind::Set && op.key.as_bytes() == TURNS)?;
    let numax_crdt::RowName::Named(name) = &op.row else { return None };
    std::str::from_utf8(name).ok()?.parse().ok()
}

pub(crate) fn show(vector: &VersionVector) -> String {
    let entries: Vec<String> = vector.iter().map(|(origin, seq)| format!("{origin}:{seq}")).collect();
    format!("{{{}}}", entries.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deeds::{Deed, Row};
    use numax_crdt::{Key, NodeId, Op, Put, RowName};

    fn dot(seq: u64) -> Dot {
        Dot { origin: Origin { node: NodeId([1; 32]), start: 0 }, seq }
    }

    /// A batch with this dot, of the turn with this number.
    fn batch(seq: u64, turn: u64) -> Bytes {
        let put = Put { hlc: Hlc::default(), value: Bytes::new() };
        let row = RowName::Named(turn.to_string().into());
        let key = Key::new(TURNS).unwrap();
        let ops = vec![Op { kind: Kind::Set, key, row, takes: vec![], put: Some(put) }];
        Batch { origin: dot(seq).origin, seq, heads: vec![], hlc: Hlc::from_parts(seq, 0), ops }.encode()
    }

    fn oracle(nodes: usize) -> Oracle {
        let mut oracle = Oracle::new(nodes, false);
        (1..4).for_each(|turn| oracle.attempted(turn, Deeds::default(), VersionVector::default()));
        oracle
    }

    fn kinds(oracle: &Oracle) -> Vec<&'static str> {
        oracle.violations.iter().map(|violation| violation.kind).collect()
    }

    #[test]
    fn each_promise_is_watched() {
        let mut oracle = oracle(2);
        oracle.applied(0, dot(1), &batch(1, 1), false);
        oracle.applied(1, dot(1), &batch(1, 1), true);
        oracle.applied(0, dot(2), &batch(2, 2), false);
        assert!(kinds(&oracle).is_empty(), "{:?}", oracle.violations);
        oracle.applied(0, dot(2), &batch(2, 2), true);
        oracle.payload(1, dot(2), &batch(2, 3), None);
        oracle.vector(0, &VersionVector::default());
        oracle.acknowledged(0, dot(2), true);
        oracle.count_what_is_there(&[true, true]);
        oracle.complete(1, &VersionVector::default());
        oracle.payload(1, dot(3), &batch(3, 7), None);
        assert_eq!(kinds(&oracle), ["once", "once", "order", "durability", "turns"]);
    }

    #[test]
    fn a_power_cut_takes_what_was_not_synced_and_the_end_of_a_process_nothing() {
        for (survives, good) in [(Survives::Applied, false), (Survives::Synced, true)] {
            let mut oracle = oracle(1);
            oracle.applied(0, dot(1), &batch(1, 1), false);
            oracle.ended(0, survives);
            oracle.returned(0, &VersionVector::default());
            assert_eq!(oracle.violations.is_empty(), good);
        }
    }

    #[test]
    fn a_removal_takes_what_its_guest_saw() {
        let mut oracle = Oracle::new(2, false);
        let row = Row { kind: Kind::Set, key: "k".into(), name: "e".into() };
        let deeds = |deed| Deeds { rows: [(row.clone(), deed)].into(), ..Deeds::default() };
        let seen: VersionVector = [(dot(1).origin, 1)].into_iter().collect();
        for (turn, deed) in
            [Deed::Put(Bytes::new()), Deed::Put(Bytes::new()), Deed::Remove].into_iter().enumerate()
        {
            let seen = if turn == 2 { seen.clone() } else { VersionVector::default() };
            oracle.attempted(turn as u64 + 1, deeds(deed), seen);
            let seq = turn as u64 + 1;
            oracle.applied(0, dot(seq), &batch(seq, seq), false);
        }
        assert_eq!(oracle.visible(&oracle.facts(0).applied).len(), 1, "the second was not seen");
        assert!(oracle.visible(&seen).len() == 1 && oracle.visible(&VersionVector::default()).is_empty());
    }

    #[test]
    fn times_of_an_origin_grow_and_are_not_too_far_ahead() {
        let mut oracle = oracle(1);
        let late = Batch { hlc: Hlc::from_parts(1, 0), ..Batch::decode(batch(2, 2)).unwrap() };
        oracle.applied(0, dot(1), &batch(1, 1), false);
        oracle.applied(0, dot(2), &late.encode(), false);
        oracle.wall(0, 1_000);
        oracle.wrote(0, dot(3), Hlc::from_parts(1_500, 0), 500);
        assert_eq!(kinds(&oracle), ["clock"]);
        oracle.wrote(0, dot(3), Hlc::from_parts(2_000, 0), 500);
        assert_eq!(kinds(&oracle), ["clock", "clock"]);
    }
}
