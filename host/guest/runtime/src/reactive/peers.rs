//! Which member an instance is told of next. There is no queue: it hears how things are when it has time.

use crate::bus::{Members, PeerState, PeerView};
use numax_crdt::NodeId;
use std::collections::BTreeMap;
use tokio::sync::watch;

pub(super) struct PeerChanges {
    members: watch::Receiver<Members>,
    /// The states that the instance knows.
    told: BTreeMap<NodeId, PeerState>,
    /// Whether these were all that there is to know when the members were last looked at.
    complete: bool,
}

impl PeerChanges {
    /// The changes from now on.
    pub(super) fn new(mut members: watch::Receiver<Members>) -> Self {
        let told = members.borrow_and_update().iter().map(|(id, peer)| (*id, peer.state)).collect();
        Self { members, told, complete: true }
    }

    /// Waits for a member whose state is not what was told; none if the node is gone. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<PeerView> {
        loop {
            if self.complete {
                self.members.changed().await.ok()?;
            }
            let members = self.members.borrow_and_update();
            let changed = members.values().find(|peer| self.told.get(&peer.id) != Some(&peer.state));
            self.complete = changed.is_none();
            if let Some(peer) = changed {
                self.told.insert(peer.id, peer.state);
                return Some(peer.clone());
            }
            self.told.retain(|id, _| members.contains_key(id));
        }
    }
}
