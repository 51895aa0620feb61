//! Frames that take long on a slow link.
//!
//! News of a batch overtakes the push that carries it. The receiver would take the batch for missing and pull it, so the line would
//! carry it twice. A sender therefore announces its pushes, and the receiver waits for them while their bytes arrive.

use super::Cluster;
use crate::event::{Effect, LinkId};
use bytes::Bytes;
use numax_crdt::{Dot, NodeId, VersionVector};
use numax_swim as swim;
use numax_wire::{Class, Message};

/// A link gets an announcement each time that so many bytes were pushed on it. That adds under 1 % to them.
const ANNOUNCE_BYTES: usize = 16 * 1024;

/// Milliseconds between two signs of life to the sender of a long frame: a quarter of the time that membership waits.
const SIGN_OF_LIFE_MS: u64 = 500;

/// The id of a pong that answers no ping.
const UNSOLICITED: u64 = 0;

/// The batches that one step pushes on a link.
pub(super) type Pushes<'a> = (LinkId, Vec<&'a (Dot, Bytes)>);

impl Cluster {
    /// Announces the pushes of one link, if that is due. `all` has those of every link.
    pub(super) fn announce(&mut self, (link, batches): &Pushes, all: &[Pushes], fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(link) else { return };
        let bytes: usize = batches.iter().map(|(_, batch)| batch.len()).sum();
        state.unannounced_bytes += bytes;
        if state.unannounced_bytes < ANNOUNCE_BYTES {
            return;
        }
        state.unannounced_bytes = 0;
        let lasts: VersionVector = batches.iter().map(|(dot, _)| (dot.origin, dot.seq)).collect();
        for (origin, seq) in lasts.iter() {
            let last = Dot { origin: *origin, seq };
            // Duplicates of small pushes are cheap, and they shape the tree.
            let others =
                if bytes < ANNOUNCE_BYTES { Vec::new() } else { self.other_receivers(last, *link, all) };
            fx.push(Effect::Send { link: *link, message: Message::Pushing { last, others } });
        }
    }

    fn other_receivers(&self, batch: Dot, link: LinkId, all: &[Pushes]) -> Vec<NodeId> {
        all.iter()
            .filter(|(other, batches)| *other != link && batches.iter().any(|(dot, _)| *dot == batch))
            .filter_map(|(other, _)| self.links.get(other))
            .map(|state| state.peer)
            .collect()
    }

    pub(super) fn peer_is_pushing(&mut self, link: LinkId, last: Dot, others: &[NodeId]) {
        for (id, state) in &mut self.links {
            if *id == link {
                state.announced.add(last, self.now);
            } else if others.contains(&state.peer) {
                state.pushed_by_others.set_max(last.origin, last.seq);
            }
        }
    }

    /// A part of a long frame has arrived.
    pub(super) fn receiving(&mut self, link: LinkId, class: Class, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link).filter(|state| state.ready()) else { return };
        state.heard = self.now;
        match class {
            Class::Ops => state.announced.note_progress(self.now),
            Class::Bulk => state.note_answer_progress(self.now, self.config.pull_patience_ms),
            Class::Control | Class::Fleeting => {}
        }
        // Over TCP the peer's pings wait behind that frame, so it would get no pong in time.
        if state.next_sign_of_life <= self.now {
            state.next_sign_of_life = self.now.plus(SIGN_OF_LIFE_MS);
            fx.push(Effect::Send { link, message: Message::Members(swim::Message::Pong(UNSOLICITED)) });
        }
        let peer = state.peer;
        self.tell_members(swim::Event::Heard { peer }, fx);
    }
}
