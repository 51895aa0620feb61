//! Turns that wait for copies, and the checks of the invariant `copies`.
//!
//! 1. A receipt is true: a crashed copy of its sender's disk opens with those batches.
//! 2. A confirmation counts only distinct nodes that sent such a receipt over a link that the writer still has.
//! 3. Confirmed batches reach every node, unless all the disks that were counted have lost them.
//! 4. After the faults, every node gets as many copies as it has peers for.

use crate::ledger::{Confirmed, Receipts};
use crate::oracle::show;
use crate::plan::Crash;
use crate::world::World;
use numax_cluster::{CopyRequest, Event, LinkId};
use numax_crdt::{CopyCount, Dot, VersionVector};
use numax_replica::{CoreConfig, Durability};
use std::collections::{BTreeMap, BTreeSet};

const TIMEOUT_MS: u64 = 5_000;

impl World<'_> {
    /// A turn is durable on its node. Most turns wait for their own batch, and some for all that the node has, as editors do.
    pub(crate) fn await_copies(&mut self, node: usize, batch: Dot) {
        let Some(plan) = self.plan.copies else { return };
        let own = VersionVector::from_iter([(batch.origin, batch.seq)]);
        self.begin_wait(node, own.clone(), own, plan.count);
        if batch.seq.is_multiple_of(3) {
            self.await_everything(node, plan.count);
        }
    }

    fn await_everything(&mut self, node: usize, copies: usize) {
        let core = self.nodes.get(node).and_then(|node| Some(&node.life.as_ref()?.store.core));
        if let Some(core) = core.filter(|core| core.committed() == core.position()) {
            self.begin_wait(node, core.heads(), core.rows_vector().clone(), copies);
        }
    }

    fn begin_wait(&mut self, node: usize, batches: VersionVector, meant: VersionVector, copies: usize) {
        self.copies.last_wait += 1;
        let id = self.copies.last_wait;
        self.copies.waits.insert(id, (meant, copies));
        let request = CopyRequest { id, batches, copies: CopyCount::Nodes(copies), timeout_ms: TIMEOUT_MS };
        self.step(node, Event::AwaitCopies(vec![request]));
    }

    pub(crate) fn inspect_receipt(&mut self, node: usize, link: LinkId, claimed: &VersionVector) {
        let (Some(machine), Some(life)) = (self.nodes.get(node), self.life_number(node)) else { return };
        let stored = self.copies.disks.entry((node, life)).or_default();
        if !stored.covers_vector(claimed) {
            let how = if self.protocol.synced_copies { Crash::Power(0) } else { Crash::Process };
            let config = CoreConfig { node: machine.id, ..self.config.clone() };
            *stored = machine.storage.after_crash(how, &config, machine.wall(self.now));
        }
        if !stored.covers_vector(claimed) {
            let detail = format!("node {node} confirms {}, but its disk has {}", show(claimed), show(stored));
            self.oracle.violation("copies", detail);
        }
        if let Some(receiver) = self.net.other_end(link, node) {
            let receipts = Receipts { sender: node, life, stored: stored.clone() };
            self.copies.receipts.insert((link, receiver), receipts);
        }
    }

    pub(crate) fn copied(&mut self, node: usize, wait: u64, copies: usize) {
        let Some((batches, wanted)) = self.copies.waits.remove(&wait) else {
            return self.oracle.violation("copies", format!("node {node} ended the wait {wait} twice"));
        };
        let Some(life) = self.nodes.get(node).and_then(|node| node.life.as_ref()) else { return };
        let on_peers = if self.protocol.synced_copies { Durability::Fsync } else { Durability::default() };
        let mut peers = BTreeSet::new();
        let mut holders = BTreeMap::from([(node, self.config.durability)]);
        for peer in life.cluster.peers() {
            let receipts = self.copies.receipts.get(&(peer.link, node));
            let Some(receipts) = receipts.filter(|it| it.stored.covers_vector(&batches)) else { continue };
            peers.insert(peer.node);
            if self.life_number(receipts.sender) == Some(receipts.life) {
                holders.insert(receipts.sender, on_peers);
            }
        }
        if copies > peers.len() + 1 && !batches.is_empty() {
            let detail = format!(
                "node {node} counts {copies} copies of {}, but {} peers store it",
                show(&batches),
                peers.len()
            );
            self.oracle.violation("copies", detail);
        }
        if copies >= wanted {
            self.stats.confirmed += 1;
            self.copies.confirmed.push(Confirmed { batches, holders });
            self.copies.recovered.extend(self.quiet.then_some(node));
        }
    }

    /// Starts a wait on each node that has had none confirmed since the faults ended. Returns one of those nodes.
    pub(crate) fn node_without_copies(&mut self) -> Option<usize> {
        let count = self.plan.copies?.count;
        let mut waiting = None;
        for node in 0..self.nodes.len() {
            let life = self.nodes.get(node).and_then(|node| node.life.as_ref());
            let Some(life) = life.filter(|_| !self.copies.recovered.contains(&node)) else { continue };
            let peers: BTreeSet<_> = life.cluster.peers().into_iter().map(|peer| peer.node).collect();
            self.await_everything(node, count.min(peers.len() + 1));
            waiting = Some(node);
        }
        waiting
    }

    /// Checks a node's batches at the end of a run.
    pub(crate) fn inspect_confirmed(&mut self, node: usize, vector: &VersionVector) {
        let mut kept = self.copies.confirmed.iter().filter(|confirmed| !confirmed.holders.is_empty());
        if let Some(lost) = kept.find(|confirmed| !vector.covers_vector(&confirmed.batches)) {
            self.oracle
                .violation("copies", format!("node {node} lacks the confirmed {}", show(&lost.batches)));
        }
    }
}
