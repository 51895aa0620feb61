//! Decides which peers a write with [`CopyCount::Auto`] waits for.
//!
//! A peer that misses the deadline of such a write is *overdue*, and no write waits for it until it has caught up. Otherwise
//! every response would take the whole timeout while a link is slow. Waits for a number of nodes ignore this state.

use super::Cluster;
use super::copies::AVAILABLE_MS;
use crate::event::{CopyRequest, Effect, LinkId, Millis};
use crate::link::Link;
use crate::receipts::Overdue;
use numax_crdt::{CopyCount, VersionVector};
use numax_wire::Message;
use std::collections::BTreeSet;

impl Cluster {
    /// How many nodes a write with [`CopyCount::Auto`] can count on now, including this one.
    #[must_use]
    pub fn available_auto_copies(&self) -> usize {
        let punctual = self.links.values().filter(|link| is_punctual(link, self.now));
        1 + punctual.map(|link| link.peer).collect::<BTreeSet<_>>().len()
    }

    /// Whether a wait ends because no peer is left to wait for.
    pub(super) fn has_nobody_to_await(&self, request: &CopyRequest) -> bool {
        request.copies == CopyCount::Auto && !self.links.values().any(|link| is_punctual(link, self.now))
    }

    /// Marks the peers as overdue. None of them has confirmed the request in time.
    pub(super) fn miss_deadline(&mut self, began: Millis, request: &CopyRequest) {
        for link in self.links.values_mut().filter(|link| link.ready()) {
            let overdue =
                || Overdue { batches: request.batches.clone(), asked: began, timeout_ms: request.timeout_ms };
            link.copy.overdue.get_or_insert_with(overdue);
        }
    }

    /// Checks whether an overdue peer has caught up: it stores this node's latest batches, or has confirmed some in time.
    ///
    /// A late receipt is not enough while writes go on. A peer that is always three seconds behind sends those too.
    pub(super) fn check_overdue(&mut self, link: LinkId, stored: &VersionVector, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        let Some(overdue) = state.copy.overdue.take_if(|overdue| stored.covers_vector(&overdue.batches))
        else {
            return;
        };
        let origins = overdue.batches.iter().map(|(origin, _)| *origin);
        let latest: VersionVector = origins.map(|origin| (origin, self.own.get(&origin))).collect();
        let is_in_time = self.now.since(overdue.asked) < overdue.timeout_ms;
        if !is_in_time && !stored.covers_vector(&latest) {
            state.copy.overdue = Some(Overdue { batches: latest, asked: self.now, ..overdue });
            self.remind_overdue(link, fx);
        }
    }

    /// Asks a peer for the receipt that it owes, if it is overdue.
    pub(super) fn remind_overdue(&self, link: LinkId, fx: &mut Vec<Effect>) {
        if let Some(overdue) = self.links.get(&link).and_then(|state| state.copy.overdue.as_ref()) {
            let batches = overdue.batches.clone();
            let message = Message::WantReceipt { batches, synced: self.config.synced_copies };
            fx.push(Effect::Send { link, message });
        }
    }
}

/// Whether a peer is expected to confirm a new batch in time.
///
/// A new link counts before its first receipt. Otherwise the writes of its first round trip would get only one copy.
fn is_punctual(link: &Link, now: Millis) -> bool {
    let available_until = link.copy.available_until.unwrap_or(link.since.plus(AVAILABLE_MS));
    link.ready() && link.copy.overdue.is_none() && available_until > now
}
