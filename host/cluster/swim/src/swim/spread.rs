//! How updates reach everybody: each link is told what is new, a little later, and what differs when digests do.

use super::Swim;
use crate::table::{digest, part, parts};
use crate::{Accuser, Effect, Life, MAX_UPDATES, Message, Millis, Says, Update};
use numax_crdt::NodeId;
use std::collections::BTreeMap;

/// How long news waits for more, and for the peer to tell it first, in milliseconds. An update makes three or four hops
/// through a large cluster; most links carry it once.
const GATHER_MS: u64 = 100;

/// A connection with a node.
#[derive(Debug)]
pub(super) struct Link {
    /// Of which members the peer is to be told, and whether their lives are new to it.
    owed: BTreeMap<NodeId, bool>,
    /// Whether we dialled. Who did knows why, and ends the link when that is over.
    pub(super) dialed: bool,
    /// When something came last.
    pub(super) heard: Millis,
    /// The ping that is being timed, and when it was sent.
    pub(super) timed_ping: Option<(u64, Millis)>,
    /// The shortest round trip so far, in milliseconds. A queue or a stall of the peer does not lengthen it.
    pub(super) round_trip_ms: Option<u64>,
    /// Since when it is with nobody who is a neighbour.
    pub(super) needless: Option<Millis>,
}

impl Link {
    pub(super) fn new(now: Millis, dialed: bool) -> Self {
        Self {
            owed: BTreeMap::new(),
            dialed,
            heard: now,
            timed_ping: None,
            round_trip_ms: None,
            needless: None,
        }
    }
}

impl Swim {
    /// Tells all linked nodes of a member, but for one that knows.
    pub(super) fn news(&mut self, node: NodeId, new_life: bool, knows: Option<NodeId>) {
        for (peer, link) in &mut self.links {
            if Some(*peer) == knows {
                link.owed.remove(&node);
            } else {
                *link.owed.entry(node).or_default() |= new_life;
            }
        }
        self.gather();
    }

    fn gather(&mut self) {
        let flush = self.now.plus(GATHER_MS).min(self.next_flush);
        self.next_flush = flush;
        self.wake = self.wake.min(flush);
    }

    /// This node has just told us all we know of a member.
    pub(super) fn spare(&mut self, peer: NodeId, node: NodeId) {
        if let Some(link) = self.links.get_mut(&peer) {
            link.owed.remove(&node);
        }
    }

    /// Tells one linked node of a member.
    pub(super) fn owe(&mut self, peer: NodeId, node: NodeId, new_life: bool) {
        if let Some(link) = self.links.get_mut(&peer) {
            *link.owed.entry(node).or_default() |= new_life;
            self.gather();
        }
    }

    pub(super) fn flush_all(&mut self, fx: &mut Vec<Effect>) {
        self.next_flush = Millis::NEVER;
        let owing = self.links.iter().filter(|(_, link)| !link.owed.is_empty());
        for peer in owing.map(|(peer, _)| *peer).collect::<Vec<_>>() {
            self.flush(peer, fx);
        }
    }

    fn flush(&mut self, peer: NodeId, fx: &mut Vec<Effect>) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        let owed = std::mem::take(&mut link.owed);
        let own = Accuser::from(self.node);
        let mut updates = Vec::new();
        for (node, new_life) in owed {
            if node == self.node {
                // A goodbye counts only for a life that is known.
                let alive = (new_life || !self.leaving).then(|| Says::Alive(self.profile.clone()));
                let says = alive.into_iter().chain(self.leaving.then_some(Says::Left));
                updates.extend(says.map(|says| Update { node, life: self.life, says }));
            } else {
                updates.extend(self.table.updates(self.now, own, node, new_life));
            }
        }
        for some in updates.chunks(MAX_UPDATES) {
            fx.push(Effect::Send { peer, message: Message::Updates(some.to_vec()) });
        }
    }

    /// Says whom we take for living, so that the peer can tell us what differs.
    pub(super) fn compare(&self, peer: NodeId, parts: usize, answer: bool, fx: &mut Vec<Effect>) {
        let parts = digest(self.lives(), parts);
        fx.push(Effect::Send { peer, message: Message::Digest { parts, answer } });
    }

    pub(super) fn compare_all(&self, peer: NodeId, fx: &mut Vec<Effect>) {
        self.compare(peer, parts(self.table.count_living()), false, fx);
    }

    /// Answers a digest with those parts of our table that differ, and a first one with our own digest after that.
    pub(super) fn compared(&mut self, peer: NodeId, theirs: &[u64], answer: bool, fx: &mut Vec<Effect>) {
        let ours = digest(self.lives(), theirs.len());
        if ours == theirs {
            return;
        }
        let differs = |node: NodeId| {
            let part = part(node, theirs.len());
            theirs.get(part) != ours.get(part)
        };
        let rows: Vec<NodeId> = self.lives().map(|(node, _)| node).filter(|node| differs(*node)).collect();
        if let Some(link) = self.links.get_mut(&peer) {
            link.owed.extend(rows.into_iter().map(|node| (node, true)));
        }
        self.flush(peer, fx);
        if !answer {
            self.compare(peer, theirs.len(), true, fx);
        }
    }

    fn lives(&self) -> impl Iterator<Item = (NodeId, Life)> {
        let own = (!self.leaving).then_some((self.node, self.life));
        self.table.living().map(|(node, member)| (node, member.life())).chain(own)
    }
}
