//! Receipts: the side of [copies](super::copies) that responds.
//!
//! Only the datastore knows what is in its log. The protocol's own vector decides when to ask it, never what a receipt says.

use super::Cluster;
use crate::Planted;
use crate::event::{Effect, LinkId};
use numax_crdt::{Origin, Read, VersionVector};
use numax_wire::Message;

impl Cluster {
    pub(super) fn peer_wants_receipt(
        &mut self,
        link: LinkId,
        batches: VersionVector,
        synced: bool,
        fx: &mut Vec<Effect>,
    ) {
        let Some(owed) = self.links.get_mut(&link).map(|state| &mut state.owed_receipt) else { return };
        // A request for batches that were confirmed before means that the receipt was lost or has expired.
        owed.is_due |= batches.is_empty() || batches.iter().any(|(origin, seq)| seq <= owed.sent.get(origin));
        owed.synced = synced;
        if !batches.is_empty() {
            owed.wanted = batches;
        }
        owed.is_due |= owed.has_progress(&self.own);
        self.read_due_receipts(fx);
    }

    /// Asks the datastore on behalf of each peer that can be told something new about the origins whose batches were just applied.
    /// Those of other origins may still wait for their sync.
    pub(super) fn prepare_receipts(&mut self, is_applied: impl Fn(&Origin) -> bool, fx: &mut Vec<Effect>) {
        for owed in self.links.values_mut().map(|link| &mut link.owed_receipt) {
            owed.is_due |=
                owed.has_progress(&self.own) && owed.wanted.iter().any(|(origin, _)| is_applied(origin));
        }
        self.read_due_receipts(fx);
    }

    fn read_due_receipts(&mut self, fx: &mut Vec<Effect>) {
        for owed in self.links.values_mut().map(|link| &mut link.owed_receipt) {
            if owed.reading.is_none() && std::mem::take(&mut owed.is_due) {
                self.last_request += 1;
                owed.reading = Some(self.last_request);
                self.receipt_reads.insert(self.last_request);
                let read = Read::Stored { origins: owed.wanted.clone(), synced: owed.synced };
                fx.push(Effect::Read { request: self.last_request, read });
            }
        }
    }

    /// Sends what the datastore has reported. `None` means that it takes no writes.
    pub(super) fn send_receipt(&mut self, request: u64, stored: Option<VersionVector>, fx: &mut Vec<Effect>) {
        self.receipt_reads.remove(&request);
        let found = self.links.iter_mut().find(|(_, link)| link.owed_receipt.reading == Some(request));
        let Some((&link, state)) = found else { return };
        let available = stored.is_some() && self.transfer.is_none();
        let mut stored = stored.unwrap_or_default();
        if self.config.has_bug(Planted::PendingReceipt) {
            stored.merge(&self.received);
        }
        state.owed_receipt.reading = None;
        state.owed_receipt.sent.clone_from(&stored);
        fx.push(Effect::Send { link, message: Message::Receipt { stored, available } });
        self.read_due_receipts(fx);
    }
}
