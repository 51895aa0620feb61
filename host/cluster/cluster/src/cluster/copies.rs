//! Waits until batches are stored on several nodes. This side requests receipts; [`super::receipts`] sends them.
//!
//! A receipt names batches, not a request, so a late or repeated one is still true. It belongs to its link and ends with it,
//! because a peer that reconnects may have another disk.

use super::Cluster;
use crate::Planted;
use crate::event::{CopyRequest, Effect, LinkId, Millis};
use crate::link::Link;
use numax_crdt::{CopyCount, NodeId, Origin, VersionVector};
use numax_wire::Message;
use std::collections::BTreeSet;

/// How long a peer counts as available after a receipt. Probes are about a second apart, so one may be lost.
pub(super) const AVAILABLE_MS: u64 = 3_000;

/// After this long without enough receipts, each tick repeats the request to all peers.
const RETRY_MS: u64 = 100;

#[derive(Debug, Default)]
pub(super) struct Copies {
    /// Whether peers are probed. False until something needs more than one copy.
    is_enabled: bool,
    /// With the time at which each began, oldest first.
    waiting: Vec<(Millis, CopyRequest)>,
    /// Covers the batches of all waiting requests.
    awaited: VersionVector,
    /// The highest number of copies that was requested.
    most: usize,
    /// Only for [`Planted::StaleReceipt`].
    stale: Vec<(NodeId, VersionVector)>,
}

impl Cluster {
    /// How many nodes can store a new batch now, including this one. It is 1 before [`EnableCopies`](crate::Event::EnableCopies).
    #[must_use]
    pub fn available_copies(&self) -> usize {
        let available = self.links.values().filter(|link| link.copy.is_available(self.now));
        1 + available.map(|link| link.peer).collect::<BTreeSet<_>>().len()
    }

    pub(super) fn enable_copies(&mut self, fx: &mut Vec<Effect>) {
        if !std::mem::replace(&mut self.copies.is_enabled, true) {
            self.probe_copies(fx);
        }
    }

    /// Asks all peers whether they can store batches.
    pub(super) fn probe_copies(&mut self, fx: &mut Vec<Effect>) {
        if !self.copies.is_enabled {
            return;
        }
        let synced = self.config.synced_copies;
        let awaited = |vector: &VersionVector| {
            let entries = vector.iter().filter(|(origin, _)| self.copies.awaited.get(origin) > 0);
            entries.map(|(origin, seq)| (*origin, seq)).collect()
        };
        for (&link, state) in self.links.iter_mut().filter(|(_, link)| link.ready()) {
            // A link outlives its peer by several seconds, so old receipts must expire sooner.
            state.copy.stored = awaited(&state.copy.stored);
            state.copy.requested = awaited(&state.copy.requested);
            let message = Message::WantReceipt { batches: VersionVector::new(), synced };
            fx.push(Effect::Send { link, message });
        }
        for link in self.links.keys() {
            self.remind_overdue(*link, fx);
        }
    }

    pub(super) fn await_copies(&mut self, requests: Vec<CopyRequest>, fx: &mut Vec<Effect>) {
        self.enable_copies(fx);
        for request in requests {
            let copies = self.count_copies(&request.batches);
            if copies >= request.copies.enough() || self.has_nobody_to_await(&request) {
                fx.push(Effect::Copied { request: request.id, copies });
                continue;
            }
            self.copies.awaited.merge(&request.batches);
            self.copies.most = self.copies.most.max(request.copies.enough());
            self.copies.waiting.push((self.now, request));
        }
        self.request_receipts(fx);
        self.tick_for_waits();
    }

    /// Plans the next tick. It comes no later than the deadline of the oldest wait with [`CopyCount::Auto`].
    fn tick_for_waits(&mut self) {
        self.tick_soon();
        let oldest = self.copies.waiting.iter().find(|(_, request)| request.copies == CopyCount::Auto);
        if let Some((began, request)) = oldest {
            self.next_tick = self.next_tick.min(began.plus(request.timeout_ms));
        }
    }

    /// Asks the peers that get this node's batches first. At least one more is asked than is needed.
    pub(super) fn request_receipts(&mut self, fx: &mut Vec<Effect>) {
        if self.copies.waiting.is_empty() {
            return;
        }
        let count = self.fanout().max(self.copies.most);
        let children = &self.routes.of(self.identity.node, &mut self.rng).children;
        let is_available =
            |id: &&LinkId| self.links.get(id).is_some_and(|link| link.copy.is_available(self.now));
        let links: Vec<LinkId> = children.iter().filter(is_available).take(count).copied().collect();
        links.into_iter().for_each(|link| self.request_receipt(link, fx));
    }

