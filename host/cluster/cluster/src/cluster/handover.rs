//! Tells a stopping node whether its peers have the batches that it wrote.
//!
//! The evidence is the peers' version vectors. [Receipts](super::copies) would not do: older releases send none, and they
//! end with their link, so the last node of a cluster that is shut down would always warn.

use super::Cluster;
use crate::event::Effect;
use crate::link::Link;
use numax_crdt::{NodeId, VersionVector};
use numax_wire::Message;

/// Where a node's own batches are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Handover {
    /// Each batch is on some peer, which may have disconnected since.
    pub is_confirmed: bool,
    /// A connected peer has not confirmed all of them.
    pub has_lagging_peer: bool,
}

impl Cluster {
    /// Where this node's own batches are. `heads` names committed batches that may not have been applied as an event yet.
    #[must_use]
    pub fn handover(&self, heads: &VersionVector) -> Handover {
        let mut written = written_by(&self.own, self.identity.node);
        written.merge(&written_by(heads, self.identity.node));
        let mut confirmed = self.on_former_peers.clone();
        let mut has_lagging_peer = false;
        for link in self.links.values().filter(|link| link.ready()) {
            let on_peer = self.own_batches_on(link);
            has_lagging_peer |= !on_peer.covers_vector(&written);
            confirmed.merge(&on_peer);
        }
        Handover { is_confirmed: confirmed.covers_vector(&written), has_lagging_peer }
    }

    /// Offers this node's batches to each peer, and asks which it has.
    pub(super) fn hand_over(&self, fx: &mut Vec<Effect>) {
        let written = written_by(&self.own, self.identity.node);
        // A peer takes the first vector on a link for all that this node has, so that one must be the answer to its digest.
        for (&link, state) in self.links.iter().filter(|(_, link)| link.answered) {
            // The peer may stop next, and then needs to know that this node had its batches.
            let mut offered = written_by(&self.own, state.peer);
            offered.merge(&written);
            fx.push(Effect::Send { link, message: Message::Vector(offered) });
            if !state.known.covers_vector(&written) {
                fx.push(Effect::Send { link, message: Message::WantVector(written.clone()) });
            }
            if state.in_transfer_until > self.now {
                // A receipt says whether the transfer has ended.
                let batches = VersionVector::new();
                let synced = self.config.synced_copies;
                fx.push(Effect::Send { link, message: Message::WantReceipt { batches, synced } });
            }
        }
    }

    /// Keeps the confirmations of a link that has ended.
    pub(super) fn keep_confirmations(&mut self, link: &Link) {
        let on_peer = self.own_batches_on(link);
        self.on_former_peers.merge(&on_peer);
    }

    /// A peer in a state transfer confirms nothing, because its vector includes batches that it has yet to fetch.
    fn own_batches_on(&self, link: &Link) -> VersionVector {
        match link.in_transfer_until > self.now {
            true => VersionVector::new(),
            false => written_by(&link.known, self.identity.node),
        }
    }
}

fn written_by(vector: &VersionVector, node: NodeId) -> VersionVector {
    vector.iter().filter(|(origin, _)| origin.node == node).map(|(origin, seq)| (*origin, seq)).collect()
}