    /// Sends a request unless an earlier one covers all awaited batches that may leave this node.
    fn request_receipt(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        let Some(copy) = self.links.get_mut(&link).map(|state| &mut state.copy) else { return };
        let lacking = || self.copies.awaited.iter().filter(|(origin, seq)| copy.stored.get(origin) < *seq);
        let sent = |origin: &Origin| self.own.get(origin).max(self.pushed_ahead.get(origin));
        if lacking().all(|(origin, seq)| copy.requested.get(origin) >= seq.min(sent(origin))) {
            return;
        }
        // Asking for the latest batches lets one request serve a whole group of commits.
        let batches: VersionVector = lacking().map(|(origin, _)| (*origin, sent(origin))).collect();
        copy.requested.clone_from(&batches);
        let message = Message::WantReceipt { batches, synced: self.config.synced_copies };
        fx.push(Effect::Send { link, message });
    }

    pub(super) fn peer_receipt(
        &mut self,
        link: LinkId,
        stored: &VersionVector,
        available: bool,
        fx: &mut Vec<Effect>,
    ) {
        let Some(Link { copy, in_transfer_until, .. }) = self.links.get_mut(&link) else { return };
        if available {
            *in_transfer_until = Millis(0);
        }
        copy.available_until = Some(self.now.plus(if available { AVAILABLE_MS } else { 0 }));
        for (origin, _) in self.copies.awaited.iter() {
            copy.stored.set_max(*origin, stored.get(origin));
        }
        if self.config.has_bug(Planted::WrongRequest) {
            copy.stored.merge(&copy.requested);
        }
        self.check_overdue(link, stored, fx);
        self.finish_waits(fx);
        self.request_receipts(fx);
    }

    /// Ends the waits that have timed out, and repeats requests that are overdue.
    pub(super) fn tick_copies(&mut self, fx: &mut Vec<Effect>) {
        self.finish_waits(fx);
        let Copies { waiting, awaited, .. } = &mut self.copies;
        *awaited = VersionVector::new();
        waiting.iter().for_each(|(_, request)| awaited.merge(&request.batches));
        let Some((oldest, _)) = waiting.first() else { return };
        if self.now.since(*oldest) >= RETRY_MS {
            self.links.values_mut().for_each(|link| link.copy.requested = VersionVector::new());
            let ready = self.links.iter().filter(|(_, link)| link.ready()).map(|(id, _)| *id);
            ready.collect::<Vec<_>>().into_iter().for_each(|link| self.request_receipt(link, fx));
        }
        self.tick_for_waits();
    }

    fn finish_waits(&mut self, fx: &mut Vec<Effect>) {
        let mut waiting = std::mem::take(&mut self.copies.waiting);
        waiting.retain_mut(|(began, request)| {
            // The time of this node's own sync does not count against its peers.
            if !self.own.covers_vector(&request.batches) {
                *began = self.now;
            }
            let copies = self.count_copies(&request.batches);
            let is_confirmed = copies >= request.copies.enough();
            let is_late = !is_confirmed && self.now.since(*began) >= request.timeout_ms;
            if is_late && request.copies == CopyCount::Auto {
                self.miss_deadline(*began, request);
            }
            let is_over = is_confirmed || is_late || self.has_nobody_to_await(request);
            if is_over {
                fx.push(Effect::Copied { request: request.id, copies });
            }
            !is_over
        });
        self.copies.waiting = waiting;
    }

    /// The nodes that store these batches, including this one.
    fn count_copies(&self, batches: &VersionVector) -> usize {
        let linked = self.links.values().map(|link| (link.peer, &link.copy.stored));
        let all = linked.chain(self.copies.stale.iter().map(|(peer, stored)| (*peer, stored)));
        let mut peers: Vec<NodeId> =
            all.filter(|(_, stored)| stored.covers_vector(batches)).map(|(peer, _)| peer).collect();
        if !self.config.has_bug(Planted::CountedTwice) {
            peers.sort_unstable();
            peers.dedup();
        }
        1 + peers.len()
    }

    /// Drops the receipts of a link that has ended.
    pub(super) fn forget_receipts(&mut self, link: Link) {
        if self.config.has_bug(Planted::StaleReceipt) {
            self.copies.stale.push((link.peer, link.copy.stored));
        }
    }
}
